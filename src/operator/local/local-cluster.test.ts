import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { freePorts } from '../../../test/support/network/ports.ts';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { until } from '../../../test/support/until.ts';
import { silentLog } from '../../base/log.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { MemberPlan, VolumePlan } from '../api/member-plan.ts';
import { LocalCluster } from './local-cluster.ts';

/** A stand-in for `etcd-ts` that ignores its arguments and waits. */
const program = ['/bin/sh', '-c', 'trap "exit 0" TERM; while :; do sleep 0.05; done', 'etcd-ts'];

function setUp(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-ts-cluster-'));
  const clusters: LocalCluster[] = [];
  t.after(async () => {
    for (const cluster of clusters) {
      cluster.kill();
      await cluster.stop(undefined);
    }
    rmSync(dir, { recursive: true, force: true });
  });
  const open = (changes: { clusterName?: string; basePort?: number } = {}): LocalCluster => {
    const cluster = new LocalCluster({
      dir,
      clusterName: 'c',
      basePort: 1,
      cluster: () => clusterOf({ size: 1 }),
      program,
      clock: new ManualClock(),
      log: silentLog,
      onChange: () => {},
      onEvent: () => {},
      ...changes,
    });
    clusters.push(cluster);
    return cluster;
  };
  return { dir, open };
}

const volume: VolumePlan = {
  memberName: 'c-0',
  name: '',
  accessModes: '',
  storageClassName: undefined,
  sizeRequest: '1Gi',
  isOwned: true,
};

const plan: MemberPlan = {
  name: 'c-0',
  ordinal: 0,
  birth: { initialCluster: [], initialClusterState: 'new', initialClusterToken: 'u' },
  peerUrl: 'http://127.0.0.1:2',
  clientUrl: 'http://127.0.0.1:1',
  image: 'i',
  etcdOptions: [],
  medium: '',
  volumeId: 'x',
  templateHash: 'h',
};

test('a volume keeps its identity until it is deleted', async (t) => {
  const cluster = setUp(t).open();
  await cluster.execute({ kind: 'ensure-volume', volume });
  const [first] = cluster.observe().volumes;
  await cluster.execute({ kind: 'ensure-volume', volume });
  assert.deepEqual(cluster.observe().volumes, [first]);
  assert.deepEqual([first?.memberName, first?.isRetained], ['c-0', false]);
  const volumeId = first?.id ?? '';
  await cluster.execute({ kind: 'retain-volume', memberName: 'c-0', volumeId, volumeName: '' });
  assert.equal(cluster.observe().volumes[0]?.isRetained, true);
  await cluster.execute({ kind: 'delete-volume', memberName: 'c-0', volumeId, volumeName: '' });
  assert.deepEqual(cluster.observe().volumes, []);
});

test('a member runs until its workload is deleted, and its data stays', async (t) => {
  const { dir, open } = setUp(t);
  const cluster = open();
  await cluster.execute({ kind: 'ensure-volume', volume });
  await cluster.execute({ kind: 'ensure-member', member: plan });
  const { pid } = { pid: cluster.pidOf('c-0') };
  assert.ok(pid);
  await cluster.execute({ kind: 'ensure-member', member: plan });
  assert.equal(cluster.pidOf('c-0'), pid, 'repeated it changes nothing');
  const uid = cluster.observe().workloads[0]?.uid ?? '';
  await cluster.execute({ kind: 'delete-member', memberName: 'c-0', uid });
  assert.throws(() => process.kill(pid, 0), /ESRCH/);
  assert.deepEqual(cluster.observe().workloads, []);
  assert.ok(existsSync(join(dir, 'c-0')));
});

test('the next run knows uid, workloads and status, and starts the members again', async (t) => {
  const { open } = setUp(t);
  const first = open();
  await first.execute({ kind: 'ensure-member', member: plan });
  first.keepStatus({ clusterID: 'abc', members: [] } as unknown as EtcdClusterStatus);
  await first.stop(undefined);
  const second = open();
  assert.equal(second.mismatch, undefined);
  assert.deepEqual([second.uid, second.status?.clusterID], [first.uid, 'abc']);
  second.start();
  await until('the member runs again', () => second.pidOf('c-0') !== undefined);
});

test('a cluster that has formed is never founded again by its next run', async (t) => {
  const { open } = setUp(t);
  const first = open();
  await first.execute({ kind: 'ensure-member', member: plan });
  await first.stop(undefined);
  const forming = open();
  forming.start();
  assert.equal(forming.workloads[0]?.plan.birth.initialClusterState, 'new');
  forming.keepStatus({ clusterID: 'abc', members: [] } as unknown as EtcdClusterStatus);
  await forming.stop(undefined);
  const next = open();
  next.start();
  assert.match(String(next.commandOf('c-0')), /--initial-cluster-state=existing/);
});

test('a joining member does not inherit the files of an earlier one', async (t) => {
  const { dir, open } = setUp(t);
  const log = join(dir, 'c-0', 'data', 'log');
  const leave = (): void => {
    mkdirSync(dirname(log), { recursive: true });
    writeFileSync(log, 'earlier');
  };
  leave();
  const cluster = open();
  await cluster.execute({ kind: 'ensure-volume', volume });
  assert.ok(existsSync(log), 'a first member may be given data');
  const volumeId = cluster.observe().volumes[0]?.id ?? '';
  await cluster.execute({ kind: 'delete-volume', memberName: 'c-0', volumeId, volumeName: '' });
  leave();
  cluster.keepStatus({ clusterID: 'abc', members: [] } as unknown as EtcdClusterStatus);
  await cluster.execute({ kind: 'ensure-volume', volume });
  assert.ok(!existsSync(log));
  const [aside = ''] = readdirSync(join(dir, 'c-0')).filter((name) => name.startsWith('earlier-'));
  assert.equal(readFileSync(join(dir, 'c-0', aside, 'data', 'log'), 'utf8'), 'earlier');
});

test('another cluster’s directory and other ports are refused', async (t) => {
  const { open } = setUp(t);
  await open().execute({ kind: 'ensure-volume', volume });
  await open().execute({ kind: 'ensure-member', member: { ...plan, name: 'c-1', ordinal: 1 } });
  assert.match(open({ clusterName: 'other' }).mismatch ?? '', /holds the cluster "c", not "other"/);
  assert.match(open({ basePort: 9 }).mismatch ?? '', /--port 1, not 9/);
});

test('changes to volatile figures are not persisted', (t) => {
  const { dir, open } = setUp(t);
  const cluster = open();
  const statusAt = (revision: number, role: string) =>
    ({
      clusterID: 'abc',
      members: [{ name: 'c-0', revision, role }],
    }) as unknown as EtcdClusterStatus;
  cluster.keepStatus(statusAt(1, 'leader'));
  const file = join(dir, 'up-state.json');
  writeFileSync(file, 'untouched');
  cluster.keepStatus(statusAt(2, 'leader'));
  assert.equal(readFileSync(file, 'utf8'), 'untouched');
  assert.equal(cluster.status?.members[0]?.revision, 2);
  cluster.keepStatus(statusAt(2, 'follower'));
  assert.notEqual(readFileSync(file, 'utf8'), 'untouched');
});

test('no action starts during shutdown', async (t) => {
  const cluster = setUp(t).open();
  await cluster.stop(undefined);
  await assert.rejects(cluster.execute({ kind: 'ensure-member', member: plan }), /stopping/);
  assert.equal(cluster.pidOf('c-0'), undefined);
});

test('another port is suggested only while it would be accepted', async (t) => {
  const { open } = setUp(t);
  const stranger = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => stranger.listen(0, '127.0.0.1', resolve));
  t.after(() => stranger.close());
  const { port: basePort } = stranger.address() as AddressInfo;
  const cluster = open({ basePort });
  assert.match((await cluster.conflict(1)) ?? '', /in use.*; stop it or choose another --port$/);
  const clientUrl = `http://127.0.0.1:${basePort}`;
  await cluster.execute({ kind: 'ensure-member', member: { ...plan, clientUrl } });
  const advice = (await open({ basePort }).conflict(1)) ?? '';
  assert.match(advice, /in use.*; stop it: the members in .* know each other by their ports$/);
});

test('a member that runs is not stopped for certificates when its next port is taken', async (t) => {
  const port = await freePorts(3);
  const stranger = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => stranger.listen(port + 2, '127.0.0.1', resolve));
  t.after(() => stranger.close());
  const cluster = setUp(t).open();
  const urls = {
    clientUrl: `http://127.0.0.1:${port}`,
    peerUrl: `http://127.0.0.1:${port + 1}`,
  };
  await cluster.execute({ kind: 'ensure-member', member: { ...plan, ...urls } });
  const pid = cluster.pidOf('c-0');
  const tls = { peer: 'both', client: 'both', clientCertAuth: false } as const;
  const member = { ...plan, ...urls, tls, templateHash: 'other' };
  const words = new RegExp(`port ${port + 2}, which c-0 needs, is in use`);
  await assert.rejects(cluster.execute({ kind: 'ensure-member', member }), words);
  assert.equal(cluster.pidOf('c-0'), pid);
});
