/**
 * A plain cluster gets TLS and users, goes through its operations and failures, and gets new CAs,
 * all by the manual's steps. Two applications are set up as their guide says, and are restarted
 * only when it says so. Each step asserts the row of its name in the guide's table.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Application, kubectlEtcd, missingApplication, patientMembers } from '../application.ts';
import {
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
} from '../kubernetes.ts';
import { loseVolumes } from '../lose-data.ts';
import { missingNodeShell, signalContainer } from '../nodes.ts';
import { greeting } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-applications');
const { namespace } = cluster;
const here = ['-n', namespace];
/** It has a password, and reads its Secret once. */
const loadsOnce = new Application(cluster, '-load-once');
loadsOnce.hasPassword = true;
/** It logs in with its certificate, and rereads that for each connection. */
const rereads = new Application(cluster);
rereads.podPrefix = 'worker';
const both = [loadsOnce, rereads];
const step = story();
const skip = missingApplication || missingNodeShell;
/** When the shortest certificates that the applications began with have expired. */
let expiryMs = 0;

function row(operation: string, judged: readonly Application[], run: () => Promise<unknown>): void {
  step(
    operation,
    async (t) => {
      let running: Promise<unknown> | undefined;
      const once = () => (running ??= run().then(() => cluster.settled(3)));
      const lines = await Promise.all(judged.map((one) => one.through(operation, once)));
      t.diagnostic(lines.join('; '));
    },
    skip,
  );
}

async function noteExpiryOf(user: string): Promise<void> {
  const first = new X509Certificate(await cluster.secret(`main-${user}-connection`, 'tls.crt'));
  expiryMs = Math.max(expiryMs, first.validToDate.getTime());
}

/** The member that the application which rereads is connected to. */
async function itsMember() {
  const { members } = await cluster.settled(3);
  const member = members.find(({ id }) => id === rereads.journal.member);
  const pod = (await cluster.pods()).find(({ metadata }) => metadata?.name === `${member?.name}-0`);
  assert.ok(member !== undefined && pod !== undefined);
  return { ...member, pod };
}

async function deleteItsPod(): Promise<void> {
  await kubectl('delete', 'pod', ...here, `${(await itsMember()).name}-0`);
}

async function restartsNoMember(body: () => Promise<void>): Promise<void> {
  const containers = async () =>
    (await cluster.pods()).map(({ status }) => status?.containerStatuses?.[0]?.containerID);
  const before = await containers();
  await body();
  assert.deepEqual(await containers(), before);
}

/** The certificates that a member presents on its client and peer ports. */
async function shownCertificates(): Promise<readonly string[]> {
  const [pod] = await cluster.pods();
  const shown = async (port: number) =>
    /BEGIN CERTIFICATE-----[^-]+/.exec(await greeting(pod, port))?.[0] ?? assert.fail(`${port}`);
  return await Promise.all([2379, 2380].map(shown));
}

async function declareUser(name: string, password: string): Promise<void> {
  const login = `${name}-login`;
  await kubectl(
    'create',
    'secret',
    'generic',
    ...here,
    login,
    `--from-literal=password=${password}`,
  );
  await cluster.declare('EtcdUser', name, { roles: ['app'], passwordSecretRef: { name: login } });
}

function tlsReadySays(reason: string) {
  return cluster.statusWith(
    `TLSReady with the reason ${reason}`,
    ({ conditions }) => conditions.some((one) => one.type === 'TLSReady' && one.reason === reason),
    longPatienceMs,
  );
}

/** Waits until the status lists the application's pod among the clients at risk. */
async function isNamedFor(reason: RegExp): Promise<void> {
  const { name } = loadsOnce.journal;
  const address = await kubectl('get', 'pod', ...here, name, '-o=jsonpath={.status.podIP}');
  await cluster.statusWith(
    `${address} at risk for ${reason}`,
    ({ clientsAtRisk = [] }) =>
      clientsAtRisk.some((one) => one.address === address && reason.test(one.reason)),
    longPatienceMs,
  );
}

step(
  'an application with a password uses a plain, open cluster',
  async () => {
    await installOperator();
    await makeNamespace(namespace);
    await loadsOnce.install();
    await declareUser('app', 'correct horse');
    await cluster.declare('EtcdUser', 'worker', { roles: ['app'] });
    await cluster.apply({
      size: 3,
      tls: { peer: { auto: { duration: '10m' } } },
      ...patientMembers,
    });
    await cluster.settled(3);
    await loadsOnce.rollOut('app');
  },
  skip,
);

row('Enabling TLS, with `allowPlaintext`', [loadsOnce], async () => {
  const auto = { duration: '10m' };
  await cluster.patch({ tls: { client: { allowPlaintext: true, clientCertAuth: true, auto } } });
  await tlsReadySays('PlaintextAllowed');
  await isNamedFor(/Plaintext/);
  await loadsOnce.rollOut('app');
  await noteExpiryOf('app');
  await cluster.statusWith('no client on plaintext', ({ clientsAtRisk = [] }) =>
    clientsAtRisk.every(({ reason }) => reason !== 'Plaintext'),
  );
  await cluster.patch({ tls: { client: { allowPlaintext: null } } });
  await tlsReadySays('Secured');
  await cluster.settled(3);
  const service = await kubectl('get', 'svc', ...here, 'main', '-o=jsonpath={.spec.clusterIP}');
  const plain = command('curl', '-sS', '--max-time', '10', `http://${service}:2379/health`);
  await assert.rejects(plain, /Empty reply|reset by peer/);
});

row('Enabling authentication', [loadsOnce], async () => {
  await cluster.patch({ auth: { enabled: true } });
  await kubectl('wait', ...here, 'etcdcluster/main', '--for=condition=AuthReady', '--timeout=5m');
  await cluster.askOne((client) => assert.rejects(client.get('/app/x'), /permission denied/));
  await rereads.rollOut('worker');
  await noteExpiryOf('worker');
});

row('Certificate renewal, if it loads them once', [loadsOnce], () =>
  restartsNoMember(async () => {
    const before = await shownCertificates();
    // No renewal falls into the following steps, and a rotation's steps are as short as can be.
    const auto = { duration: '50m' };
    await cluster.patch({ tls: { client: { auto }, peer: { auto } } });
    await isNamedFor(/^Certificate/);
    await loadsOnce.rollOut('app');
    await until('other certificates on both ports', async () =>
      (await shownCertificates()).every((one) => !before.includes(one)),
    );
  }),
);

row('Deleting a pod', both, deleteItsPod);

row('Scaling', both, async () => {
  await cluster.patch({ size: 4 });
  await cluster.settled(4);
  await cluster.patch({ size: 3 });
});

row('Defragmentation', both, () => kubectlEtcd(cluster, 'ctl', 'defrag', '--command-timeout=2m'));

row('A member stops answering', both, async () => {
  const { id, pod } = await itsMember();
  await signalContainer(pod, 'STOP');
  await until('the applications use other members', () =>
    both.every(({ journal }) => journal.member !== id),
  );
  for (const { journal } of both) await journal.works();
  await signalContainer(pod, 'CONT');
});

row('Hibernation', both, async () => {
  await kubectlEtcd(cluster, 'hibernate');
  await kubectlEtcd(cluster, 'wake');
});

row('Quorum recovery', both, async () => {
  const [survivor, ...lost] = (await cluster.settled(3)).members.map(({ name }) => name);
  // The survivor misses writes that the applications have seen.
  await cluster.patch({ fencedMembers: [survivor] });
  await until('the survivor has stopped', async () => (await cluster.pods()).length === 2);
  for (const { journal } of both) await journal.works();
  await loseVolumes(namespace, lost);
  await cluster.patch({ fencedMembers: null });
  await cluster.confirmRecovery();
  await cluster.statusWith('recovered', ({ recovery }) => recovery?.dataLoss !== undefined);
});

row('Restore', both, async () => {
  const { clusterID: replaces } = await cluster.settled(3);
  await makeClaim(namespace, 'backups');
  await cluster.declare('EtcdBackup', 'good', { destination: { pvc: { claimName: 'backups' } } });
  await cluster.patch({ restore: { backupRef: { name: 'good' }, replaces } });
  await cluster.statusWith('another id', ({ clusterID }) => clusterID !== replaces);
});

// No manifest may ask for a certificate of less than ten minutes, so the steps above fill them.
row('Certificate renewal, if it rereads the files', both, async () => {
  await sleep(Math.max(0, expiryMs - Date.now()));
  await deleteItsPod();
});

row('Rotating the client CA', both, () =>
  restartsNoMember(async () => {
    const secrets = ['main-app-connection', 'main-server-tls', 'main-peer-tls'];
    const bundles = () => Promise.all(secrets.map((name) => cluster.secret(name, 'ca.crt')));
    const old = await bundles();
    await cluster.patch({ tls: { client: { awaitClients: true } } });
    await kubectl('delete', 'secret', ...here, 'main-client-ca', 'main-peer-ca');
    await tlsReadySays('RestartClients');
    await isNamedFor(/OldAuthority/);
    await Promise.all([loadsOnce.rollOut('app'), rereads.rollOut('worker')]);
    await tlsReadySays('Secured');
    await until('each Secret trusts only a new CA', async () =>
      (await bundles()).every((one) => !old.includes(one) && one.split('BEGIN').length === 2),
    );
  }),
);

// The new member has never had the old CAs.
row('Replacing a member', both, async () => {
  const { name, id } = await itsMember();
  await kubectlEtcd(cluster, 'replace', name, '--yes');
  await cluster.without(id);
});

// Only a new connection shows that an application has all that it needs.
row('Rolling restart', both, () => kubectlEtcd(cluster, 'restart'));

row('New password, through a second user', [loadsOnce], async () => {
  await declareUser('app-2', 'battery staple');
  await loadsOnce.rollOut('app-2');
  await kubectl('delete', 'etcduser', ...here, 'app');
  await cluster.askOne((client) =>
    assert.rejects(client.login('app', 'correct horse'), /authentication failed/),
  );
});
