/**
 * Holds the parser of `etcd-ts up` and the operator against a real API server: every path of every
 * resource gets wrong values, and both must give the same verdict and read the same from the rest.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { crdOf, resources } from '../../../src/operator/api/crd.ts';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import type { Resource } from '../../../src/operator/api/resource.ts';
import { textsOf, validate } from '../../../src/operator/api/validate.ts';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { pathsOf, replaced, samples } from '../../support/operator/sample-specs.ts';
import { until } from '../../support/until.ts';

const wrongValues: readonly unknown[] = [
  undefined,
  null,
  '',
  'two words',
  '../up',
  'x'.repeat(5_000),
  0,
  -1,
  1.5,
  2 ** 40,
  true,
  false,
  [],
  ['two words'],
  [{}],
  {},
  { unknown: 'field' },
];

type Difference = readonly [why: string, path: RegExp, applies: (value: unknown) => boolean];

const isScalar = (value: unknown) => typeof value === 'number' || typeof value === 'boolean';

/** What only a file may have, because `etcd-ts up` has always read it as it was meant. */
const onlyInFiles: readonly Difference[] = [
  [
    'a name that only a folder can have, with a warning',
    /(Ref|\.secret)(\.(name|key|group))?$|\.(authoritySecret|(claim|issuer|serviceAccount)Name)$/,
    (value) => value === 'two words',
  ],
  ['an unquoted quantity', /\.(volumeSizeRequest|max|freeSpaceAbove|quotas\.0\.size)$/, isScalar],
  ['an unquoted label', /\.(labels|annotations|nodeSelector)\.\w+$/, isScalar],
  [
    'an empty text is absent',
    /\.version$|\.tls\..*(provider|[dD]uration|renewBefore|authoritySecret|[kK]ind|group)$/,
    (value) => value === '',
  ],
];

/** What the CRD cannot check, or could not begin to without refusing stored objects. */
const onlyParserRefuses: readonly Difference[] = [
  ['the content of resources', /\.resources(\.|$)/, () => true],
  ['a name that no certificate can have', /\.extraNames(\.0)?$/, () => true],
];

let server: LoneApiServer;
before(async () => {
  server = await startLoneApiServer();
});
after(() => server[Symbol.asyncDispose]());

for (const resource of resources) {
  const crd = crdOf(resource);
  const specs = samples[resource.kind] ?? [];

  test(`the parser and the API server agree on every wrong ${resource.kind}`, async (t) => {
    const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    const created = await server.send('POST', `${crds}?fieldValidation=Strict`, crd);
    assert.equal(created.code, 201, created.text);
    await until('the resource', async () => (await create(resource, specs[0])).code === 201);
    const found: (string | undefined)[] = [];
    for (const spec of specs) {
      assert.equal((await create(resource, spec)).code, 201);
      for (const path of pathsOf(spec)) {
        const tries = wrongValues.map((value) => disagreement(resource, spec, path, value));
        found.push(...(await Promise.all(tries)));
      }
    }
    t.diagnostic(`${found.length} manifests`);
    assert.deepEqual(found.filter(Boolean), []);
  });
}

test('the API server refuses a key prefix in a restore in place, and does not drop it', async () => {
  const resource = resources.find(({ kind }) => kind === 'EtcdCluster') ?? assert.fail();
  await server.send(
    'POST',
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
    crdOf(resource),
  );
  const restore = { backupRef: { name: 'b' }, keys: { prefix: '/tenant-a/' } };
  const spec = { bootstrap: { restore } };
  await until('the resource', async () => (await create(resource, spec)).code === 201);
  const { text } = await create(resource, { restore: { ...restore, replaces: 'c1' } });
  assert.match(text, /keys is only for a new cluster/);
  for (const prefix of ['', '/a/\n']) {
    const wrong = { bootstrap: { restore: { ...restore, keys: { prefix } } } };
    assert.equal((await create(resource, wrong)).code, 422);
  }
});

async function disagreement(
  resource: Resource,
  sample: object,
  path: readonly string[],
  value: unknown,
): Promise<string | undefined> {
  const spec: unknown = JSON.parse(JSON.stringify(replaced(sample, path, value)));
  const at = ['spec', ...path].join('.');
  const title = `${at} = ${JSON.stringify(value)?.slice(0, 20)}`;
  const isAmong = (known: readonly Difference[]) =>
    known.some(([, pattern, applies]) => pattern.test(at) && applies(value));
  const file = validate(resource.spec, spec, 'spec');
  const refusal = textsOf(file.findings, 'problem', 'doubt').join('; ');
  const answer = await create(resource, spec);
  assert.ok([201, 400, 422].includes(answer.code), answer.text);
  if (answer.code !== 201) {
    return refusal !== '' || isAmong(onlyInFiles) ? undefined : `${title}: only a file may have it`;
  }
  const stored = validate(
    resource.spec,
    (JSON.parse(answer.text) as { spec: object }).spec,
    'spec',
  );
  if (stored.value === undefined) return `${title}: stored, but unreadable: ${refusal}`;
  if (refusal !== '')
    return isAmong(onlyParserRefuses) ? undefined : `${title}: stored: ${refusal}`;
  // The API server drops a null entry of these maps. In a file it stays, and `up` has no pods.
  const isInMap = /\.(labels|annotations|nodeSelector|securityContext)\.\w+$/.test(at);
  const isSame = (value === null && isInMap) || isDeepStrictEqual(stored.value, file.value);
  return isSame ? undefined : `${title}: means something else once stored`;
}

function create({ kind, plural }: Resource, spec: unknown) {
  const path = `/apis/${apiVersion}/namespaces/default/${plural}?dryRun=All&fieldValidation=Strict`;
  return server.send('POST', path, { apiVersion, kind, metadata: { name: 'main' }, spec });
}
