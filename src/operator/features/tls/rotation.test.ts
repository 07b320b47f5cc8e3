import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { replaceCaAnnotation } from '../../api/cluster/tls.ts';
import { isTrusted, readCertificates } from '../../resources/certificate-text.ts';

const [minute, day] = [60_000, 86_400_000];
const [server, user] = ['main-server-tls', 'main-app-certificate'];

/** A cluster whose client CA was deleted just now. One client uses the old CA. */
function rotating(more: object = {}) {
  const tls = { client: { clientCertAuth: true, ...more } };
  const world = new CertificateWorld(clusterOf({ tls }));
  world.users = { wanted: [{ secretName: user, userName: 'app' }], warnings: [] };
  /** The step that comes next, after this much time. */
  const after = (ms: number) => {
    world.nowMs += ms;
    while (world.pass() !== '');
    return world.plan().clientRotation?.step;
  };
  const filesOf = (name: string) => ({
    chain: readCertificates(world.text(name)),
    bundle: readCertificates(world.text(name, 'caBundle')),
  });
  /** Loads the user's Secret once. The result says whether that application can connect. */
  const startApplication = () => {
    const { chain, bundle } = filesOf(user);
    return () =>
      isTrusted(chain, filesOf(server).bundle) && isTrusted(filesOf(server).chain, bundle);
  };
  after(0);
  const first = startApplication();
  const old = world.plan().records.client?.trusted ?? [];
  world.clientAuthorities = old;
  world.secrets.delete('main-client-ca');
  assert.equal(after(day), 'clients');
  return { world, after, startApplication, first, old };
}

test('an application that restarts once, when it is told to, can connect at every step', () => {
  const { after, startApplication, first } = rotating();
  assert.deepEqual([after(2 * minute - 1), first()], ['clients', true]);
  assert.deepEqual([after(1), first()], ['members', true]);
  const second = startApplication();
  assert.deepEqual([after(59 * minute), first(), second()], ['members', true, true]);
  assert.deepEqual([after(minute), first(), second()], ['removal', false, true]);
  assert.deepEqual([after(60 * minute), second()], [undefined, true]);
});

test('clients get their certificates only once slower kubelets have brought the new CA', () => {
  const { world, after } = rotating();
  world.secretSyncMs = 5 * minute;
  assert.deepEqual([after(5 * minute - 1), after(1)], ['clients', 'members']);
});

test('awaitClients holds each step until the old CA has been unused for two minutes', () => {
  const { world, after, first, old } = rotating({ awaitClients: true });
  after(2 * minute);
  assert.deepEqual([after(10 * day), first()], ['members', true]);
  for (const [step, next] of [
    ['members', 'removal'],
    ['removal', undefined],
  ]) {
    // The client was only reconnecting, or a member has stopped reporting.
    for (const back of [old, undefined]) {
      world.clientAuthorities = [];
      assert.deepEqual([after(0), after(minute)], [step, step]);
      world.clientAuthorities = back;
      assert.equal(after(day), step);
    }
    world.clientAuthorities = ['another'];
    assert.deepEqual([after(0), after(minute), after(minute)], [step, step, next]);
  }
});

test('awaitClients lets no member’s certificate expire, and ends with the old CA', () => {
  const { world, after } = rotating({ awaitClients: true });
  after(2 * minute);
  const leftMs = ({ validToDate }: { validToDate: Date }) => validToDate.getTime() - world.nowMs;
  assert.equal(after(leftMs(world.certificate(server)) - 3 * minute), 'members');
  assert.equal(after(minute), 'removal');
  const ends = readCertificates(world.text(server, 'caBundle')).map(leftMs);
  assert.equal(world.plan().clientRotation?.atMs, world.nowMs + Math.min(...ends));
  assert.equal(after(61 * day), 'removal');
  assert.ok(leftMs(world.certificate(server)) > 89 * day, 'renewals go on');
});

test('replace-ca never waits for clients, also in the middle of a held rotation', () => {
  const { world, after, first, old } = rotating({ awaitClients: true });
  assert.equal(after(2 * minute), 'members');
  const annotations = { [replaceCaAnnotation]: old.join() };
  world.cluster = { ...world.cluster, metadata: { ...world.cluster.metadata, annotations } };
  assert.deepEqual([after(0), first()], [undefined, false]);
  assert.equal(readCertificates(world.text(server, 'caBundle')).length, 1);
});
