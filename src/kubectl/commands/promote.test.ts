import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { parse } from 'yaml';
import { healthy, main, refuse, world } from '../../../test/support/operator/plugin-world.ts';
import { reconcileAnnotation } from '../../operator/api/etcd-cluster.ts';
import { followerLabel } from '../../operator/features/replica/follower-deployment.ts';
import { promotionRequestId } from '../../operator/features/replica/requests.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { literal } from '../../operator/resources/literal-text.ts';
import { clusterOf, type StoredObject } from '../cluster.ts';

const { clusterID } = healthy;
const source = { endpoints: ['https://site-a:2379'] };
const following = { clusterID, role: 'Replica', revision: 40, sourceRevision: 42, lagSeconds: 7 };
const promoted = { role: 'Promoted', promotion: { message: 'promoted, equal to its source' } };
const refused = (reason: string) => (request: string) => ({
  promotion: { request, reason, message: 'it is so' },
});

function standby(more: object = {}, status: object = {}) {
  const found = world({ replica: { source, ...more } }, { replica: { ...following, ...status } });
  const { api, hooks } = found;
  const read = async () =>
    clusterOf((await api.get<StoredObject>(resources.etcdCluster, main)) ?? {});
  const patch = (fields: object) => api.mergePatch(resources.etcdCluster, main, fields);
  const request = async () => (await read()).spec.replica?.promote;
  /** Stands for the operator, which identifies the request as it has parsed it. */
  const answer = (statusOf: (id: string) => object) => {
    hooks.onWait = async (ms) => {
      assert.equal(ms, 50);
      const id = promotionRequestId((await request()) ?? assert.fail('no request'));
      await patch({ status: { replica: statusOf(id) } });
    };
  };
  return { ...found, patch, request, answer };
}

test('a planned promotion asks nothing, keeps no earlier field, and prints the next steps', async () => {
  const earlier = { clusterID, force: true, acknowledgeUsers: '0000aaaa', attempt: 8 };
  const { plugin, answer, request } = standby({ promote: earlier });
  answer(() => promoted);
  const text = await plugin('promote', 'no');
  assert.match(text, /^0 .*It was promoted, equal to its source.*Point the.*Stop the source/s);
  assert.deepEqual(parse(text.slice(text.indexOf('spec:\n'))), {
    spec: { replica: { promote: { clusterID } } },
  });
  assert.deepEqual(await request(), { clusterID, force: false, attempt: 9 });
  assert.match(await plugin('promote --force'), /^0 main is already promoted(?!.*Point the)/s);
  assert.equal((await request())?.force, false);
});

test('a planned promotion is refused at once while the follower fails', async () => {
  const { plugin, patch, request } = standby();
  const failing = { type: 'Following', status: 'False', reason: 'FollowerFailing' };
  await patch({ status: { conditions: [{ ...failing, message: 'no such Secret' }] } });
  assert.match(await plugin('promote'), /^1 .*not promoted, because no such Secret/s);
  assert.equal(await request(), undefined);
  assert.match(await plugin('promote --force --wait=false --yes'), /does not follow/);
});

test('a refusal is withdrawn, and is not taken for that of the next request', async () => {
  const { plugin, answer, request, patch } = standby();
  answer(refused('SourceWrites'));
  const line = 'promote --acknowledge-users=0000aaaa';
  assert.match(await plugin(line), /^1 .*\(SourceWrites\), because it is so.*still a replica/s);
  assert.equal(await request(), undefined);
  await patch({ metadata: { generation: 3 } });
  answer(() => promoted);
  assert.match(await plugin(line), /^0 /);
  assert.equal((await request())?.acknowledgeUsers, '0000aaaa');
});

test('a withdrawal puts back only a value that names another cluster', async () => {
  for (const [named, left] of [
    ['abc', { clusterID: 'abc', force: false }],
    [clusterID, undefined],
  ] as const) {
    const { plugin, answer, request } = standby({ promote: { clusterID: named } });
    answer(refused('Stopped'));
    assert.match(await plugin('promote'), /^1 .*source is lost.*promote main --force -n db/s);
    assert.deepEqual(await request(), left);
  }
});

test('a timeout or Ctrl-C withdraws a planned promotion, whose outcome is unknown', async () => {
  const { plugin, request, hooks } = standby();
  const text = await plugin('promote --timeout=1s');
  assert.match(text, /^1 .*--timeout.*is withdrawn.*unknown.*Promoting/s);
  assert.doesNotMatch(text, /remains in effect/);
  assert.equal(await request(), undefined);
  hooks.stopAsked = () => new Promise((resolve) => (hooks.onWait = async () => resolve()));
  assert.match(await plugin('promote'), /^1 .*interrupted.*is withdrawn.*unknown/s);
  assert.equal(await request(), undefined);
});

test('a withdrawal that fails gives the command for it', async () => {
  const { plugin, api, hooks } = standby();
  hooks.onWait = async () => void mock.method(api, 'mergePatch', refuse(503));
  assert.match(await plugin('promote --timeout=100ms'), /^1 .*may remain.*"promote":null/s);
});

test("another client's request is left alone", async () => {
  const { plugin, request, hooks, patch } = standby();
  hooks.onWait = async () =>
    void (await patch({ spec: { replica: { promote: { force: true } } } }));
  assert.match(await plugin('promote'), /^1 .*changed or removed by another client/s);
  assert.equal((await request())?.force, true);
});

test('--force says what may be lost, asks only on a terminal, and outlasts a timeout', async () => {
  const { plugin, request, answer } = standby();
  assert.match(await plugin('promote --force', 'y'), /^1 .*nothing was changed/s);
  assert.equal(await request(), undefined);
  assert.match(
    await plugin('promote --force --timeout=1s'),
    /^1 .*revision 40, last saw the source at 42, and is 7 s behind.*remains in effect/s,
  );
  assert.equal((await request())?.force, true);
  answer(refused('RestorePending'));
  assert.match(await plugin('promote --force', 'main'), /^1 .*RestorePending.*withdrawn/s);
  answer(() => promoted);
  assert.match(await plugin('promote --force --yes', ''), /^0 .*main is promoted/s);
});

test('--force that meets an objection is withdrawn, and --accept-loss is written', async () => {
  const { plugin, request, answer } = standby();
  answer(refused('SourceAhead'));
  assert.match(await plugin('promote --force'), /^1 .*--force --accept-loss -n db.*withdrawn/s);
  assert.equal(await request(), undefined);
  assert.match(await plugin('promote --accept-loss'), /^1 .*needs --force/);
  answer(() => promoted);
  assert.match(await plugin('promote --force --accept-loss'), /^0 .*main is promoted/s);
  assert.equal((await request())?.acceptLoss, true);
});

test("--check runs in the follower's pod with its flags, and writes nothing", async () => {
  const { plugin, api, put, exec } = standby();
  assert.match(await plugin('promote --check'), /^1 .*follower does not run/);
  const args = ['--endpoints=a:1', literal('--user=$(a)$$'), '--listen-status=:2381'];
  const spec = { containers: [{ name: 'proxy' }, { name: 'backup', args }] };
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  put('pod', 'old', { spec }, { labels: { [followerLabel]: 'main' } });
  put('pod', 'new', { spec, status }, { labels: { [followerLabel]: 'main' } });
  exec.mock.mockImplementationOnce(async () => 'both are equal\n');
  assert.match(await plugin('promote --check'), /^0 both are equal\nWithin an hour/);
  assert.deepEqual(exec.mock.calls[0]?.arguments.slice(0, 2), [
    'new',
    ['etcd-ts', 'replica', 'check', '--endpoints=a:1', '--user=$(a)$$'],
  ]);
  exec.mock.mockImplementationOnce(() => Promise.reject(new Error('they differ')));
  assert.match(await plugin('promote --check'), /^1 .*not passed the check: they differ/);
  assert.match(await plugin('promote --check --force'), /^1 .*not both/);
  assert.equal(api.writes.length, 0);
});

test('a cluster that cannot be promoted says why, and nothing is written', async () => {
  const [spec, status] = [{ replica: { source } }, { replica: following }];
  const restore = { replaces: clusterID, backupRef: { name: 'good' } };
  const reseeding = (reseeds: string) => ({ replica: { source, reseeds } });
  for (const [{ api, plugin }, expected] of [
    [world(), /is not a replica/],
    [world(spec, { replica: { clusterID, role: 'Primary' } }), /is not a replica/],
    [world({}, status), /has no spec.replica/],
    [world(spec, { clusterID: '' }), /has not formed/],
    [world(spec, { replica: { ...promoted, clusterID: 'abc' } }), /reported its role/],
    [world(spec, { ...status, phase: 'QuorumLost' }), /without a quorum/],
    [world(spec, status, { [reconcileAnnotation]: 'disabled' }), /is paused/],
    [world({ ...spec, hibernate: true }, status), /is hibernated/],
    [world({ ...spec, restore }, status), /"restore":null/],
    [world(reseeding(clusterID), status), /"reseeds":null/],
    [world(reseeding(`${clusterID}-primary`), { replica: { clusterID, ...promoted } }), /reseeds/],
  ] as const) {
    for (const line of ['promote', 'promote --force'])
      assert.match(await plugin(line), new RegExp(`^1 Error: .*${expected.source}`));
    assert.equal(api.writes.length, 0);
  }
  assert.match(await standby().plugin('promote --acknowledge-users=yes'), /^1 .*eight hex/);
});
