import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseDeclared } from './parse-declared.ts';

const object = (kind: string, spec: object, name: unknown = 'a') => ({
  apiVersion: 'etcd-ts.dev/v1alpha1',
  kind,
  metadata: { name },
  spec: { clusterRef: 'main', ...spec },
});

test('users and roles get their defaults, and other kinds are skipped', () => {
  const user = parseDeclared(object('EtcdUser', { passwordSecretRef: { name: 'login' } }));
  assert.partialDeepStrictEqual(user, {
    kind: 'declared',
    declared: { userName: 'a', roles: [], passwordSecretRef: { name: 'login', key: 'password' } },
  });
  const permissions = [
    { allKeys: true, access: 'Read' },
    { key: 'a', rangeEnd: 'b', access: 'Write' },
  ];
  const role = parseDeclared(object('EtcdRole', { roleName: 'r', permissions }));
  assert.partialDeepStrictEqual(role, {
    kind: 'declared',
    declared: { roleName: 'r', permissions },
  });
  for (const other of [object('Secret', {}), { kind: 'toString' }, 'text', null, undefined]) {
    assert.equal(parseDeclared(other), undefined);
  }
});

const permission = (fields: object) => ({ permissions: [{ access: 'Read', ...fields }] });

for (const [kind, spec, problem] of [
  ['EtcdUser', { clusterRef: undefined }, 'spec.clusterRef is required'],
  ['EtcdUser', { role: ['x'] }, /^EtcdUser a: spec.role is not a field: write roles/],
  ['EtcdUser', { roles: 'x' }, 'spec.roles must be a list'],
  ['EtcdUser', { roles: [7] }, 'spec.roles[0] must be a string: put it in quotes'],
  ['EtcdUser', { userName: '' }, 'spec.userName must not be empty'],
  ['EtcdUser', { passwordSecretRef: 'x' }, 'spec.passwordSecretRef must be a map'],
  ['EtcdUser', { constructor: 'x' }, /spec.constructor is not a field/],
  ['EtcdRole', { reclaimPolicy: 'Keep' }, 'spec.reclaimPolicy must be Delete or Retain'],
  ['EtcdRole', permission({}), /: either prefix, or key/],
  ['EtcdRole', permission({ prefix: 'a', key: 'a' }), /: either prefix, or key/],
  ['EtcdRole', permission({ allKeys: false }), /: either prefix, or key/],
  ['EtcdRole', permission({ allKeys: true, prefix: 'a' }), /: either prefix, or key/],
  ['EtcdRole', permission({ allKeys: true, rangeEnd: 'a' }), /: either prefix, or key/],
  ['EtcdRole', permission({ prefix: '' }), /: a prefix is empty: .* allKeys: true$/],
  ['EtcdRole', permission({ key: '' }), 'spec.permissions[0]: a key has at least one byte'],
  ['EtcdRole', permission({ key: 'b', rangeEnd: 'b' }), /rangeEnd must come after key/],
  ['EtcdRole', permission({ key: 'b', access: 'All' }), /must be Read or Write or ReadWrite/],
] as const) {
  test(`${kind} is refused: ${JSON.stringify(spec)}`, () => {
    const parsed = parseDeclared(object(kind, spec));
    assert.equal(parsed?.kind, 'refused');
    const [first = ''] = parsed.problems;
    if (typeof problem === 'string') assert.equal(first, `${kind} a: ${problem}`);
    else assert.match(first, problem);
  });
}

test('an object without a name is refused', () => {
  const parsed = parseDeclared(object('EtcdUser', {}, 7));
  assert.deepEqual(parsed, { kind: 'refused', problems: ['EtcdUser: metadata.name is required'] });
});

test('in a file, a Secret may have any name that a folder can have', () => {
  const verdict = (name: string) =>
    parseDeclared({
      kind: 'EtcdUser',
      metadata: { name: 'app' },
      spec: { clusterRef: 'main', passwordSecretRef: { name } },
    })?.kind;
  assert.deepEqual(['App_Password', '../x', '..'].map(verdict), ['declared', 'refused', 'refused']);
});
