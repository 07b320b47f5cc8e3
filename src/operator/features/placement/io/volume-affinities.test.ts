import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { type ApiVerbs, KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { annotationKeys, labelKeys } from '../../../resources/labels.ts';
import { VolumeAffinities } from './volume-affinities.ts';

const terms = [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['node1'] }] }];
const pending = { metadata: { uid: 'claim' }, spec: {} };
const bound = { ...pending, spec: { volumeName: 'pv' } };

function setUp(answer: () => Promise<unknown>) {
  const calls = { count: 0 };
  const get = () => {
    calls.count += 1;
    return answer();
  };
  const clock = new ManualClock();
  return { calls, clock, affinities: new VolumeAffinities({ get } as ApiVerbs<'get'>, clock) };
}

test('a claim that has just been bound is read at once, and then only every ten seconds', async () => {
  const volume = { spec: { nodeAffinity: { required: { nodeSelectorTerms: terms } } } };
  const { affinities, calls, clock } = setUp(() => Promise.resolve(volume));
  assert.deepEqual([...(await affinities.read([pending]))], []);
  assert.deepEqual([...(await affinities.read([bound]))], [['claim', terms]]);
  clock.advance(9_999);
  await affinities.read([bound]);
  assert.equal(calls.count, 1);
  clock.advance(1);
  await affinities.read([bound]);
  assert.equal(calls.count, 2);
});

test('a volume that cannot be read is not asked for in every pass', async () => {
  const { affinities, calls } = setUp(() => Promise.reject(new Error('forbidden')));
  for (let pass = 0; pass < 3; pass += 1) await affinities.read([bound]);
  assert.equal(calls.count, 1);
});

test('a volume is unread until its first read succeeds, unless it may not be read', async () => {
  const unreadAfter = async (...statuses: readonly number[]) => {
    let status = 0;
    const { affinities, clock } = setUp(() =>
      status === 200 ? Promise.resolve({}) : Promise.reject(new KubernetesError(status, '', '')),
    );
    const found = [];
    for (status of statuses) {
      await affinities.read([bound]);
      await affinities.read([bound]);
      found.push(affinities.hasUnread);
      clock.advance(10_000);
    }
    return found;
  };
  assert.deepEqual(await unreadAfter(500, 429, 200, 500), [true, true, false, false]);
  assert.deepEqual(await unreadAfter(403), [false]);
});

test('of the retained claims, only those that a rebuild keeps are read', async () => {
  const read = async (annotations: Record<string, string>) => {
    const metadata = { uid: 'claim', labels: { [labelKeys.retained]: 'true' }, annotations };
    return (await setUp(() => Promise.resolve({})).affinities.read([{ ...bound, metadata }])).size;
  };
  assert.equal(await read({ [annotationKeys.keptUntil]: '2026-11-02T00:00:00Z' }), 1);
  assert.equal(await read({}), 0);
});
