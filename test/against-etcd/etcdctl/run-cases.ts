/** Runs a case file on two sides, and collects where they differ. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { kindUnderTest } from '../../support/processes/member-process.ts';
import { until } from '../../support/until.ts';
import type { Case, CaseFile } from './case-file.ts';
import { etcdctl } from './command.ts';
import { type Shown, Side, type SideOptions } from './side.ts';

export type Result = { readonly ran: number; readonly differences: readonly string[] };

export type Comparison = {
  /** The reference first, then etcd-ts. */
  readonly sides: readonly [SideOptions, SideOptions];
  /** The part of an outcome that must be equal; undefined if there is nothing to compare. */
  readonly common: (shown: Shown, one: Case) => Shown | undefined;
};

/** Compares the servers, using the real etcdctl on both sides. */
export const serversCompared: Comparison = {
  sides: [
    { kind: 'etcd', client: etcdctl },
    { kind: kindUnderTest, client: etcdctl },
  ],
  common: (shown) => shown,
};

export async function assertAlike(
  t: TestContext,
  file: CaseFile,
  comparison = serversCompared,
): Promise<void> {
  const { ran, differences } = await runCases(file, comparison);
  t.diagnostic(`${ran} commands`);
  assert.equal(differences.length, 0, differences.join('\n'));
}

async function runCases(file: CaseFile, comparison: Comparison): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), 'etcdctl-cases-'));
  const started = await Promise.allSettled(
    comparison.sides.map((side, i) => Side.start(side, file, join(folder, String(i)))),
  );
  const sides = started.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  try {
    for (const one of started) if (one.status === 'rejected') throw one.reason;
    return await runOn(sides, file.cases, comparison);
  } finally {
    await Promise.all(sides.map((side) => side.close()));
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runOn(
  sides: readonly Side[],
  cases: readonly Case[],
  { common }: Comparison,
): Promise<Result> {
  const differences: string[] = [];
  let ran = 0;
  for (const one of cases) {
    try {
      const shown = await Promise.all(sides.map((side) => take(side, one)));
      const [theirs, ours] = shown.map((each) => each && common(each, one));
      if (theirs === undefined || ours === undefined) continue;
      ran += 1;
      const difference = firstDifference(theirs, ours);
      if (difference !== undefined) differences.push(`${one.at}: ${shownCase(one)}\n${difference}`);
    } catch (error) {
      // Stop here, because later cases depend on this one.
      throw new Error([...differences, `${one.at}: ${one.text}`].join('\n'), { cause: error });
    }
  }
  return { ran, differences };
}

/** Runs the step and returns its outcome, if it has one to compare. */
async function take(side: Side, { step }: Case): Promise<Shown | undefined> {
  switch (step.kind) {
    case 'run':
      return await until(`${side.kind} is healthy enough`, async () => {
        const shown = await side.run(step.invocation, step.capture);
        // Rejected until all members have been connected for five seconds; a stall resets that.
        const isRefused = shown.stderr.includes('etcdserver: unhealthy cluster');
        const isPassing = isRefused && side.isWhole && step.invocation.args.includes('member');
        return isPassing ? undefined : shown;
      });
    case 'await':
      return await until(`${side.kind} prints ${JSON.stringify(step.text)}`, async () => {
        const shown = await side.run(step.invocation);
        if (step.text === '' ? shown.stdout === '' : shown.stdout.includes(step.text)) return shown;
        // Pause between polls, because starting etcdctl takes CPU from the servers.
        await sleep(100);
        throw new Error(JSON.stringify(shown));
      });
    case 'start':
      side.start(step.name, step.invocation);
      return undefined;
    case 'until':
      await side.until(step.name, step.text);
      return undefined;
    case 'type':
      side.type(step.name, step.text);
      return undefined;
    case 'stop':
      return await side.stop(step.name, step.signal);
    case 'end':
      return await side.end(step.name);
    case 'settle':
      await side.settle();
      return undefined;
    case 'member': {
      const member = side.member(step.index);
      if (step.action === 'stop') await member.kill('SIGKILL');
      else await side.cluster.restart(member);
      return undefined;
    }
  }
}

function firstDifference(theirs: Shown, ours: Shown): string | undefined {
  for (const part of ['stdout', 'stderr', 'end'] as const) {
    if (theirs[part] === ours[part]) continue;
    return `  ${part} of theirs: ${JSON.stringify(theirs[part])}\n  of ours: ${JSON.stringify(ours[part])}`;
  }
  return undefined;
}

function shownCase({ text, step }: Case): string {
  return step.kind === 'run' ? `${text}  [${step.invocation.args.join(' ')}]` : text;
}
