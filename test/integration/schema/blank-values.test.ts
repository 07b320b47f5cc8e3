/**
 * A template with an unset variable writes a null, which kubectl or the API server drops. Where the
 * value restricts who gets which keys, every way of applying the manifest must then fail.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import { file, startApplying, ways } from '../../support/operator/ways-to-apply.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';

const { cwd, run, stop } = await startApplying();
after(stop);

const { clientSide, serverSide, helm, helmPatching } = ways;
const updates = [clientSide, serverSide, helm, helmPatching].map(({ apply }) => apply);
const creations = [...updates, `kubectl create -f ${file}`];

let objects = 0;
/** Returns a function that applies a spec, always to the same new object. */
function applier(command: string, kind: string) {
  const name = `db-${objects++}`;
  return (spec: string): void => {
    const head = `apiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: { name: ${name} }`;
    writeFileSync(join(cwd, file), `${head}\nspec: { ${spec} }\n`);
    run(command.replace('NAME', name));
  };
}

const restore = (more: string) => `bootstrap: { restore: { backupRef: { name: b }, ${more} } }`;
const ofPrefix = (prefix: string) => restore(`keys: { prefix: ${prefix} }`);
const role = (prefix: string) =>
  `clusterRef: db, permissions: [{ access: Read, prefix: ${prefix} }]`;
const backup = 'clusterRef: db, destination: { pvc: { claimName: c } }';

const fields: readonly (readonly [kind: string, path: RegExp, spec: typeof ofPrefix, string])[] = [
  ['EtcdCluster', /keys\.prefix/, ofPrefix, '/a/'],
  ['EtcdCluster', /auth\.enabled/, (value) => `auth: { enabled: ${value} }`, 'true'],
  ['EtcdRole', /permissions\[0\]/, role, '/a/'],
  [
    'EtcdBackup',
    /encryption/,
    (value) => `${backup}, encryption: { recipients: ${value} }`,
    `[age1${'q'.repeat(58)}]`,
  ],
];

for (const command of creations) {
  test(`${command} creates no object with a blank restriction`, () => {
    for (const [kind, path, spec, value] of fields) {
      assert.throws(() => applier(command, kind)(spec('')), path);
      applier(command, kind)(spec(value));
    }
  });
}

for (const command of updates) {
  test(`${command} gives no existing cluster a blank key prefix`, () => {
    for (const earlier of [ofPrefix('/a/'), restore('')]) {
      const apply = applier(command, 'EtcdCluster');
      apply(earlier);
      assert.throws(() => apply(ofPrefix('')), /keys\.prefix/);
    }
  });
}

for (const command of updates) {
  test(`${command} gives no role an empty prefix in quotes`, () => {
    const apply = applier(command, 'EtcdRole');
    assert.throws(() => applier(command, 'EtcdRole')(role('""')), /allKeys: true/);
    apply(role('/a/'));
    assert.throws(() => apply(role('""')), /allKeys: true/);
    apply('clusterRef: db, permissions: [{ access: Read, allKeys: true }]');
  });
}

test('a stored role with an empty prefix can be applied again, reported on and deleted', async () => {
  const crd = `'${repositoryRoot}'/crds/etcd-ts.dev_etcdroles.yaml`;
  const apply = applier(clientSide.apply, 'EtcdRole');
  run(`sed 's/oldSelf.hasValue() && /true || &/' ${crd} | kubectl replace -f -`);
  await until('the rule is gone', () => apply(role('""')) ?? true);
  run(`kubectl replace -f ${crd}`);
  await until('the rule is back', () => {
    assert.throws(() => applier(clientSide.apply, 'EtcdRole')(role('""')), /allKeys: true/);
    return true;
  });
  const patch = (json: string, flags = '') =>
    run(`kubectl patch -f ${file} --type=merge -p '${json}' ${flags}`);
  apply(role('""'));
  apply(`${role('""')}, reclaimPolicy: Retain`);
  assert.throws(() => apply(role('""').replace('Read', 'Write')), /allKeys: true/);
  patch('{"metadata":{"finalizers":["etcd-ts.dev/access"]}}');
  patch('{"status":{"observedGeneration":2}}', '--subresource=status');
  run(`kubectl delete -f ${file} --wait=false`);
  patch('{"metadata":{"finalizers":null}}');
  assert.throws(() => run(`kubectl get -f ${file}`), /NotFound/);
});
