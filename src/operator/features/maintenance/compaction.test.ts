import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import {
  clusterOf,
  reportOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { Passes } from '../../../../test/support/operator/reconcile-rows.ts';
import { parseServerCommand } from '../../../etcd/config/server-command.ts';
import type { MemberReport } from '../../core/observed.ts';
import { LastCompactions } from '../../member-client/last-compactions.ts';

function serverSetting(spec: object): unknown {
  const parsed = parseServerCommand(clusterOf(spec).spec.etcdOptions, {}, () => '');
  return 'config' in parsed ? parsed.config.autoCompaction : parsed;
}

test('the server compacts as the field says, and not without it', () => {
  for (const [compaction, expected] of [
    [undefined, { kind: 'off' }],
    [{ keepWithin: '1d12h' }, { kind: 'periodic', retentionMs: 36 * 3_600_000 }],
    [{ keepRevisions: 500 }, { kind: 'revision', retentionRevisions: 500 }],
  ] as const)
    assert.deepEqual(serverSetting({ maintenance: { compaction } }), expected);
});

test('the field overrides the options, with a warning', () => {
  const etcdOptions = ['--auto-compaction-mode=revision', '--auto-compaction-retention=5'];
  const spec = { etcdOptions, maintenance: { compaction: { keepWithin: '1m' } } };
  assert.deepEqual(serverSetting(spec), { kind: 'periodic', retentionMs: 60_000 });
  assert.match(clusterOf(spec).warnings.join(), /^spec.maintenance.compaction overrides --auto/);
});

test('an unclear or mistyped retention is refused', () => {
  for (const [compaction, words] of [
    [{}, /give either keepWithin/],
    [{ keepWithin: '1h', keepRevisions: 5 }, /give either keepWithin/],
    [{ keepWithin: '1ms' }, /compaction.keepWithin must be at least one minute/],
    [{ keepRevisions: 0 }, /at least 1/],
  ] as const)
    assert.throws(() => clusterOf({ maintenance: { compaction } }), words);
});

const filling = { dbSizeInUse: 26, dbSizeQuota: 100 };
const compacted = (revision: number, hours: number) => ({
  compaction: { revision, sinceMs: startMs - hours * 3_600_000 },
});
const never = compacted(-1, 0);

for (const [claim, report, spec, isWarned] of [
  ['a store that was never compacted', never, {}, true],
  ['a store that was compacted once, days ago', compacted(10, 48), {}, true],
  ['a store below a quarter of its quota', { ...never, dbSizeInUse: 24 }, {}, false],
  ['a store that its clients compact', compacted(10, 0.1), {}, false],
  ['a store without a write since its compaction', compacted(50, 48), {}, false],
  ['a store of which nothing is known', {}, {}, false],
  ['a cluster with the field', never, { maintenance: { compaction: { keepWithin: '1w' } } }, false],
  ['a retention of 0', never, { etcdOptions: ['--auto-compaction-retention=0s'] }, true],
] as const) {
  test(`${claim} gets ${isWarned ? 'a' : 'no'} warning`, () => {
    const members = { 'main-0': { report: { ...filling, ...report } } };
    const { status } = new Passes({ size: 1, ...spec }, members).after(1);
    assert.equal(/nothing compacts.*set spec.maintenance/.test(status.warnings.join()), isWarned);
  });
}

test('the warning is one event, outlasts a restart of the operator and ends with a compaction', () => {
  const passes = new Passes({ size: 1 }, {});
  const seen = [never, {}, never, compacted(40, 0)].map((report) => {
    const { status, actions } = passes.after(1, {
      'main-0': { report: { ...filling, ...report } },
    });
    return `${status.warnings.length} ${JSON.stringify(actions).includes('NotCompacted')}`;
  });
  assert.deepEqual(seen, ['1 true', '1 false', '1 false', '0 false']);
});

test('only a filling store is asked, every five minutes, and a failure keeps the last answer', async () => {
  const clock = new ManualClock(startMs);
  let reads = 0;
  const compactions = new LastCompactions(clock, async () => {
    reads += 1;
    if (reads > 1) throw new Error('no answer');
    return never.compaction;
  });
  const look = async (ms: number, more: Partial<MemberReport>) => {
    clock.advance(ms);
    const report = { ...reportOf(1n, 1n, undefined), ...more };
    const [view] = compactions.follow([{ kind: 'reported', memberName: 'main-0', report }]);
    await turn();
    return [reads, view?.kind === 'reported' && view.report.compaction?.revision];
  };
  assert.deepEqual(await look(0, {}), [0, undefined]);
  assert.deepEqual(await look(0, filling), [1, undefined]);
  assert.deepEqual(await look(299_000, filling), [1, -1]);
  assert.deepEqual(await look(1_000, filling), [2, -1]);
  assert.deepEqual(await look(0, filling), [2, -1]);
});
