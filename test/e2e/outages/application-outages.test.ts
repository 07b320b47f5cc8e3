/**
 * Applications that are set up as their guide says ride out a member that is cut off, a hanging
 * disk and a lost quorum. It needs the lab, for its packet filter and its disks.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Pod } from '@kubernetes/client-node';
import { Application, missingApplication } from '../application.ts';
import { installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { onNodeOf, signalContainer } from '../nodes.ts';
import { story } from '../story.ts';
import { isReady, TestedCluster } from '../tested-cluster.ts';

const leaseSeconds = 10;
/** A lease that is not renewed ends within this time. */
const faultMs = 2_000 * leaseSeconds;
const cluster = new TestedCluster('e2e-application-outages');
const application = new Application(cluster, `-lease-seconds=${leaseSeconds}`);
const step = story();
const driver = await kubectl('get', 'csidriver', 'disks.lab.example', '--ignore-not-found');
const skip = missingApplication || (driver === '' && 'needs the lab');

async function podOf({ journal }: Application): Promise<V1Pod> {
  const { members } = await cluster.settled(3);
  await journal.works();
  const name = `${members.find(({ id }) => id === journal.member)?.name}-0`;
  return (await cluster.pods()).find(({ metadata }) => metadata?.name === name) ?? assert.fail();
}

/** Drops what these members and the others send each other, on one port or on all. */
async function cutOff(some: readonly V1Pod[], port?: number): Promise<AsyncDisposable> {
  const all = await cluster.pods();
  const [these, others] = [some, all].map(
    (pods) => `{ ${pods.map((pod) => pod.status?.podIP).join()} }`,
  );
  const ports = port === undefined ? [''] : [`tcp sport ${port}`, `tcp dport ${port}`];
  const rules = ports.flatMap((match) => [
    `ip saddr ${these} ip daddr ${others} ${match} drop;`,
    `ip saddr ${others} ip daddr ${these} ${match} drop;`,
  ]);
  const chain = `chain cut { type filter hook forward priority -1; ${rules.join(' ')} }`;
  const onEachNode = async (script: string): Promise<void> => {
    for (const [, [pod]] of Map.groupBy(all, ({ spec }) => spec?.nodeName)) {
      await onNodeOf(pod as V1Pod, 'nft', script);
    }
  };
  await onEachNode(`table inet outage { ${chain}; }`);
  return { [Symbol.asyncDispose]: () => onEachNode('delete table inet outage') };
}

/** It takes only a loop device of this pod, so it cannot freeze the machine's own file system. */
async function freezeDisk(pod: V1Pod): Promise<AsyncDisposable> {
  const isItsDisk = `^/dev/loop.* .*/pods/${pod.metadata?.uid}/volumes/kubernetes.io~csi/`;
  const mount = `findmnt -rno SOURCE,TARGET | grep -m1 '${isItsDisk}' | cut -d' ' -f2`;
  const run = (flag: string) => onNodeOf(pod, 'sh', '-c', `fsfreeze ${flag} "$(${mount})"`);
  await run('--freeze');
  return { [Symbol.asyncDispose]: () => run('--unfreeze') };
}

/** The application leaves its member during the fault, and keeps its lock and its watch. */
async function assertRidesOut(fromMs: number): Promise<string> {
  const { journal } = application;
  await sleep(fromMs + faultMs - Date.now());
  await journal.works();
  const { locksLost, watchEnds, eventsOutOfStep } = journal.harm(fromMs);
  assert.deepEqual([locksLost, watchEnds, eventsOutOfStep], [0, [], 0]);
  return `writes stalled for ${journal.longestStallMs(fromMs, Date.now())} ms`;
}

step(
  'an application holds a lock, with TLS and a login',
  async () => {
    await installOperator();
    await makeNamespace(cluster.namespace);
    await application.install();
    await cluster.declare('EtcdUser', 'app', { roles: ['app'] });
    await cluster.apply({
      size: 3,
      storageSpec: { storageClassName: 'xfs', volumeSizeRequest: '1Gi' },
      tls: { peer: {}, client: { clientCertAuth: true } },
      auth: { enabled: true },
    });
    await cluster.settled(3);
    await application.rollOut('app');
  },
  skip,
);

for (const [what, port, evidence] of [
  ['peer ports', 2380, /answers that it serves|the operator has an answer/],
  ['peer and client ports', undefined, /the operator has an answer/],
] as const) {
  step(
    `a member that is cut off from the others' ${what} costs no lock`,
    async (t) => {
      const pod = await podOf(application);
      const fromMs = Date.now();
      await using _ = await cutOff([pod], port);
      t.diagnostic(await assertRidesOut(fromMs));
      const since = `--since-time=${new Date(fromMs).toISOString()}`;
      const log = await kubectl('logs', '-n', cluster.namespace, `${pod.metadata?.name}`, since);
      assert.match(log, evidence);
    },
    skip,
  );
}

step(
  'a hanging disk costs no lock, and the status names it within 15 s',
  async (t) => {
    const pod = await podOf(application);
    const fromMs = Date.now();
    await using _ = await freezeDisk(pod);
    // A leader whose disk hangs hands over. During that election, the others know no leader.
    const { members } = await cluster.statusWith(
      'a member whose disk hangs, and no other that is unhealthy',
      (status) =>
        status.members.some(({ cause }) => cause === 'Disk') &&
        status.members.filter(({ reason }) => reason).length === 1,
      15_000,
    );
    t.diagnostic(`the status named the disk after ${Date.now() - fromMs} ms`);
    const reasons = members.flatMap(({ name, reason }) => (reason ? `${name}-0 ${reason}` : []));
    const reason = 'cannot serve, because its log does not sync: check its disk';
    assert.deepEqual(reasons, [`${pod.metadata?.name} ${reason}`]);
    t.diagnostic(await assertRidesOut(fromMs));
  },
  skip,
);

step(
  'after 100 s without a quorum, applications write within 5 s of the first ready member',
  async (t) => {
    const dropped = Object.assign(new Application(cluster), { podPrefix: 'dropped' });
    do await dropped.rollOut('app');
    while (dropped.journal.member === application.journal.member);
    const pod = await podOf(dropped);
    const member = application.journal.member;
    {
      await using _ = await cutOff(await cluster.pods());
      await sleep(10_000);
      // This application must find its way back through a Service without endpoints.
      await signalContainer(pod, 'KILL');
      await sleep(90_000);
      assert.ok(!(await cluster.pods()).some(isReady));
    }
    await until('a member is ready', async () => (await cluster.pods()).some(isReady));
    const readyMs = Date.now();
    for (const { journal } of [application, dropped]) {
      await journal.works();
      const stallMs = journal.longestStallMs(readyMs, Date.now());
      t.diagnostic(`${journal.name} wrote within ${stallMs} ms`);
      assert.ok(stallMs < 5_000, `${journal.name} needed ${stallMs} ms`);
    }
    assert.equal(application.journal.member, member, 'the other one has kept its connection');
  },
  skip,
);
