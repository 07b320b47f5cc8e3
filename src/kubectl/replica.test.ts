/** What the commands other than `promote` and `diff` do with a replica. */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { clusterOf, startMs } from '../../test/support/operator/operator-fixtures.ts';
import { healthy, quorumLoss, world } from '../../test/support/operator/plugin-world.ts';
import { formed, run } from '../../test/support/operator/reconcile-rows.ts';
import { followerDeployment } from '../operator/features/replica/follower-deployment.ts';
import type { ReplicaRecord } from '../operator/features/replica/observed.ts';

const source = { endpoints: ['https://site-a:2379'], rootPasswordSecretRef: { name: 'source' } };
const { clusterID } = healthy;

/** Has the status that the operator writes for this record. */
function standby(fields: Partial<ReplicaRecord> = {}, more: object = {}, status: object = {}) {
  const record = {
    sourceId: 'a1',
    sourceRevision: 42,
    completeMs: startMs - 7_000,
    reportMs: startMs,
    problem: '',
    changedUsers: '',
    unverified: '',
    verified: { revision: 30, atMs: startMs - 300_000 },
    ...fields,
  };
  const spec = { replica: { source, ...more } };
  const role = { clusterId: clusterID, isConfirmed: true, revision: 40, record };
  const members = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
  const pass = (last: object, isRunning: boolean, hash = '') => {
    const follower = isRunning ? { uid: 'uid', hash, blocker: '', report: undefined } : undefined;
    return run(clusterOf(spec, { status: last }), members, { role, follower });
  };
  const first = pass(pass(formed.status, false).status, false);
  const start = first.actions.find((one) => one.kind === 'run-follower') ?? assert.fail('no start');
  const last = pass(pass(first.status, true, start.hash).status, true, start.hash);
  const found = world(spec, { ...last.status, ...status });
  return { ...found, deployment: followerDeployment(clusterOf(spec), start.follower, start.hash) };
}

test("status shows a replica's role, source, lag and verification", async () => {
  const { plugin } = standby();
  const text = await plugin('status');
  assert.match(text, /Role +Replica, which refuses writes\n +Source +cluster a1 at https:..site-a/);
  assert.match(
    text,
    /Lag +7 s, at revision 40 of the source's 42\n +Verified +5.* ago, revision 30/,
  );
  assert.match(text, /Healthy, 3.3 members ready, a replica\)\n.*compaction after a promotion/s);
  const { replica } = JSON.parse((await plugin('status -o json')).slice(2));
  assert.deepEqual([replica.lagSeconds, replica.sourceEndpoints], [7, source.endpoints]);
  assert.doesNotMatch(await world().plugin('status'), /replica/i);
});

test('status says when and how a cluster was promoted', async () => {
  const { plugin } = standby({ promotion: { revision: 40, atMs: startMs, isForced: true } });
  assert.match(await plugin('status'), /Role +Promoted.*When +\d{4}-.*How +promoted by force/s);
});

test('status names each trouble of a replica once, with its remedies', async () => {
  const stop = { reason: 'WrongHash', message: 'the hashes differ' };
  for (const [fields, once, expected] of [
    [{ stop }, 'the hashes differ', /"reseeds":"c1".*etcd promote main --force -n db/s],
    [{ completeMs: 0, problem: 'no route' }, 'no route', /Repair the source.*kubectl edit/],
    [{ changedUsers: '0000aaaa', usersLeft: 'no ann' }, 'no ann', /--acknowledge-users=0000aaaa/],
    [{ unverified: 'it was busy' }, 'it was busy', /could not be compared/],
  ] as const) {
    const text = await standby(fields).plugin('status');
    assert.match(text, expected);
    assert.equal(text.split(once).length, 2, text);
  }
});

test('status suggests the plugin for another attempt at a promotion', async () => {
  const promote = { clusterID, acknowledgeUsers: '0000aaaa' };
  const command = `kubectl patch -p '{"spec":{"replica":{"promote":{"attempt":1}}}}'`;
  const remedies = [{ cause: 'PromotionRefused', problem: 'no', action: 'Again', command }];
  assert.match(
    await standby({}, { promote }, { remedies }).plugin('status'),
    /Again: kubectl etcd promote main --acknowledge-users=0000aaaa -n db/,
  );
});

test('restore refuses a cluster that is a replica, may be one, or is about to become one', async () => {
  const primary = { replica: { clusterID, role: 'Primary' } };
  for (const [{ api, plugin }, expected] of [
    [standby(), /is a replica/],
    [world({ replica: { source } }), /may be a replica/],
    [world({ replica: { source, reseeds: `${clusterID}-primary` } }, primary), /reseeds/],
  ] as const) {
    assert.match(await plugin('restore --backup good --yes'), expected);
    assert.equal(api.writes.length, 0);
  }
  const { plugin } = standby({ promotion: { revision: 40, atMs: startMs, isForced: false } });
  assert.match(await plugin('restore --backup good --yes --wait=false'), /^0 /);
});

test('rewind refuses a replica', async () => {
  assert.match(await standby().plugin('rewind --prefix=/a/ --latest -y'), /^1 .*is a replica/);
});

test('a replica that does not follow neither prolongs a wait nor ends it', async () => {
  const { plugin } = standby({ stop: { reason: 'Gap', message: 'it missed a compaction' } });
  assert.match(await plugin('wake'), /^0 main is awake.*ReplicaStopped/);
  assert.match(await plugin('restart --timeout=1m'), /not done within --timeout/);
  assert.match(await standby({ completeMs: 0, problem: 'no route' }).plugin('wake'), /^0 /);
});

test('hibernate and recover say what they mean for a replica', async () => {
  assert.match(await standby().plugin('hibernate --wait=false'), /^0 The follower stops too/);
  const { plugin } = standby({}, {}, { recovery: { quorumLoss } });
  assert.match(await plugin('recover'), /must come from the source again/);
});

test("a report has the follower's objects and log, without the source's password", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'report-'));
  const { api, put, plugin, deployment } = standby();
  const { metadata, spec } = deployment.spec?.template ?? {};
  const containerStatuses = spec?.containers.map(({ name }) => ({ name, restartCount: 0 }));
  put('deployment', 'main-follower', { spec: deployment.spec }, deployment.metadata);
  put('pod', 'main-follower-x', { spec, status: { containerStatuses } }, metadata);
  put('secret', 'source', { data: { password: btoa('PLANTED') } });
  api.log = async () => 'the follower says PLANTED';
  const path = join(folder.path, 'report');
  assert.match(await plugin(`report -f ${path}`), /^0 /);
  const text = gunzipSync(readFileSync(path)).toString();
  assert.match(text, /Deployment.yaml.*logs.main-follower-x.*the follower says \[redacted\]/s);
  assert.doesNotMatch(text, /PLANTED/);
});
