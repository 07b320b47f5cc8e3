/**
 * A plain cluster gets TLS, authentication, new certificates, a new CA and a new password, by the
 * manual's steps. Its application reads its Secret once, and is restarted only when the status or
 * the guide says so. Each step asserts the row of its name in the guide's table.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Application, kubectlEtcd, missingApplication, patientMembers } from '../application.ts';
import { command, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-application-credentials');
const here = ['-n', cluster.namespace];
const application = new Application(cluster, '-load-once');
const step = story();
const skip = missingApplication;
const inSecret = (key: string) => cluster.secret('main-app-connection', key);
let firstExpiryMs = 0;

function row(operation: string, run: () => Promise<unknown>): void {
  step(operation, async (t) => t.diagnostic(await application.through(operation, run)), skip);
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
  const { name } = application.journal;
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
    await makeNamespace(cluster.namespace);
    await application.install();
    await declareUser('app', 'correct horse');
    await cluster.apply({ size: 3, ...patientMembers });
    await cluster.settled(3);
    await application.rollOut('app');
  },
  skip,
);

row('Enabling TLS, with `allowPlaintext`', async () => {
  const auto = { duration: '10m', renewBefore: '6m' };
  await cluster.patch({ tls: { client: { allowPlaintext: true, clientCertAuth: true, auto } } });
  await tlsReadySays('PlaintextAllowed');
  await isNamedFor(/Plaintext/);
  await application.rollOut('app');
  firstExpiryMs = new X509Certificate(await inSecret('tls.crt')).validToDate.getTime();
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

row('Enabling authentication', async () => {
  await cluster.patch({ auth: { enabled: true } });
  await kubectl('wait', ...here, 'etcdcluster/main', '--for=condition=AuthReady', '--timeout=5m');
  await cluster.askOne((client) => assert.rejects(client.get('/app/x'), /permission denied/));
});

row('Certificate renewal, if it loads them once', async () => {
  // The next certificates last long, so that no renewal falls into the following steps.
  await cluster.patch({ tls: { client: { auto: { duration: '3h', renewBefore: null } } } });
  await isNamedFor(/^Certificate/);
  await application.rollOut('app');
});

row('Rotating the client CA', async () => {
  const old = await inSecret('ca.crt');
  await kubectl('delete', 'secret', ...here, 'main-client-ca');
  await cluster.patch({ tls: { client: { awaitClients: true } } });
  await tlsReadySays('RestartClients');
  await isNamedFor(/OldAuthority/);
  await application.rollOut('app');
  await tlsReadySays('Secured');
  await until('the old CA is gone', async () => !(await inSecret('ca.crt')).includes(old.trim()));
});

// Only a new connection shows that the application has all that it needs.
row('Rolling restart', async () => {
  await sleep(Math.max(0, firstExpiryMs - Date.now()));
  await kubectlEtcd(cluster, 'restart');
  await cluster.settled(3);
});

row('New password, through a second user', async () => {
  await declareUser('app-2', 'battery staple');
  await application.rollOut('app-2');
  await kubectl('delete', 'etcduser', ...here, 'app');
  await cluster.askOne((client) =>
    assert.rejects(client.login('app', 'correct horse'), /authentication failed/),
  );
});
