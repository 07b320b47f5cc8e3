/** Each command of `kubectl etcd`, run by a namespace's admin, with TLS and users on. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { promisify } from 'node:util';
import { startConnectProxy } from '../../support/network/connect-proxy.ts';
import {
  applyManifest,
  command,
  image,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  operatorNamespace,
  until,
  whileOperatorIsDown,
} from '../kubernetes.ts';
import { killPods, loseVolumes } from '../lose-data.ts';
import { declareWriter, password, security } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-kubectl');
const { namespace } = cluster;
const step = story();
const folder = mkdtempDisposableSync(join(tmpdir(), 'kubectl-etcd-'));
after(() => folder.remove());
const KUBECONFIG = join(folder.path, 'kubeconfig');
const PATH = `${join(import.meta.dirname, '../../../bin')}:${process.env['PATH']}`;
const zoneLabel = 'topology.kubernetes.io/zone';

/** Runs kubectl as the admin, prints what a person would see, and resolves to standard output. */
async function admin(line: string, input = '', env: object = { KUBECONFIG }): Promise<string> {
  const options = {
    cwd: folder.path,
    env: { ...process.env, PATH, ...env },
    timeout: 360_000,
    maxBuffer: 8 << 20,
  };
  const running = promisify(execFile)('kubectl', line.split(' '), options);
  running.child.stdin?.end(input);
  const { stdout, stderr } = await running;
  console.log(`$ kubectl ${line}\n${stderr}${stdout.slice(0, 2_000)}`);
  return stdout;
}

const valueOf = async (key: string) =>
  (await admin(`etcd ctl get ${key} --print-value-only`)).trim();

/** Writes a kubeconfig with a context for each of two roles in the namespace. */
async function makeAccounts(): Promise<void> {
  const { clusters } = JSON.parse(
    await kubectl('config', 'view', '--minify', '--flatten', '-o=json'),
  );
  const users = [];
  for (const name of ['admin', 'view']) {
    await kubectl('create', 'serviceaccount', '-n', namespace, name);
    await kubectl(
      'create',
      'rolebinding',
      '-n',
      namespace,
      name,
      `--clusterrole=${name}`,
      `--serviceaccount=${namespace}:${name}`,
    );
    users.push({
      name,
      user: { token: (await kubectl('create', 'token', '-n', namespace, name)).trim() },
    });
  }
  const contexts = users.map(({ name }) => ({
    name,
    context: { cluster: clusters[0].name, user: name, namespace },
  }));
  writeFileSync(
    KUBECONFIG,
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'admin',
      clusters,
      users,
      contexts,
    }),
  );
}

/** Runs a pod that knows nothing but the user's Secret, and writes the key `e2e/NAME`. */
async function application(name: string, user: string): Promise<void> {
  const script =
    'cd /etc/etcd; if [ -e password ]; then ' +
    'export ETCDCTL_USER="$(cat username)" ETCDCTL_PASSWORD="$(cat password)"; fi; ' +
    `etcdctl --endpoints "$(cat endpoints)" --cacert ca.crt --cert tls.crt --key tls.key ` +
    `--dial-timeout 1m --command-timeout 1m put e2e/${name} yes`;
  const securityContext = {
    runAsNonRoot: true,
    runAsUser: 65_532,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
    seccompProfile: { type: 'RuntimeDefault' },
  };
  const volumeMounts = [{ name: 'etcd', mountPath: '/etc/etcd' }];
  const spec = {
    restartPolicy: 'Never',
    containers: [{ name, image, command: ['sh', '-c', script], securityContext, volumeMounts }],
    volumes: [{ name: 'etcd', secret: { secretName: `main-${user}-connection` } }],
  };
  await applyManifest({ apiVersion: 'v1', kind: 'Pod', metadata: { namespace, name }, spec });
  await kubectl(
    'wait',
    '-n',
    namespace,
    `pod/${name}`,
    '--for=jsonpath={.status.containerStatuses[0].state.terminated.reason}',
    '--timeout=3m',
  );
  assert.equal(await kubectl('logs', '-n', namespace, name), 'OK\n');
}

step('a cluster forms in a namespace whose admin may not read nodes', async () => {
  await installOperator();
  await makeNamespace(namespace);
  const podTemplate = {
    metadata: { annotations: { 'example.com/token': 'PLANTED-note' } },
    spec: { env: [{ name: 'API_TOKEN', value: 'PLANTED-variable' }] },
  };
  // At this level the members log every request.
  await cluster.apply({ size: 3, ...security, podTemplate, etcdOptions: ['--log-level=debug'] });
  await declareWriter(cluster);
  await cluster.declare('EtcdUser', 'guest');
  await cluster.declare('EtcdUser', 'signer', { roles: ['writer'] });
  await makeClaim(namespace, 'backups');
  await makeAccounts();
  await assert.rejects(admin('get nodes'), /forbidden/);
  await cluster.settled(3);
});

step('diff says what a manifest would do, and stores nothing', async () => {
  const manifest = JSON.parse(await admin('apply view-last-applied etcdcluster main -o json'));
  const diff = (spec: object): Promise<string> =>
    admin(
      'etcd diff -f -',
      JSON.stringify({ ...manifest, spec: { ...manifest.spec, ...spec } }),
    ).then(
      (stdout) => `0 ${stdout}`,
      ({ code, stdout, stderr }) => `${code} ${stdout}${stderr}`,
    );
  const stored = () =>
    admin('get etcdcluster,sts,pod,pvc -o jsonpath={..metadata.uid}{..generation}{..requests}');
  const before = await stored();
  assert.equal(await diff({}), '0 ');
  assert.match(
    await diff({ size: 1 }),
    /^1 .*main-2 leaves.*Writes +continue.*deleted: data-main-2-0/s,
  );
  assert.match(await diff({ size: 5 }), /^1 .*main-3 joins\s+main-4 joins/s);
  assert.match(await diff({ size: 10 }), /^2 .*spec.size/s);
  const larger = await diff({ storageSpec: { volumeSizeRequest: '20Gi' } });
  assert.match(larger, /^1 .*(PVCs expanded|cannot grow to 20Gi)/s);
  const podTemplate = { spec: { serviceAccountName: 'mistyped' } };
  assert.match(await diff({ podTemplate }), /Refused +RolledBack: .*"mistyped" not found/);

  const [pod = assert.fail()] = await cluster.pods();
  const client = await cluster.client(pod);
  await client.status();
  const plain = await diff({ tls: undefined }).finally(() => client.close());
  assert.equal(plain.match(/main-\d restarts/g)?.length, 6, plain);
  assert.match(plain, /Cut off +clients use TLS, which the spec turns off: "guest" at /);
  assert.equal(await stored(), before);
});

step('ctl finds endpoints and credentials, and files are local', async () => {
  await admin('etcd ctl put kept PLANTED-value', '', { KUBECONFIG, ETCDCTL_USER: 'of:another' });
  const large = '0123456789'.repeat(100_000);
  await admin(`etcd -n ${namespace} ctl main -- put large`, large);
  assert.ok((await valueOf('large')) === large);
  assert.equal(
    (await admin('etcd ctl endpoint status --cluster')).match(/^https:\/\/main-/gm)?.length,
    3,
  );
  await admin('etcd ctl snapshot save main.db');
  assert.ok(statSync(join(folder.path, 'main.db')).size > large.length);
  await assert.rejects(
    admin('etcd ctl --user writer get kept', `${password}\n`),
    /permission denied/,
  );
});

step(
  "an application connects with nothing but its user's Secret, also after a new password",
  async () => {
    await Promise.all([application('first', 'writer'), application('signed', 'signer')]);
    await admin('patch secret writer-login -p {"stringData":{"password":"PLANTED-password"}}');
    await until(
      'the new password',
      async () =>
        (await cluster.secret('main-writer-connection', 'password')) === 'PLANTED-password',
    );
    await application('second', 'writer');
    assert.equal(
      await admin('get etcduser writer -o=jsonpath={.status.connectionSecret}'),
      'main-writer-connection',
    );
  },
);

step('ctl also works behind a proxy, and either way Ctrl-C releases a lock', async () => {
  const config = JSON.parse(readFileSync(KUBECONFIG, 'utf8'));
  const server = new URL(config.clusters[0].cluster.server);
  using proxy = await startConnectProxy(server);
  Object.assign(config.clusters[0].cluster, {
    server: 'https://api.invalid',
    'tls-server-name': server.hostname,
    'proxy-url': proxy.url,
  });
  const proxied = `${KUBECONFIG}-proxied`;
  writeFileSync(proxied, JSON.stringify(config));
  for (const file of [KUBECONFIG, proxied]) {
    const env = { ...process.env, PATH, KUBECONFIG: file };
    const args = ['etcd', 'ctl', 'lock', '--ttl=3600', 'held'];
    using holder = spawn('kubectl', args, { env, detached: true, timeout: 360_000 });
    holder.stderr.pipe(process.stderr);
    const ended = once(holder, 'exit');
    assert.match(String(await Promise.race([once(holder.stdout, 'data'), ended])), /^held\//);
    // A terminal signals the whole process group.
    process.kill(-Number(holder.pid), 'SIGINT');
    assert.deepEqual(await ended, [0, null]);
    assert.equal(await admin('etcd ctl get --prefix held', '', env), '');
  }
});

step('top merges all members, and names the largest key', async () => {
  const { traffic, space } = JSON.parse(await admin('etcd top --duration 0s -w json'));
  assert.equal(traffic.members.length, 3);
  assert.match(JSON.stringify(space), /"large"/);
});

step('backup waits for a verified backup', async () => {
  assert.match(
    await admin('etcd backup --to pvc://backups --name good'),
    /, verified\) at pvc:\/\/backups/,
  );
});

step('status shows the moved leader with its zone, and works for a viewer', async () => {
  const { name, node } = (await cluster.settled(3)).members.find(({ isLeader }) => !isLeader)!;
  const { labels } = JSON.parse(await kubectl('get', 'node', node, '-o=json')).metadata;
  const zone = labels[zoneLabel] ?? 'west';
  await kubectl('label', 'node', node, '--overwrite', `${zoneLabel}=${zone}`);
  await admin(`etcd move-leader ${name}`);
  await cluster.statusWith('zones', ({ members }) => members.some((one) => one.zone === zone));
  const screen = await admin('etcd status');
  if (!labels[zoneLabel]) await kubectl('label', 'node', node, `${zoneLabel}-`);
  assert.match(screen, new RegExp(`${name} +leader +Ready +${node} +${zone} .*% of `));
  assert.match(screen, /main-server-tls +valid until.*Newest +good/s);
  assert.match(await admin('etcd status --context view'), /main-0\*.*Not read.*forbidden/s);
});

step('report has logs and metrics, and no secret or value', async () => {
  assert.doesNotMatch(await admin('etcd report -f admin.tar.gz'), /Left out/);
  // The operator's namespace needs the rights of the test itself.
  await admin(
    `etcd report -n ${namespace} -f all.tar.gz --operator-namespace ${operatorNamespace}`,
    '',
    {},
  );
  const unpack = (file: string, ...more: string[]) =>
    command('tar', '-xzOf', join(folder.path, file), ...more);
  assert.match(await unpack('all.tar.gz', '--wildcards', '*/operator.log'), /e2e-kubectl\/main/);
  const secrets = [
    'PLANTED',
    'PRIVATE KEY',
    password,
    await cluster.secret('main-root', 'password'),
  ];
  for (const text of [await unpack('admin.tar.gz'), await unpack('all.tar.gz')]) {
    assert.deepEqual(
      text.split('\n').filter((line) => secrets.some((one) => line.includes(one))),
      [],
    );
    for (const part of ['value_size:13', 'etcd_server_has_leader 1', 'API_TOKEN', 'kind: Event'])
      assert.ok(text.includes(part), part);
  }
});

step('restart ends when every pod is new', async () => {
  const before = await cluster.podUids();
  await admin('etcd restart');
  assert.equal([...(await cluster.podUids())].filter((uid) => !before.has(uid)).length, 3);
});

step('replace asks, and then exchanges the leader', async () => {
  const { name, id } = (await cluster.settled(3)).members.find(({ isLeader }) => isLeader)!;
  await assert.rejects(admin(`etcd replace ${name}`, `${name}\n`), /confirm with --yes/);
  assert.match(await admin(`etcd replace main ${name} --yes`), /main-3 has replaced/);
  assert.ok(!(await admin('etcd ctl member list')).includes(id));
});

step('hibernate and wake keep the data', async () => {
  await admin('etcd hibernate');
  assert.deepEqual(await cluster.pods(), []);
  assert.match(await admin('etcd status'), /kubectl etcd wake main/);
  await admin('etcd wake');
  assert.match(await admin('etcd ctl put kept later --prev-kv'), /PLANTED-value/);
});

step(
  'recover goes on from the last member, although it and the operator have restarted',
  async () => {
    const { members } = await cluster.settled(3);
    const names = (leads: boolean) =>
      members.flatMap((one) => (one.isLeader === leads ? one.name : []));
    await whileOperatorIsDown(async () => {
      await loseVolumes(namespace, names(false));
      await killPods(namespace, names(true));
    });
    await cluster.says(/WaitingForConfirmation/);
    assert.match(await admin('etcd status'), /kubectl etcd recover main/);
    assert.match(await admin('etcd recover --yes'), /has recovered from/);
    assert.equal(await valueOf('kept'), 'later');
    await admin('etcd recover --acknowledge');
    assert.equal((await cluster.condition('DataLossPossible'))?.status, 'False');
  },
);

step('restore goes back to the backup', async () => {
  assert.match(await admin('etcd restore --backup good --yes'), /is restored to revision/);
  assert.equal(await valueOf('kept'), 'PLANTED-value');
});
