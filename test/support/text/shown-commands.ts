/** Checks the commands that a page shows against the programs' own help. */
import { mock } from 'node:test';
import { runBackup } from '../../../src/backup/backup.ts';
import { processOutput } from '../../../src/command-support/terminal/output.ts';
import { runCtl } from '../../../src/ctl/ctl.ts';
import { runStatus } from '../../../src/ctl/status/status.ts';
import { runTop } from '../../../src/ctl/top/top.ts';
import { flagUsage } from '../../../src/etcd/config/usage.ts';
import { runDb } from '../../../src/etcd/db/db.ts';
import { runEtcdutl } from '../../../src/etcdutl.ts';
import { runPlugin } from '../../../src/kubectl/plugin.ts';
import { operatorUsage } from '../../../src/operator/config.ts';
import { downUsage } from '../../../src/operator/local/down.ts';
import { upUsage } from '../../../src/operator/local/up-arguments.ts';
import { runReplica } from '../../../src/replica/replica.ts';

/** The help for the subcommand that `words` begin with. Undefined if there is no such command. */
type Help = (words: readonly string[]) => Promise<string | undefined>;

const ctl: Help = (words) => withGlobalFlags((argv) => runCtl(argv, {}), words);
const streams = {
  out: { write: (text: string) => processOutput.raw(text) },
  err: { write: (text: string) => processOutput.complaint(text) },
};
const etcdutl: Help = (words) => helpOf((argv) => runEtcdutl(argv, streams), words);
const plugin: Help = (words) => helpOf((argv) => runPlugin(argv, {}), words);
const top: Help = () => helpOf((argv) => runTop(argv, {}), []);
const fixed = (text: string) => () => Promise.resolve(text);

/** A longer name comes before its prefix. */
export const programs: Readonly<Record<string, Help>> = {
  'etcd-ts server': fixed(flagUsage()),
  'etcd-ts operator': fixed(operatorUsage),
  'etcd-ts up': fixed(upUsage),
  'etcd-ts down': fixed(downUsage),
  'etcd-ts version': fixed(''),
  'etcd-ts status': () => helpOf((argv) => runStatus(argv, {}), []),
  'etcd-ts top': top,
  'etcd-ts ctl': ctl,
  'etcd-ts backup': (words) => withGlobalFlags((argv) => runBackup(argv, {}), words),
  'etcd-ts replica': (words) => withGlobalFlags((argv) => runReplica(argv, {}), words),
  'etcd-ts db': (words) => helpOf((argv) => runDb(argv, streams), words),
  'etcd-ts etcdutl': etcdutl,
  'etcd-ts': (words) => Promise.resolve(words.length === 0 ? '' : undefined),
  etcdctl: ctl,
  etcdutl,
  // These two pass their arguments on. The manual's clusters are named `main` and `shared`.
  'kubectl etcd ctl': async (words) =>
    joined(await plugin(['ctl']), await ctl(words.filter((word) => !/^(main|shared)$/.test(word)))),
  'kubectl etcd top': async () => joined(await plugin(['top']), await top([])),
  'kubectl etcd': plugin,
};

const start = `(?<=^|[|;&(] ?|\\$ |-- |npx |bin/)(?:${Object.keys(programs).join('|')})(?= |$)`;
const command = new RegExp(`${start}(?:(?! # | [|>] |[;&)]).)*`, 'g');

/** The commands of our programs in the page's code blocks and code spans. */
export function shownCommands(page: string): readonly string[] {
  const code = /^ *```(\w*)\n([\s\S]*?)^ *```|(?<=\n\n)((?: {4}.*\n)+)|`([^`]+)`/gm;
  return Array.from(page.matchAll(code)).flatMap(([, language, fenced, indented, span]) => {
    const block = (fenced ?? indented ?? '').replace(/\\\n */g, '');
    const lines = span === undefined ? block.split('\n') : [span.replace(/\s+/g, ' ')];
    return lines
      .filter((line) => language !== 'console' || line.startsWith('$ '))
      .flatMap((line) => line.trim().match(command) ?? []);
  });
}

export async function commandProblems(line: string): Promise<readonly string[]> {
  const name = Object.keys(programs).find((one) => `${line} `.startsWith(`${one} `)) ?? '';
  const rest = line.slice(name.length).replace(/"[^"]*"|'[^']*'/g, 'TEXT');
  // The subcommand has at most two words, and may follow flags with their values.
  const words = /^(?: +-\S+(?: [A-Z]\S*)?)*((?: +[a-z][a-z-]*(?= |$))*)/.exec(rest)?.[1] ?? '';
  const help = await programs[name]?.(words.split(' ').filter(Boolean).slice(0, 3));
  if (help === undefined) return [`${line}: there is no such command`];
  const known = new Set(['--help', ...(help.match(/(?<![\w-])--?[a-z][\w-]*/g) ?? [])]);
  return (rest.match(/(?<=[ [])--?[a-z][\w-]*/g) ?? [])
    .filter((flag) => !known.has(flag))
    .map((flag) => `${line}: the help has no ${flag}`);
}

type Run = (argv: readonly string[]) => Promise<number>;

async function helpOf(run: Run, words: readonly string[]): Promise<string | undefined> {
  const help = await printedBy(run, [...words, '--help']);
  // A group of commands prints its own help for an unknown word.
  const group = /^ {2}(.*) \[command\]$/m.exec(help ?? '')?.[1];
  return group !== undefined && !group.endsWith(words.at(-1) ?? '') ? undefined : help;
}

async function withGlobalFlags(run: Run, words: readonly string[]): Promise<string | undefined> {
  return joined(await helpOf(run, words), await printedBy(run, ['options']));
}

/** Undefined if the program fails. */
async function printedBy(run: Run, argv: readonly string[]): Promise<string | undefined> {
  const raw = mock.method(processOutput, 'raw', () => undefined);
  const complaint = mock.method(processOutput, 'complaint', () => undefined);
  try {
    if ((await run(argv)) !== 0) return undefined;
    return raw.mock.calls.map(({ arguments: [text] }) => String(text)).join('');
  } finally {
    raw.mock.restore();
    complaint.mock.restore();
  }
}

function joined(first: string | undefined, second: string | undefined): string | undefined {
  return first === undefined || second === undefined ? undefined : `${first}\n${second}`;
}
