/** The settings of a member's pod whose effect is up to the kubelet, and resizes in place. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { applyManifest, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-pod-settings');
const { namespace } = cluster;
const step = story();
const member = ['-n', namespace, 'main-0-0'];
const podField = (path: string) => kubectl('get', 'pod', ...member, `-o=jsonpath={${path}}`);
const readInPod = (path: string) =>
  kubectl('exec', ...member, '--', 'node', '-p', `fs.readFileSync('${path}', 'utf8')`);

after(() => kubectl('delete', 'namespace,runtimeclass', namespace, '--wait=false'));

step('a member gets the overhead of its RuntimeClass, and the options of dnsConfig', async () => {
  await installOperator();
  await makeNamespace(namespace);
  await applyManifest({
    apiVersion: 'node.k8s.io/v1',
    kind: 'RuntimeClass',
    metadata: { name: namespace },
    handler: 'runc',
    overhead: { podFixed: { memory: '7Mi' } },
  });
  const spec = {
    runtimeClassName: namespace,
    dnsConfig: { options: [{ name: 'attempts', value: '3' }] },
    resources: { requests: { cpu: '50m', memory: '192Mi' }, limits: { memory: '512Mi' } },
  };
  await cluster.apply({ size: 1, podTemplate: { spec } });
  await cluster.settled(1);
  await cluster.askOne((client) => client.put('kept', 'yes'));
  assert.equal(await podField('.spec.overhead.memory'), '7Mi');
  assert.match(await readInPod('/etc/resolv.conf'), /^options .*attempts:3/m);
});

step('with dnsPolicy None it has only the settings of dnsConfig', async () => {
  const before = await readInPod('/etc/resolv.conf');
  const nameservers = /^nameserver (\S+)/m.exec(before)?.slice(1);
  const searches = / svc\.(\S+)/.exec(before)?.slice(1);
  const spec = { dnsPolicy: 'None', dnsConfig: { nameservers, searches } };
  await cluster.patch({ podTemplate: { spec } });
  await cluster.settled(1);
  assert.deepEqual((await readInPod('/etc/resolv.conf')).trim().split('\n').sort(), [
    `nameserver ${nameservers?.[0]}`,
    'options attempts:3',
    `search ${searches?.[0]}`,
  ]);
});

step('a pod whose requests are resized in place is left alone', async () => {
  const pods = await cluster.podUids();
  await resize({ requests: { cpu: '75m' } });
  const actual = () => podField('.status.containerStatuses[0].resources.requests.cpu');
  await until('the resize', async () => (await actual()) === '75m');
  // The status of a new generation shows that the operator has made a pass since then.
  await cluster.patch({ placement: { rebalance: false } });
  await cluster.settled(1);
  assert.deepEqual([await cluster.podUids(), await actual()], [pods, '75m']);
});

step('a member whose memory limit is lowered in place is restarted', async () => {
  const uid = await podField('.metadata.uid');
  await resize({ limits: { memory: '384Mi' } });
  await until('a new pod', async () => (await podField('.metadata.uid')) !== uid);
  await cluster.settled(1);
  assert.equal(await cluster.askOne((client) => client.get('kept')), 'yes');
});

step('with hostUsers false it runs in a user namespace, on the same data', async () => {
  const mappedRoot = /^ *0 +[1-9]\d* +65536$/m;
  assert.doesNotMatch(await readInPod('/proc/self/uid_map'), mappedRoot);
  await cluster.patch({ podTemplate: { spec: { hostUsers: false } } });
  await cluster.settled(1);
  assert.match(await readInPod('/proc/self/uid_map'), mappedRoot);
  assert.equal(await cluster.askOne((client) => client.get('kept')), 'yes');
});

function resize(resources: object): Promise<string> {
  const patch = JSON.stringify({ spec: { containers: [{ name: 'etcd', resources }] } });
  return kubectl('patch', 'pod', ...member, '--subresource=resize', '-p', patch);
}
