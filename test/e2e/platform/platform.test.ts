/**
 * The short story that runs on each tested version of Kubernetes, and on IPv6: a cluster with TLS
 * and users forms, is updated, rolls back, recovers its quorum, and is backed up and restored.
 */
import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import type { TestContext } from 'node:test';
import { command, kubectl, until } from '../kubernetes.ts';
import { loseQuorum } from '../lose-data.ts';
import { SecuredCluster } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { crashingOption } from '../tested-cluster.ts';

const { K8S_VERSION, K8S_IP_FAMILY, K8S_DOMAIN = 'cluster.local' } = process.env;
const cluster = new SecuredCluster('e2e-platform');
const { namespace, writer, application } = cluster;
const step = story(writer);
const goodOption = '--snapshot-count=5000';
const { gitVersion } = JSON.parse(await kubectl('get', '--raw=/version')) as { gitVersion: string };
let canary = '';

step('a cluster forms on the requested version and IP family', async (t) => {
  if (K8S_VERSION) assert.equal(gitVersion, K8S_VERSION.replace(/^v?/, 'v'));
  await cluster.begin({ deletionProtection: true });
  const pods = await cluster.pods();
  const addresses = pods.flatMap(({ status }) => status?.podIPs ?? []).map(({ ip }) => ip);
  t.diagnostic(`Kubernetes ${gitVersion}, members at ${addresses.join(', ')}`);
  if (K8S_IP_FAMILY === 'ipv6') assert.deepEqual(addresses.map(isIP), [6, 6, 6]);
});

step("a pod writes to the Service's full name over TLS, and the plugin reads that", async () => {
  const user = `--user=root:${await cluster.secret('main-root', 'password')}`;
  const put = ['put', 'greeting', 'hello', user, '--dial-timeout=60s', '--command-timeout=60s'];
  // The pod sets this variable, and etcdctl refuses a flag beside it.
  const script = `
    process.env.ETCDCTL_ENDPOINTS = 'https://main.${namespace}.svc.${K8S_DOMAIN}:2379';
    child_process.execFileSync('etcdctl', ${JSON.stringify(put)});`;
  await kubectl('exec', '-n', namespace, 'main-0-0', '--', 'node', '-e', script);
  const get = ['get', 'greeting', '--print-value-only', '--command-timeout=60s'];
  const value = await command('bin/kubectl-etcd', 'ctl', '-n', namespace, 'main', '--', ...get);
  assert.equal(value, 'hello\n');
});

step('an update reaches every member', async () => {
  await cluster.patch({ etcdOptions: [goodOption] });
  await cluster.settled(3);
  for (const { spec } of await cluster.pods())
    assert.ok(spec?.containers[0]?.args?.includes(goodOption));
});

step('a bad update is rolled back, and restarts only its canary', async (t) => {
  const { members } = await cluster.settled(3);
  const pods = await cluster.podUids();
  await cluster.patch({ etcdOptions: [crashingOption] });
  canary = (await cluster.rolledBack(members)).update?.failedMember ?? assert.fail('no canary');
  await checkPodDeletion(t, canary);
  await cluster.patch({ etcdOptions: [goodOption] });
  await cluster.settled(3);
  assert.equal([...(await cluster.podUids())].filter((uid) => pods.has(uid)).length, 2);
  await cluster.assertQuorumWasNeverLost();
});

step('a lost quorum is recovered from an unready survivor', async (t) => {
  // The writer pauses, so the survivor has every acknowledged write and none may be lost.
  await cluster.assertKept(t, writer, application);
  const names = (await cluster.settled(3)).members.map(({ name }) => name);
  const [survivor = '', other = ''] = names.filter((name) => name !== canary);
  await loseQuorum(namespace, [canary, other]);
  const isUnready = ['--for=condition=Ready=false', '--timeout=4m'];
  await kubectl('wait', '-n', namespace, `pod/${survivor}-0`, ...isUnready);
  await cluster.confirmRecovery();
  assert.equal((await cluster.settled(3)).recovery?.dataLoss?.survivor, survivor);
  await checkPodDeletion(t, survivor);
  await writer.start();
});

step('a backup under load is verified, and every acknowledged write is there', async (t) => {
  await cluster.backUpUnderLoad();
  await cluster.assertKept(t, writer, application);
});

step('a restore brings back every write before the backup, and none after it', () =>
  cluster.restoreBackup(),
);

step('the namespace can be deleted only once the protection is off', async () => {
  const deleteNamespace = () => kubectl('delete', 'namespace', namespace, '--wait=false');
  await assert.rejects(cluster.delete(), /deletionProtection/);
  await assert.rejects(deleteNamespace, /deletionProtection/);
  await cluster.patch({ deletionProtection: false });
  await until('the deletion is admitted', deleteNamespace);
});

/** In 1.35.0 to 1.35.3 a StatefulSet replaces no unready pod, so the operator must have done it. */
async function checkPodDeletion(t: TestContext, member: string): Promise<void> {
  const events = ['--field-selector=reason=PodDeleted', '-o=jsonpath={.items[*].message}'];
  const isReported = async () =>
    (await kubectl('get', 'events', '-n', namespace, ...events)).includes(`pod ${member}-0,`);
  if (/^v1\.35\.[0-3]\b/.test(gitVersion)) await until(`PodDeleted for ${member}`, isReported);
  t.diagnostic(`the ${(await isReported()) ? 'operator' : 'StatefulSet'} deleted ${member}-0`);
}
