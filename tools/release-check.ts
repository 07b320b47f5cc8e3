/** `make release-check`: see docs/internals/release-check.md. */
import { delimiter, dirname, join, matchesGlob } from 'node:path';
import { parseArgs } from 'node:util';
import { checkRelease } from '../test/run/release/check.ts';
import { isPassedOn } from '../test/run/release/environment.ts';
import { releaseSuites } from '../test/run/release/tier.ts';
import { givenSettings } from '../test/run/settings.ts';
import type { Suite } from '../test/run/suite.ts';
import { repositoryRoot } from '../test/support/processes/peers.ts';

const usage = `usage: .ci/run --release [SUITE…] [flags]

Runs what is left of the release check, and gives the verdict for this commit. With suites it runs
only those, and gives no verdict.

  --status         runs nothing; shows what has passed, has failed and is left
  --retry REASON   also runs failed jobs again; the closing lines quote the reason
  --list           the suites' names

A name may be a pattern, such as 'e2e-*'.`;

const { values: flags, positionals: names } = commandLine();
const suites = names.length === 0 ? releaseSuites : [...new Set(names.flatMap(suitesNamed))];
if (flags.retry?.trim() === '' || releaseSuites.some(({ name }) => name === flags.retry))
  refuse(`--retry needs a reason, such as --retry 'the disk was full'`);
if (flags.help) console.log(usage);
else if (flags.list) for (const { name } of suites) console.log(name);
else process.exitCode = (await run()) ? 0 : 1;

function commandLine() {
  const flag = { type: 'boolean', default: false } as const;
  const options = {
    status: flag,
    list: flag,
    help: { ...flag, short: 'h' },
    retry: { type: 'string' },
  } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return refuse(`${(error as Error).message.split('. ')[0]}\n${usage}`);
  }
}

function refuse(why: string): never {
  console.error(why);
  return process.exit(1);
}

function suitesNamed(pattern: string): readonly Suite[] {
  const found = releaseSuites.filter(({ name }) => matchesGlob(name, pattern));
  const all = releaseSuites.map(({ name }) => name).join(' ');
  return found.length > 0 ? found : refuse(`no suite ${pattern}; there are: ${all}`);
}

function run(): Promise<boolean> {
  const { env } = process;
  const dropped = Object.entries(env).filter(([name]) => !isPassedOn(name));
  const ignored = givenSettings(Object.fromEntries(dropped));
  if (ignored.length > 0) console.log(`=== the release check ignores ${ignored.join(' ')}`);
  // Suites and tools read this process's own variables too, such as KUBECONFIG.
  for (const [name] of dropped) delete env[name];
  const folders = [dirname(process.execPath), join(repositoryRoot, 'node_modules/.bin')];
  env['PATH'] = [...folders, env['PATH']].join(delimiter);
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => interrupted.abort(signal));
  }
  return checkRelease({
    root: repositoryRoot,
    suites,
    isPartial: names.length > 0,
    isStatusOnly: flags.status,
    retryReason: flags.retry,
    env,
    signal: interrupted.signal,
    print: console.log,
  });
}
