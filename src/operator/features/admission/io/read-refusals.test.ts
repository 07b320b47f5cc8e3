import assert from 'node:assert/strict';
import { test } from 'node:test';
import { podOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { readVolume } from '../../../kubernetes-client/read-objects.ts';
import { podRefusalOf, withRefusals } from './read-refusals.ts';

const job = { metadata: { namespace: 'db', uid: 'job' } };

function clientWith(...events: (readonly [version: number, reason: string, count?: number])[]) {
  const items = events.map(([version, reason, deprecatedCount]) => ({
    metadata: { resourceVersion: String(version) },
    reason,
    deprecatedCount,
    note: `note ${version}`,
  }));
  return { list: async () => ({ items, resourceVersion: '' }) as never };
}

test('the newest refusal is the reason', async () => {
  const client = clientWith([10, 'FailedCreate'], [9, 'FailedCreate'], [11, 'Other']);
  assert.equal(await podRefusalOf(client, job), 'note 10');
});

test('a refusal before a success is over', async () => {
  const client = clientWith([10, 'SuccessfulCreate'], [9, 'FailedCreate']);
  assert.equal(await podRefusalOf(client, job), undefined);
});

test('an error of attaching or mounting holds a pod until that step succeeds', async () => {
  const container = { state: 'waiting', reason: 'ContainerCreating' } as const;
  const pods = [{ ...podOf('main-0', ''), container }];
  const heldBy = async (...events: Parameters<typeof clientWith>) => {
    const observed = { workloads: [], volumes: [], pods };
    return (await withRefusals(clientWith(...events), 'db', observed)).pods[0]?.heldBy;
  };
  assert.equal(await heldBy([1, 'FailedAttachVolume']), 'note 1');
  assert.equal(await heldBy([1, 'FailedAttachVolume'], [2, 'SuccessfulAttachVolume']), undefined);
  assert.equal(await heldBy([2, 'SuccessfulAttachVolume'], [3, 'FailedMount', 3]), 'note 3');
  assert.equal(await heldBy([3, 'FailedMount', 3], [4, 'Pulled']), undefined);
});

test('events that cannot be read fail no pass', async () => {
  const client = { list: () => Promise.reject(new Error('forbidden')) };
  assert.equal(await podRefusalOf(client, job), undefined);
});

const quota = ['VolumeResizeFailed', 'failed: rpc error: code = ResourceExhausted desc = no'];
const resizing = { allocatedResourceStatuses: { storage: 'ControllerResizeInProgress' } };

/** What a claim with this status is taken for after these events, and how often they were read. */
async function resizeAfter(status: object, ...events: readonly (readonly string[])[]) {
  const items = events.map(([reason, note], at) => ({
    metadata: { resourceVersion: String(at) },
    reason,
    note,
  }));
  let reads = 0;
  const list = async () => {
    reads += 1;
    return { items, resourceVersion: '' } as never;
  };
  const volumes = [readVolume({ status: { phase: 'Bound', ...status } })];
  const found = await withRefusals({ list }, 'db', { workloads: [], volumes, pods: [] });
  return [found.volumes[0]?.resizeFailure, reads];
}

test('an exhausted quota, which only an event reports, refuses the size during every retry', async () => {
  assert.deepEqual(await resizeAfter(resizing, quota, ['Resizing']), ['refused', 1]);
  const older = { conditions: [{ type: 'Resizing', status: 'True' }] };
  assert.deepEqual(await resizeAfter(older, quota), ['refused', 1]);
});

test('a timeout and an old error refuse nothing, and an idle claim costs no read', async () => {
  const timeout = ['VolumeResizeFailed', 'rpc error: code = DeadlineExceeded desc = slow'];
  assert.deepEqual(await resizeAfter(resizing, quota, timeout), [undefined, 1]);
  assert.deepEqual(await resizeAfter(resizing, quota, ['FileSystemResizeRequired']), [
    undefined,
    1,
  ]);
  const grown = { allocatedResourceStatuses: { storage: 'NodeResizePending' } };
  for (const status of [grown, {}])
    assert.deepEqual(await resizeAfter(status, quota), [undefined, 0]);
});
