/** A running cluster of a release gets this version's operator and members, and then an update. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { LocalState } from '../../../src/operator/local/state-file.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { SecuredClient } from '../../support/network/secured-client.ts';
import { lastRelease, missingRelease } from '../../support/processes/released.ts';
import { UpCluster } from '../../support/processes/up-cluster.ts';
import { testSeed } from '../../support/seed.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingRelease();
const auth = 'auth: { enabled: true }';
const tls = 'tls: { client: { clientCertAuth: true } }';

for (const [release, kind, spec] of [
  [lastRelease, 'no protection', []],
  [lastRelease, 'auth and client TLS', [auth, tls]],
  ['0.8.0', 'no protection', []],
  ['0.8.0', 'auth', [auth]],
  ['0.8.0', 'client TLS', [tls]],
  ['0.8.0', 'auth and client TLS', [auth, tls]],
] as const) {
  const name = `a cluster of ${release} with ${kind} is upgraded, and loses no write and no client`;
  test(name, { skip, timeout: 600_000 }, async (t) => {
    const up = await UpCluster.start({ size: 3, spec, release });
    try {
      await upgrade(t, up, spec, release);
    } catch (error) {
      throw new Error(`etcd-ts up said:\n${up.outputTail(60)}`, { cause: error });
    } finally {
      await up.close();
    }
  });
}

async function upgrade(
  t: TestContext,
  up: UpCluster,
  spec: readonly string[],
  release: string,
): Promise<void> {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const stateOf = () =>
    JSON.parse(readFileSync(join(up.folder, 'data/up-state.json'), 'utf8')) as LocalState;
  const ready = (what: string, isSo: (state: LocalState) => boolean = () => true) =>
    until(what, () => {
      const state = stateOf();
      const isReady = conditionIn(state.status, 'Ready')?.status === 'True';
      return up.status().phase === 'Healthy' && isReady && isSo(state) && state;
    });
  const before = await ready("the release's cluster is ready");
  // These clients are made once, with the endpoints and certificates of the release.
  const { endpoints, client: files } = up.status();
  const clients = endpoints.map((url) => new SecuredClient(url, 4_000, () => files));
  const ledger = new Ledger('w/');
  const load = new Load(ledger, () => clients, seededRandom(seed));
  load.start(2, 10);
  t.after(async () => {
    await load.stop();
    for (const client of clients) client.close();
  });
  const everyClientWrites = async (): Promise<void> => {
    for (const client of clients)
      await until('a client writes', () => ledger.writeNext(client, 50).then(() => true));
    const count = ledger.acknowledgedCount;
    await until('writes are acknowledged', () => ledger.acknowledgedCount > count + 50);
  };
  const openPorts = async (): Promise<number> => {
    const ask = ({ peerUrl }: { readonly peerUrl: string }) =>
      fetch(`${peerUrl.replace('https', 'http')}/members`).then(
        ({ ok }) => ok,
        () => false,
      );
    return (await Promise.all(up.status().members.map(ask))).filter(Boolean).length;
  };
  const warns = ({ status }: LocalState) =>
    status?.warningDetails?.some(({ reason }) => reason === 'PeerPortOpen') === true;
  // Since 0.9.0, every new cluster has peer TLS.
  const wasOpen = release === '0.8.0';
  const isProtected = spec.length > 0 || !wasOpen;
  await everyClientWrites();

  await up.stop();
  await up.run([]);
  await up.settled(3);
  await everyClientWrites();
  const upgraded = await ready(
    'this version is ready',
    (state) => warns(state) === (isProtected && wasOpen),
  );
  assert.deepEqual(upgraded.workloads, before.workloads, 'the upgrade has changed a member');
  assert.equal(conditionIn(upgraded.status, 'TLSReady')?.reason === 'Secured', !wasOpen);
  assert.equal(await openPorts(), wasOpen ? 3 : 0);

  const option = '--snapshot-count=5000';
  const strategy = 'updateStrategy: { canaryDuration: 1s }';
  up.writeManifest(3, [...spec, `etcdOptions: [${option}]`, strategy]);
  const updated = await ready('the update is complete', ({ workloads, status }) => {
    const isDone = status?.lastGoodTemplate?.template?.includes(option) && !status.update;
    const stage = isProtected ? 'tls' : 'plain';
    return isDone === true && workloads.every(({ plan }) => (plan.tls?.peer ?? 'plain') === stage);
  });
  await everyClientWrites();
  assert.deepEqual([await openPorts(), warns(updated)], [isProtected ? 0 : 3, false]);
  assert.deepEqual([up.status().endpoints, up.status().client?.cert], [endpoints, files?.cert]);
  await load.stop();
  for (const client of clients) assert.deepEqual((await ledger.complaints(client)).slice(0, 5), []);
  t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged, all there`);
}
