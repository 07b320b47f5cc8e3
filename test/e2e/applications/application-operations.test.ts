/**
 * An application that is set up as its guide says runs through the operations and failures of a
 * cluster, and is never restarted. Each step asserts the row of its name in the guide's table.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Application, kubectlEtcd, missingApplication, patientMembers } from '../application.ts';
import { installOperator, kubectl, makeClaim, makeNamespace, until } from '../kubernetes.ts';
import { loseVolumes } from '../lose-data.ts';
import { missingNodeShell, signalContainer } from '../nodes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-application-operations');
const { namespace } = cluster;
const application = new Application(cluster);
const step = story();
const skip = missingApplication || missingNodeShell;
let firstExpiryMs = 0;

function row(operation: string, run: () => Promise<unknown>): void {
  const runAndSettle = () => run().then(() => cluster.settled(3));
  step(
    operation,
    async (t) => t.diagnostic(await application.through(operation, runAndSettle)),
    skip,
  );
}

/** The member that the application is connected to. */
async function itsMember() {
  const { members } = await cluster.settled(3);
  const member = members.find(({ id }) => id === application.journal.member);
  const pod = (await cluster.pods()).find(({ metadata }) => metadata?.name === `${member?.name}-0`);
  assert.ok(member !== undefined && pod !== undefined);
  return { ...member, pod };
}

async function deleteItsPod(): Promise<void> {
  await kubectl('delete', 'pod', '-n', namespace, `${(await itsMember()).name}-0`);
}

step(
  'an application logs in with a certificate that lasts ten minutes',
  async () => {
    await installOperator();
    await makeNamespace(namespace);
    await application.install();
    await cluster.declare('EtcdUser', 'app', { roles: ['app'] });
    const tls = { peer: {}, client: { clientCertAuth: true, auto: { duration: '10m' } } };
    await cluster.apply({ size: 3, tls, auth: { enabled: true }, ...patientMembers });
    await cluster.settled(3);
    await application.rollOut('app');
    const first = new X509Certificate(await cluster.secret('main-app-connection', 'tls.crt'));
    firstExpiryMs = first.validToDate.getTime();
  },
  skip,
);

row('Rolling restart', () => kubectlEtcd(cluster, 'restart'));

row('Deleting a pod', deleteItsPod);

row('Scaling', async () => {
  await cluster.patch({ size: 4 });
  await cluster.settled(4);
  await cluster.patch({ size: 3 });
});

row('Replacing a member', async () => {
  const { name, id } = await itsMember();
  await kubectlEtcd(cluster, 'replace', name, '--yes');
  await cluster.without(id);
});

row('Defragmentation', () => kubectlEtcd(cluster, 'ctl', 'defrag', '--command-timeout=2m'));

row('A member stops answering', async () => {
  const { id, pod } = await itsMember();
  await signalContainer(pod, 'STOP');
  await until('the application uses another member', () => application.journal.member !== id);
  await application.journal.works();
  await signalContainer(pod, 'CONT');
});

row('Hibernation', async () => {
  await kubectlEtcd(cluster, 'hibernate');
  await kubectlEtcd(cluster, 'wake');
});

row('Quorum recovery', async () => {
  const [survivor, ...lost] = (await cluster.settled(3)).members.map(({ name }) => name);
  // The survivor misses writes that the application has seen.
  await cluster.patch({ fencedMembers: [survivor] });
  await until('the survivor has stopped', async () => (await cluster.pods()).length === 2);
  await application.journal.works();
  await loseVolumes(namespace, lost);
  await cluster.patch({ fencedMembers: null });
  await cluster.confirmRecovery();
  await cluster.statusWith('recovered', ({ recovery }) => recovery?.dataLoss !== undefined);
});

row('Restore', async () => {
  const { clusterID: replaces } = await cluster.settled(3);
  await makeClaim(namespace, 'backups');
  await cluster.declare('EtcdBackup', 'good', { destination: { pvc: { claimName: 'backups' } } });
  await cluster.patch({ restore: { backupRef: { name: 'good' }, replaces } });
  await cluster.statusWith('another id', ({ clusterID }) => clusterID !== replaces);
});

row('Certificate renewal, if it rereads the files', async () => {
  await sleep(Math.max(0, firstExpiryMs - Date.now()));
  await deleteItsPod();
});
