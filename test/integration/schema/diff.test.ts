/** Compares the exit code of `kubectl etcd diff` with what kubectl and Helm then do to the spec. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import { file, startApplying, ways } from '../../support/operator/ways-to-apply.ts';

const { server, cwd, env, run, stop } = await startApplying();
after(stop);

type Way = (typeof ways)[keyof typeof ways];

let objects = 0;
/** Creates an object. `change` previews a manifest, applies it, and returns diff's output. */
function create(first: Way, spec: object, kind = 'EtcdCluster') {
  const name = `db-${objects++}`;
  const path = `/apis/${apiVersion}/namespaces/default/${kind.toLowerCase()}s/${name}`;
  const stored = async () => JSON.stringify(JSON.parse((await server.send('GET', path)).text).spec);
  const write = (spec: object) =>
    writeFileSync(join(cwd, file), JSON.stringify({ apiVersion, kind, metadata: { name }, spec }));
  write(spec);
  run(first.apply.replace('NAME', name));
  const change = async (way: Way, next: object, changes: boolean): Promise<string> => {
    write(next);
    const line = `kubectl etcd diff ${way.flags} -f - <${file}`;
    const { status, stdout, stderr } = spawnSync('bash', ['-c', line], {
      cwd,
      env,
      encoding: 'utf8',
    });
    const was = await stored();
    run(way.apply.replace('NAME', name));
    assert.equal((await stored()) !== was, changes, 'the real apply');
    assert.equal(status, changes ? 1 : 0, `${stdout}${stderr}`);
    return stdout;
  };
  return { name, change };
}

const small = { storageSpec: { volumeSizeRequest: '1Gi' } };
const full = { ...small, size: 5, tls: { client: {} }, auth: { enabled: true } };
const pairs = [
  ...Object.keys(ways).map((way) => [way, way]),
  ['clientSide', 'serverSide'],
] as (keyof typeof ways)[][];

for (const [first = 'helm', next = 'helm'] of pairs) {
  test(`${first}, then ${next}: removed fields are a change`, async () => {
    const { change } = create(ways[first], full);
    assert.match(await change(ways[next], small, true), /spec\.auth, spec\.size, spec\.tls/);
    await change(ways[next], small, false);
  });

  test(`${first}, then ${next}: defaults and the fields of patches are no change`, async () => {
    const spec = { ...small, tls: { client: {} } };
    const { name, change } = create(ways[first], { ...spec, fastFailover: { enabled: true } });
    const patch = (flags: string, spec: object) =>
      run(
        `kubectl patch etcdcluster ${name} ${flags} --type=merge -p '${JSON.stringify({ spec })}'`,
      );
    run(`kubectl scale etcdcluster ${name} --replicas=5`);
    patch('--field-manager=kubectl-edit', { tls: { client: { clientCertAuth: true } } });
    patch('', { auth: { enabled: true } });
    run(`kubectl etcd hibernate ${name} --wait=false`);
    await change(ways[next], spec, false);
  });
}

test('a new cluster that waits for the Secret of root is not called open', () => {
  const spec = { auth: { enabled: true, rootCredentialsSecretRef: { name: 'absent' } } };
  const manifest = { apiVersion, kind: 'EtcdCluster', metadata: { name: 'unborn' }, spec };
  writeFileSync(join(cwd, file), JSON.stringify(manifest));
  const said = run(`kubectl etcd diff -f ${file} 2>&1 || true`).toString();
  assert.match(said, /Secret absent does not exist/);
  assert.doesNotMatch(said, /full access/);
});

test('an item that leaves a list is a change', async () => {
  const withVariables = (...names: readonly string[]) => ({
    podTemplate: { spec: { env: names.map((name) => ({ name, value: '1' })) } },
  });
  const cluster = create(ways.clientSide, withVariables('A', 'B'));
  assert.match(
    await cluster.change(ways.serverSide, withVariables('A'), true),
    /env: set by kubectl-client/,
  );
  const unchanged = create(ways.helm, withVariables('A', 'B'));
  await unchanged.change(ways.helm, withVariables('A', 'B'), false);
  const user = create(ways.clientSide, { clusterRef: 'db', roles: ['a', 'b'] }, 'EtcdUser');
  await user.change(ways.serverSide, { clusterRef: 'db', roles: ['a'] }, true);
});

test("another applier's fields are no change once the field manager is named", async () => {
  const { name, change } = create(ways.serverSide, small);
  const other = { apiVersion, kind: 'EtcdCluster', metadata: { name }, spec: { size: 5 } };
  run(`kubectl apply --server-side --field-manager=other -f - <<<'${JSON.stringify(other)}'`);
  await change(
    { ...ways.serverSide, flags: '--server-side --field-manager=kubectl' },
    small,
    false,
  );
});
