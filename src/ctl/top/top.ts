/** `etcd-ts top`: who uses a cluster, and what fills it. */

import { setTimeout as sleep } from 'node:timers/promises';
import { countText } from '../../base/page/format.ts';
import { mergeTraffic, orders } from '../../base/page/top-picture.ts';
import { bytesOf } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import { printable, printableJson } from '../../base/text/printable.ts';
import { readCommandLine } from '../../command-line/command-line.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { type Environment, globalFlags } from '../../command-support/session/global-flags.ts';
import { runCommand } from '../../command-support/session/run-command.ts';
import type { Surroundings } from '../../command-support/session/session.ts';
import { processInput } from '../../command-support/terminal/input.ts';
import { type Output, processOutput } from '../../command-support/terminal/output.ts';
import { showLive } from './live.ts';
import { Members, type Sample } from './members.ts';
import { reportLines, type View } from './screen.ts';

const ownFlags: readonly Flag[] = [
  { name: 'cluster', type: 'bool', about: 'Also ask the members that --endpoints does not name' },
  { name: 'depth', type: 'integer', initial: '3', about: 'Levels of prefixes below --prefix' },
  { name: 'duration', type: 'duration', initial: '5s', about: 'Minimum sampling time for --once' },
  { name: 'interval', type: 'duration', initial: '2s', about: 'Refresh interval' },
  { name: 'limit', type: 'integer', initial: '10', about: 'Rows of each table, up to 100' },
  { name: 'once', type: 'bool', about: 'Print one report (the default without a tty)' },
  { name: 'prefix', type: 'text', about: 'Show only the keys and prefixes below this one' },
  { name: 'sort', type: 'text', about: 'Sort traffic by requests, bytes or time' },
  { name: 'window', type: 'duration', initial: '1m', about: 'Time that rates cover, up to 5m' },
];

const bounds = [
  ['depth', 1, 16, '1 to 16'],
  ['limit', 1, 100, '1 to 100'],
  ['duration', 0, 300_000, '0s to 5m'],
  ['interval', 500, 30_000, '500ms to 30s'],
  ['window', 1_000, 300_000, '1s to 5m'],
] as const;

const pollMs = 500;
const progressMs = 5_000;

const command: Command = {
  name: 'etcd-ts top',
  about: 'Shows who uses a cluster, and what fills it',
  details: `Shows requests by client, user and key prefix, the most written keys, the costliest
ranges, watchers and leases by client, and space and quotas by prefix. It never shows values, and
needs the root role if authentication is enabled. Each member counts its own requests, and only
while top runs: name all in --endpoints, or give --cluster. A report exits with 1 if it lacks a
member, or if one cannot load its quota file.

In the live view, 1 to 9, w and p show one table on the whole screen, 0 returns to the overview,
s changes the sort order and q quits. -w json prints one report, as --once does.

Tables are sorted by requests, and ranges by time, unless --sort is given. --prefix does not filter
the tables of clients. Requests are counted for the first three levels of a key. Rates may cover up
to 15s more than --window. A report does not wait for --duration if the members already count.`,
  flags: [...globalFlags, ...ownFlags],
  run: runTopCommand,
};

/** Returns the exit code. */
export async function runTop(argv: readonly string[], environment: Environment): Promise<number> {
  return await runTopIn({ environment, output: processOutput, input: processInput }, argv);
}

export async function runTopIn(
  surroundings: Surroundings,
  argv: readonly string[],
): Promise<number> {
  return await runCommand(() => Promise.resolve(readCommandLine(command, argv)), surroundings);
}

async function runTopCommand({ args, flags, session }: Call): Promise<void> {
  const { form, output, environment } = session;
  if (args.length > 0) throw badArguments('top takes no arguments; for a prefix, give --prefix');
  if (form !== 'simple' && form !== 'table' && form !== 'json') {
    throw badArguments('top supports only "-w simple" and "-w json"');
  }
  const view = viewOf(flags);
  const hasScreen = process.stdout.isTTY && environment['TERM'] !== 'dumb';
  const isLive = hasScreen && form !== 'json' && !flags.isOn('once');
  const durationMs = isLive ? 0 : flags.number('duration');
  const members = new Members(session, (await session.settings()).endpoints, {
    prefix: bytesOf(flags.text('prefix')),
    depth: flags.number('depth'),
    windowSeconds: Math.ceil(Math.max(flags.number('window'), durationMs) / 1_000),
  });
  await members.askTraffic();
  if (flags.isOn('cluster')) await members.findOthers();
  if (members.sample.traffic.length > 0) {
    await members.askSpace();
    if (isLive) return await showLive(members, view, flags.number('interval'), output);
    await measure(members, durationMs, output);
  }
  const { sample } = members;
  if (form === 'json') output.lines([json(sample, view)]);
  else if (sample.traffic.length > 0) output.lines(reportLines(sample, view));
  for (const problem of sample.problems) output.complaint(`Error: ${printable(problem)}`);
  if (sample.problems.length > 0) throw new Failure(exitCodes.error, 'incomplete', false);
}

function viewOf(flags: FlagValues): View {
  for (const [name, min, max, words] of bounds) {
    const value = flags.number(name);
    if (value < min || value > max) throw badArguments(`--${name} must be from ${words}`);
  }
  const sort = flags.text('sort').toLowerCase();
  const order = orders.find((one) => one === sort);
  if (order === undefined && sort !== '') throw badArguments('--sort is requests, bytes or time');
  return { order, table: 0, rowsMax: flags.number('limit') };
}

/**
 * Waits until the members have counted requests for `durationMs`, and the scan of the keys has
 * ended.
 */
async function measure(members: Members, durationMs: number, output: Output): Promise<void> {
  const leftMs = durationMs - Math.min(...members.sample.traffic.map(({ windowMs }) => windowMs));
  if (leftMs > 0 && process.stderr.isTTY) {
    output.complaint(`Counting requests for ${Math.ceil(leftMs / 1_000)} s…`);
  }
  const endMs = performance.now() + leftMs;
  let toldMs = performance.now();
  for (;;) {
    const { traffic, space } = members.sample;
    const isScanning = space?.isScanning === true;
    if (traffic.length === 0 || (!isScanning && performance.now() >= endMs)) break;
    if (performance.now() - toldMs >= progressMs) {
      toldMs = performance.now();
      if (isScanning) output.complaint(`Scanned ${plural(countText(space.scannedKeys), 'key')}…`);
      // Keep asking, because a member stops counting requests when nobody asks for them.
      void members.askTraffic();
    }
    await sleep(pollMs);
    if (isScanning) await members.askSpace();
  }
  await members.askTraffic();
}

function json({ traffic, space, quotas, problems }: Sample, { order, rowsMax }: View): string {
  const all = {
    traffic: mergeTraffic(traffic, order),
    space: space?.report ?? null,
    quotas,
    problems,
  };
  const text = JSON.stringify(all, (name, value: unknown) => {
    if (typeof value === 'number') return Number(value.toFixed(3));
    const isTable = Array.isArray(value) && name !== 'members' && name !== 'problems';
    return isTable ? value.slice(0, rowsMax) : value;
  });
  return printableJson(text);
}
