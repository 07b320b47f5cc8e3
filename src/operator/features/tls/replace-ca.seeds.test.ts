import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { replaceCaAnnotation } from '../../api/cluster/tls.ts';
import { conditionIn } from '../../api/conditions.ts';
import { reconcileAnnotation } from '../../api/etcd-cluster.ts';
import { isTrusted, readCertificates } from '../../resources/certificate-text.ts';
import { secretAnnotations } from '../../resources/tls-names.ts';
import { caIds } from './trust-record.ts';

const [ca, server, user] = ['main-client-ca', 'main-server-tls', 'main-app-certificate'];
const parties = [server, 'main-client-tls', user];
const names = [ca, ...parties];
const subsets = Array.from({ length: 15 }, (_, bits) =>
  names.filter((_name, at) => (bits + 1) & (1 << at)),
);
const users = { wanted: [{ secretName: user, userName: 'app' }], warnings: [] };

function issued(client: object = {}): CertificateWorld {
  const world = new CertificateWorld(clusterOf({ tls: { client } }));
  world.users = users;
  return settle(world);
}

function settle(world: CertificateWorld): CertificateWorld {
  for (let pass = 0; world.pass() !== ''; pass += 1) assert.ok(pass < 6, 'it keeps writing');
  return world;
}

function annotate(world: CertificateWorld, value: string): void {
  const metadata = { ...world.cluster.metadata, annotations: { [replaceCaAnnotation]: value } };
  world.cluster = { ...world.cluster, metadata };
}

function trusted(world: CertificateWorld): readonly string[] {
  return caIds(parties.flatMap((name) => readCertificates(world.text(name, 'caBundle'))));
}

function assertWorks(world: CertificateWorld, what: string): void {
  for (const shown of parties) {
    for (const asked of parties) {
      const bundle = readCertificates(world.text(asked, 'caBundle'));
      assert.ok(
        isTrusted(readCertificates(world.text(shown)), bundle),
        `${what}: ${asked} refuses ${shown}`,
      );
    }
  }
}

test('whichever Secrets are deleted, all parties trust each other again without a wait', () => {
  for (const deleted of subsets) {
    const world = issued();
    for (const name of deleted) world.secrets.delete(name);
    assertWorks(settle(world), deleted.join());
  }
});

const removals: Readonly<Record<string, (world: CertificateWorld) => void>> = {
  'the annotation': (world) => annotate(world, trusted(world).join()),
  'a rotation': (world) => {
    world.secrets.delete(ca);
    for (const ms of [120_000, 3_600_000, 3_600_000]) settle(world).nowMs += ms;
  },
  'the loss of its Secrets': (world) => {
    for (const name of names.slice(0, 3)) world.secrets.delete(name);
  },
};

for (const [how, remove] of Object.entries(removals)) {
  test(`a CA removed by ${how} does not return with older copies while a record survives`, () => {
    const world = issued();
    const [old = ''] = trusted(world);
    const before = { cluster: world.cluster, secrets: new Map(world.secrets) };
    remove(world);
    annotate(settle(world), '');
    const after = { cluster: world.cluster, secrets: new Map(world.secrets) };
    for (const restored of subsets) {
      const survives = names.slice(0, 3).some((name) => !restored.includes(name));
      for (const { cluster } of survives ? [before, after] : [after]) {
        world.cluster = cluster;
        for (const name of names) {
          const { secrets } = restored.includes(name) ? before : after;
          world.secrets.set(name, secrets.get(name) ?? assert.fail());
        }
        assertWorks(settle(world), restored.join());
        assert.ok(!trusted(world).includes(old), restored.join());
      }
    }
  });
}

test('an older value of the annotation changes nothing', () => {
  const world = issued();
  const first = trusted(world).join();
  annotate(world, first);
  annotate(settle(world), trusted(world).join());
  annotate(settle(world), first);
  assert.equal(world.pass(), '');
});

test('the Secrets of 0.4.0 are not rewritten, also in the middle of a rotation', () => {
  const world = issued();
  world.secrets.delete(ca);
  for (const [name, secret] of settle(world).secrets) {
    const { [secretAnnotations.trust]: _, ...annotations } = secret.annotations;
    world.secrets.set(name, { ...secret, annotations });
  }
  world.cluster = { ...world.cluster, status: undefined };
  assert.deepEqual([world.pass(), world.pass(), trusted(world).length], ['', '', 2]);
});

test('a user’s CA is withdrawn once another is supplied, and refused if it is supplied again', () => {
  const [first, second] = [issued(), issued()].map(({ secrets }) => ({ ...secrets.get(ca)?.data }));
  const world = issued({ auto: { authoritySecret: 'mine' } });
  const supply = (data = {}) => {
    world.put('mine', data);
    return [settle(world).plan().problem?.reason, ...trusted(world)];
  };
  const [, old = ''] = supply(first);
  annotate(world, old);
  assert.deepEqual(supply(first), ['AuthorityWithdrawn', old]);
  const [problem, ...next] = supply(second);
  assert.deepEqual([problem, next.includes(old)], [undefined, false]);
  annotate(world, '');
  assert.deepEqual(supply(first), ['AuthorityWithdrawn', ...next]);
});

async function running() {
  const world = new World(clusterOf({}), seededRandom(1));
  world.change({ size: 3, tls: { peer: {}, client: {} } });
  const operator = new Operator(world);
  await operator.settle();
  world.tick(600_000);
  const reason = () => conditionIn(world.cluster.status, 'TLSReady')?.reason;
  return { world, operator, reason };
}

for (const [kubelets, syncSeconds, limitSeconds] of [
  ['prompted', 20, 120],
  ['never prompted', 90, 400],
] as const) {
  test(`members trust each other throughout a replacement, with kubelets that are ${kubelets}`, async () => {
    const { world, operator, reason } = await running();
    const old = world.cluster.status?.tlsAuthorities?.peer?.trusted.join() ?? '';
    const read = (file: string) =>
      readCertificates(
        Buffer.from(
          world.api.get('Secret', 'main-peer-tls')?.data?.[file] ?? '',
          'base64',
        ).toString(),
      );
    const files = () => ({ chain: read('tls.crt'), bundle: read('ca.crt') });
    const versions = [files()];
    /** What a member may still hold: a version is taken every five seconds. */
    const held = () => versions.slice(-1 - syncSeconds / 5);
    world.annotate(replaceCaAnnotation, old);
    do {
      world.tick(5_000);
      if (kubelets !== 'prompted') for (const pod of world.pods.values()) pod.refreshedMs = 0;
      await operator.pass();
      versions.push(files());
      assert.ok(
        held().every(({ chain }) => held().every(({ bundle }) => isTrusted(chain, bundle))),
      );
      assert.ok(versions.length * 5 < limitSeconds);
    } while (reason() === 'ReplacingAuthority');
    assert.ok(held().every(({ bundle }) => !caIds(bundle).includes(old)));
    assert.ok(world.events.includes('AuthorityReplaced'));
  });
}

test('TLSReady follows the facts while settings change, in hibernation and in a pause', async () => {
  const { world, operator, reason } = await running();
  world.change({ tls: { peer: {}, client: { clientCertAuth: true } } });
  await operator.settle(undefined, () => {
    const isOpen = [...world.pods.values()].some(({ tls }) => !tls?.clientCertAuth);
    if (isOpen) assert.equal(reason(), 'Changing');
  });
  world.change({ hibernate: true });
  for (let pass = 0; pass < 20; pass += 1) {
    world.tick();
    await operator.pass();
    assert.equal(reason(), 'Secured');
  }
  assert.equal(world.cluster.status?.phase, 'Hibernated');
  world.annotate(reconcileAnnotation, 'disabled');
  world.api.delete('Secret', server);
  await operator.pass();
  assert.equal(reason(), 'Issuing');
});

test('a late write of a Secret fails once a later one has landed', async () => {
  const { world } = await running();
  let isSent = false;
  const operator = new Operator(world, {
    mishap: (_, call) => {
      if (isSent || call !== 'write-secret') return undefined;
      isSent = true;
      return 'deposed';
    },
  });
  const old = world.cluster.status?.tlsAuthorities?.client?.trusted.join() ?? '';
  world.annotate(replaceCaAnnotation, old);
  for (let pass = 0; pass < 2; pass += 1) await operator.pass();
  operator.flush();
  await operator.settle();
  assert.ok(world.trace.includes('  a late write-secret is refused'));
  assert.ok(!world.cluster.status?.tlsAuthorities?.client?.trusted.includes(old));
});
