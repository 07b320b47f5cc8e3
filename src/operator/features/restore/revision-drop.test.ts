import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  startMs,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, Passes, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { historyOf, scheduleWith } from '../../../../test/support/operator/stored-backups.ts';
import { readEtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { acceptRevisionDropAnnotation } from '../../api/cluster/restore.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { restoreHash } from '../../resources/founder-restore.ts';

const at = (revision: number, term: number) => ({ 'main-0': { report: { revision, term } } });
const warns = ({ status }: ReconcileResult) => /went back from 90,/.test(status.warnings.join());

function atRevision90(release = '0.10.0'): Passes {
  const passes = new Passes({ size: 1 }, at(90, 2));
  passes.more = { streams: [streamOf('main-0', 1n, 1n, { release })] };
  passes.after(1);
  assert.equal(passes.after(1).status.highestRevision, 90);
  return passes;
}

/** What each pass does, with `!` while it warns. */
function story(passes: Passes, ...revisions: readonly number[]): string[] {
  return revisions.map((revision) => {
    const result = passes.after(1, at(revision, 3));
    return doing(result) + (/went back/.test(result.status.warnings.join()) ? '!' : '');
  });
}

const raised = 1_000_000_090;

test('a revision that went back is recorded, then raised, and warned of until acknowledged', () => {
  const passes = atRevision90();
  const raising = `raise-revision ${raised}!`;
  // The first call fails, and meanwhile writes pass the old revision.
  const expected = ['nothing', 'nothing!', raising, raising, 'nothing!', 'nothing!'];
  assert.deepEqual(story(passes, 40, 40, 40, 95, raised, raised + 5), expected);
  assert.match(passes.cluster.status?.warnings.join() ?? '', /has raised it.*revision-drop=90/);
  passes.annotations = { [acceptRevisionDropAnnotation]: '89' };
  assert.deepEqual(story(passes, raised + 5), ['nothing!']);
  passes.annotations = { [acceptRevisionDropAnnotation]: '90' };
  assert.deepEqual(story(passes, raised + 5, raised + 5), ['nothing', 'nothing']);
  const again = ['nothing!', `raise-revision ${raised + 1_000_000_005}!`];
  assert.deepEqual(story(passes, 40, 40), again, 'a second drop goes past the first raise');
});

test('an acknowledgement before the raise does not prevent it', () => {
  const passes = atRevision90();
  passes.annotations = { [acceptRevisionDropAnnotation]: '90' };
  assert.equal(story(passes, 40, 40, 40).at(-1), `raise-revision ${raised}!`);
});

test('members of 0.9 get no entry that would stop them, and the raise follows their upgrade', () => {
  const passes = atRevision90('0.9');
  assert.deepEqual(story(passes, 40, 40, 40, 95), ['nothing', 'nothing!', 'nothing!', 'nothing!']);
  assert.match(passes.cluster.status?.warnings.join() ?? '', /needs members of 0\.10/);
  passes.more = { streams: [streamOf('main-0', 1n, 1n)] };
  assert.deepEqual(story(passes, 95), [`raise-revision ${raised}!`]);
});

test('a backup that is ahead of the last report causes no warning', () => {
  const passes = atRevision90();
  const backups = (revision: number) => {
    const schedules = [readEtcdBackupSchedule(scheduleWith([historyOf(1, 'c1', revision)]))];
    return { backups: { backups: [], schedules } };
  };
  for (const revision of [92, 94, 96]) {
    passes.more = backups(revision + 1);
    assert.equal(passes.after(1, at(revision, 2)).status.revisionDroppedFrom, undefined);
  }
});

test('a leader that is cut off, and so is behind, causes no warning', () => {
  const passes = atRevision90();
  const cutOff = { 'main-0': { report: { revision: 80, term: 2, memberList: undefined } } };
  assert.ok(![1, 2].some(() => warns(passes.after(1, cutOff))));
});

test('a new leader that is still applying entries causes no warning', () => {
  const passes = atRevision90();
  assert.ok(![at(88, 3), at(90, 3)].some((members) => warns(passes.after(1, members))));
});

test('the status that first has the cluster ID has its revision too', () => {
  const { status } = run(clusterOf({ size: 1 }), at(1_000_000_040, 2));
  assert.deepEqual([status.clusterID, status.highestRevision], ['c1', 1_000_000_040]);
});

test('the highest revision lasts through a restore, which may be called off and begin again', () => {
  const restore = { destination: { pvc: { claimName: 'backups' } }, name: 'b', replaces: 'c1' };
  const source = clusterOf({ restore }).spec.restore ?? assert.fail();
  const status = { clusterID: 'c1', highestRevision: 90, restoring: { replaces: 'c1', source } };
  const cluster = clusterOf({ size: 1, restore }, { status });
  for (const members of [{}, at(1_000_000_040, 2)])
    assert.equal(run(cluster, members).status.highestRevision, 90);
});

for (const [claim, bumpFrom, expected] of [
  ['a second restore records the revision at which it begins', 1_000_000_090, 2_000_000_090],
  ['a first restore leaves no record of the former cluster', undefined, undefined],
] as const) {
  test(claim, () => {
    const restore = { destination: { pvc: { claimName: 'backups' } }, name: 'b', replaces: 'c0' };
    const source = {
      ...(clusterOf({ restore }).spec.restore ?? assert.fail()),
      ...(bumpFrom && { bumpFrom }),
    };
    const status = { clusterID: 'c0', highestRevision: 90, restoring: { replaces: 'c0', source } };
    const after = run(clusterOf({ size: 1, restore }, { status }), at(2_000_000_095, 2)).status;
    assert.deepEqual([after.clusterID, after.highestRevision], ['c1', expected]);
  });
}

for (const [claim, highestRevision, report, expected] of [
  ['a first restore counts from its backup', 90, { revision: 90 }, undefined],
  ['it allows for a first recovery that was not seen', 90, false, 1e9 + 90],
  ['a later one counts from the members’ revision', 1e9, { revision: 1e9 }, 1e9],
  ['it allows for an unseen recovery if no member shows its revision', 1e9, false, 2e9],
] as const) {
  test(claim, () => {
    const restore = { destination: { pvc: { claimName: 'backups' } }, name: 'b', replaces: 'c1' };
    const cluster = clusterOf(
      { size: 1, restore },
      { status: { clusterID: 'c1', highestRevision } },
    );
    const members = { 'main-0': { report } };
    const hash = restoreHash(cluster.spec.restore ?? assert.fail());
    const trial = {
      uid: 'job',
      hash,
      state: 'passed',
      message: '',
      isBeingDeleted: false,
    } as const;
    const { status } = run({ ...cluster, status: run(cluster, members).status }, members, {
      trial,
    });
    assert.deepEqual(
      [status.restoring?.replaces, status.restoring?.source.bumpFrom],
      ['c1', expected],
    );
  });
}

test('a recreated cluster learns of its earlier revision from its continuous backup', () => {
  for (const clusterID of ['c1', 'c0']) {
    const passes = new Passes({ size: 1 }, at(40, 2));
    const schedules = [readEtcdBackupSchedule(scheduleWith([historyOf(1, clusterID, 90)]))];
    passes.more = { backups: { backups: [], schedules } };
    passes.after(1);
    assert.equal(warns(passes.after(1)), clusterID === 'c1');
  }
});

test('a kept claim no longer expires once the cluster has gone back', () => {
  const volume = { isRetained: true, keptUntilMs: startMs + 60_000 };
  const former = {
    listed: false,
    workload: false,
    pod: false,
    report: false,
    volume,
  } as const;
  for (const revision of [40, 95]) {
    const passes = atRevision90();
    passes.after(1, { ...at(revision, 3), 'main-1': former });
    const kept = passes.after(1).actions.filter(({ kind }) => kind === 'retain-volume');
    assert.deepEqual(
      kept.map((action) => 'until' in action),
      revision < 90 ? [false] : [],
    );
  }
});
