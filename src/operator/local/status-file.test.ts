import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type DescribedCluster, type RunFacts, type RunState, StatusFile } from './status-file.ts';

const facts: RunFacts = {
  cluster: 'c',
  writer: { pid: 9, startTime: '77' },
  command: 'etcd-ts up -f c.yaml',
  folder: '/somewhere',
};

/** A cluster whose only member was last seen as leader. */
function clusterOf(pid: number | undefined, phase = 'Healthy'): DescribedCluster {
  const seen = { name: 'c-0', role: 'leader', isHealthy: true, reason: '' };
  const plan = { name: 'c-0', clientUrl: 'http://127.0.0.1:1', peerUrl: 'http://127.0.0.1:2' };
  return {
    status: { phase, clusterID: '5', members: [seen], conditions: [] },
    workloads: [{ uid: 'u', plan }],
    pidOf: () => pid,
    dataDirOf: (name: string) => `/d/${name}/data`,
  } as unknown as DescribedCluster;
}

function writer(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), 'status-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'status.json');
  const file = new StatusFile(path, facts);
  return (cluster: DescribedCluster, state: RunState) => {
    file.write(cluster, state);
    return JSON.parse(readFileSync(path, 'utf8'));
  };
}

test('status.json names endpoints and each member’s process, URLs, data and role', (t) => {
  assert.deepEqual(writer(t)(clusterOf(7), 'running'), {
    cluster: 'c',
    pid: 9,
    startTime: '77',
    command: 'etcd-ts up -f c.yaml',
    folder: '/somewhere',
    phase: 'Healthy',
    ready: '1/1',
    endpoints: ['http://127.0.0.1:1'],
    leader: 'c-0',
    members: [
      {
        name: 'c-0',
        pid: 7,
        clientUrl: 'http://127.0.0.1:1',
        peerUrl: 'http://127.0.0.1:2',
        dataDir: '/d/c-0/data',
        role: 'leader',
        isHealthy: true,
        reason: '',
      },
    ],
  });
});

test('stale state from an earlier run or an exited process is omitted', (t) => {
  const write = writer(t);
  const told = (pid: number | undefined, state: RunState, phase?: string) => {
    const { phase: said, ready, leader, members } = write(clusterOf(pid, phase), state);
    return [said, ready, leader, members[0].role];
  };
  assert.deepEqual(told(undefined, 'starting', 'QuorumLost'), [
    'Progressing',
    '0/1',
    null,
    'unknown',
  ]);
  assert.deepEqual(told(undefined, 'running'), ['Healthy', '0/1', null, 'unknown']);
  assert.deepEqual(told(7, 'stopping'), ['Stopping', '0/1', null, 'unknown']);
  assert.deepEqual(told(undefined, 'stopped'), ['Stopped', '0/1', null, 'unknown']);
});

test('a run that has ended names no process', (t) => {
  const { pid, startTime } = writer(t)(clusterOf(undefined), 'stopped');
  assert.deepEqual([pid, startTime], [null, null]);
});

test('status.json has the operation under way, or the reason why it has stalled', (t) => {
  const write = writer(t);
  const cluster = clusterOf(7);
  const operation = { kind: 'Rebuild', member: 'c-0', message: 'c-0 catches up' };
  const progress = (stalled: string) => {
    const conditions = [{ type: 'Stalled', status: stalled, message: 'edit c.yaml' }];
    const status = { ...cluster.status, operation, conditions };
    return write({ ...cluster, status } as unknown as DescribedCluster, 'running').progress;
  };
  assert.equal(progress('False'), 'Rebuild of c-0: c-0 catches up');
  assert.equal(progress('True'), 'edit c.yaml');
});
