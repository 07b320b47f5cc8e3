/**
 * Puts awkward text into every string of a namespace, as if no API server had validated it, and
 * checks each request that the operator then makes, and what kubelet would make of its containers.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject, V1Container } from '@kubernetes/client-node';
import { objectsOf, oldInstallation } from '../../../test/support/operator/old-installations.ts';
import { pathsOf, replaced, samples } from '../../../test/support/operator/sample-specs.ts';
import { declared, type Request, Tenants } from '../../../test/support/operator/tenants.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { testSeed } from '../../../test/support/seed.ts';
import { seededRandom } from '../../base/random.ts';

const seed = testSeed();
const escape = '../../other/secrets/db';
const awkward = [
  escape,
  '..',
  '%2e%2e%2fx',
  '..\\..\\x',
  'x?watch=1',
  'x#y',
  'main/x',
  '',
  'x,y!=z',
  '-A',
  'x; $(y) `z`',
  `"'}{{`,
  'x\ny',
  '\0',
  '\u001b[2J',
  '\ud800',
  'Ü',
  'x'.repeat(300),
  '__proto__',
  'constructor',
  'null',
  '{}',
  '-1',
  '4294967295',
  'other',
];

const old = objectsOf(
  oldInstallation({ kind: 'preStop', replicas: 1, namespace: 'db', image: 'old' }),
);
const status = {
  observedGeneration: 1,
  clusterID: 'c1',
  endpoints: { client: 'http://main.db.svc:2379', members: [] },
};

/** The object, after what it needs to be acted on. */
function namespaceWith(kind: string, spec: object): readonly KubernetesObject[] {
  if (kind !== 'EtcdCluster')
    return [declared('EtcdCluster', { size: 1 }, { status }), declared(kind, spec)];
  const object = declared(kind, { size: 1, ...spec }, 'restore' in spec ? { status } : {});
  return JSON.stringify(spec).includes('"adopt"') ? [...old, object] : [object];
}

function valueAt(value: object, path: readonly string[]): unknown {
  return path.reduce<unknown>((within, key) => Reflect.get(within as object, key), value);
}

function stringsOf(value: object): readonly (readonly string[])[] {
  return pathsOf(value).filter((path) => typeof valueAt(value, path) === 'string');
}

/** These patterns are the test's own, so that a mistake in the operator's does not hide. */
function isHarmless({ verb, path, selector }: Request): boolean {
  if (verb === 'get' && /^\/api\/v1\/persistentvolumes\/\w[\w.-]*$/.test(path)) return true;
  if (verb === 'list' && path === '/api/v1/persistentvolumes') return selector === '';
  // An EtcdUser's copy needs this one read. No ConfigMap exists, so no request may follow it.
  const isConsent = /^\/api\/v1\/namespaces\/[a-z0-9-]+\/configmaps\/etcd-ts-secrets$/.test(path);
  if (verb === 'get' && isConsent) return true;
  const isInside = /^\/(api|apis\/[\w.-]+)\/\w+\/namespaces\/db\/\w+(\/\w[\w.-]*)?$/.test(path);
  return isInside && selector.split(',').every((term) => /^([\w./-]+=[\w.-]*)?$/.test(term));
}

async function check(tenants: Tenants, what: string): Promise<void> {
  await tenants.pass();
  const strays = tenants.requests.filter((one) => !isHarmless(one));
  assert.equal(strays.length, 0, `SEED=${seed}, ${what}: ${JSON.stringify(strays[0])}`);
  assert.ok(tenants.controller.clusters.length <= 1, `SEED=${seed}, ${what}: a second runner`);
}

for (const [kind, specs] of Object.entries(samples)) {
  test(`no string in the spec of an ${kind} leads a request out of its namespace`, async () => {
    const tried = new Set<string>();
    for (const spec of specs) {
      for (const path of stringsOf(spec).filter((one) => !tried.has(one.join()))) {
        tried.add(path.join());
        await using tenants = new Tenants(
          namespaceWith(kind, replaced(spec, path, escape) as object),
        );
        await check(tenants, path.join('.'));
        assert.ok(tenants.requests.length > 0);
      }
    }
  });
}

/** The texts of all rendered containers as kubelet passes them on, if `password` is a variable. */
function expandedTexts({ server }: Tenants) {
  const rendered = [...server.objects.values()].filter(({ metadata }) => metadata?.name !== 'old');
  return pathsOf(rendered)
    .filter((path) => /^(initC|c)ontainers$/.test(path.at(-2) ?? ''))
    .map((path) => {
      const container = valueAt(rendered, path) as V1Container;
      const { command = [], args = [], env = [], envFrom = [], volumeMounts = [] } = container;
      const texts = [
        command,
        args,
        env.map(({ value }) => value),
        volumeMounts.map(({ subPathExpr }) => subPathExpr),
      ];
      const text = texts
        .flat()
        .join(' ')
        .replace(/\$\$|\$\(password\)/g, (found) => (found === '$$' ? '$' : 'EXPANDED'));
      const hasSecrets = envFrom.length > 0 || env.some(({ valueFrom }) => valueFrom?.secretKeyRef);
      return { text, hasSecrets };
    });
}

for (const [kind, specs] of Object.entries(samples)) {
  test(`kubelet expands no string in the spec of an ${kind}`, async () => {
    // Options may use the manifest's own variables: see the next test.
    const tried = new Set(['etcdOptions,0']);
    let arrivals = 0;
    for (const spec of specs) {
      for (const path of stringsOf(spec).filter((path) => !tried.has(path.join()))) {
        tried.add(path.join());
        // The valid beginning gets past the patterns of URLs and keys.
        const text = `${valueAt(spec, path) as string}$(password)$$(password)`;
        await using tenants = new Tenants(
          namespaceWith(kind, replaced(spec, path, text) as object),
        );
        await tenants.pass();
        for (const container of expandedTexts(tenants)) {
          assert.doesNotMatch(container.text, /EXPANDED/, path.join('.'));
          if (container.text.includes('$(password)$$(password)')) arrivals += 1;
        }
      }
    }
    assert.equal(arrivals > 0, !['EtcdUser', 'EtcdRole'].includes(kind));
  });
}

test('an option may use a variable, but its container gets no Secret from the operator', async () => {
  const destination = { s3: { bucket: 'backups' }, secretRef: { name: 's3' } };
  const spec = {
    etcdOptions: ['--host-whitelist=$(password)'],
    auth: { enabled: true },
    bootstrap: { restore: { destination, latest: true } },
  };
  await using tenants = new Tenants(namespaceWith('EtcdCluster', spec));
  await tenants.pass(4);
  assert.deepEqual(
    expandedTexts(tenants).map(({ text, hasSecrets }) => [text.includes('EXPANDED'), hasSecrets]),
    [
      [false, true],
      [true, false],
    ],
  );
});

// The API server sets these, or finds the object by them.
const isIdentity = /^\d+\.(kind|apiVersion|metadata\.(name|namespace|uid|resourceVersion))$/;

test('nor does one in the objects of a takeover', async () => {
  const objects = namespaceWith('EtcdCluster', {
    bootstrap: { adopt: { statefulSetRef: { name: 'old' } } },
  });
  for (const path of stringsOf(old).filter((one) => !isIdentity.test(one.join('.')))) {
    await using tenants = new Tenants(replaced(objects, path, escape) as KubernetesObject[]);
    await check(tenants, path.join('.'));
  }
});

test('nor does one in a status, label, annotation, Secret, child or foreign object', async (t) => {
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const all = Object.entries(samples).flatMap(([kind, specs]) =>
    specs.map((spec) => namespaceWith(kind, spec)),
  );
  for (const first of all) {
    await using before = new Tenants(first);
    await before.pass();
    const stored = [...before.server.objects.values()];
    const paths = stringsOf(stored).filter((path) => !isIdentity.test(path.join('.')));
    for (let round = 0; round < rounds(1); round += 1) {
      // Each string is in one group. With all at once, the first refusal would hide the rest.
      for (const group of Map.groupBy(paths, () => random.below(3 + (round % 4) * 5)).values()) {
        const objects = group.reduce<unknown>((within, path) => {
          const text = awkward[random.below(awkward.length)] ?? '';
          return replaced(
            within,
            path,
            path[1] === 'data' ? Buffer.from(text).toString('base64') : text,
          );
        }, stored);
        await using tenants = new Tenants(objects as KubernetesObject[]);
        await check(tenants, JSON.stringify(first.at(-1)));
        assert.ok(await tenants.servesNeighbour(), `SEED=${seed}`);
      }
    }
  }
});
