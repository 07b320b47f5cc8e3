/** What test/e2e/run.sh asks of kind and of this machine. No engine and no route is touched. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { runAmong } from '../support/processes/stand-ins.ts';

const standIns = {
  kind: `case "$1 $2" in
    'create cluster') cat >&2 ;;
    'get nodes') echo k-worker k-control-plane ;;
  esac`,
  docker: `case $* in inspect*k-worker) echo 172.18.0.3 ;; inspect*) echo 172.18.0.2 ;; esac`,
  kubectl: `case $* in
    *kubeadm-config*) printf 'networking:\\n  podSubnet: 10.244.0.0/16\\n  serviceSubnet: 10.96.0.0/16\\n' ;;
    *k-worker*) echo 10.244.1.0/24 ;;
    *) echo 10.244.0.0/24 ;;
  esac`,
  sudo: 'shift; exec "$@"',
  helm: '',
  ip: '',
};
const script = ['test/e2e/run.sh', 'src/version.ts'] as const;
const env = { E2E_KIND: 'k', E2E_IMAGE: 'unused' };
const skip = process.platform !== 'linux' && 'test/e2e/run.sh needs Linux';

test('pods and Services are routed to nodes for as long as the run lasts', { skip }, () => {
  const { status, stderr, calls } = runAmong(standIns, script, env);
  assert.equal(status, 0, stderr);
  const routes = [
    '10.244.1.0/24 via 172.18.0.3',
    '10.244.0.0/24 via 172.18.0.2',
    '10.96.0.0/16 via 172.18.0.2',
  ];
  assert.deepEqual(
    calls.filter((call) => call.startsWith('ip ')),
    ['replace', 'del'].flatMap((verb) => routes.map((route) => `ip route ${verb} ${route}`)),
  );
});

test('a new cluster has the zones and the timeouts of the lab', { skip }, () => {
  const settings = { K8S_NODES: '4', K8S_NODE_GRACE: '20', K8S_TOLERATION: '30', K8S_SYNC: '10' };
  const { nodes, kubeadmConfigPatches } = parse(
    runAmong(standIns, script, { ...env, ...settings }).stderr,
  ) as { nodes: { labels?: Record<string, string> }[]; kubeadmConfigPatches: string[] };
  assert.deepEqual(
    nodes.map(({ labels }) => labels?.['topology.kubernetes.io/zone']),
    [undefined, 'a', 'b', 'c', 'a'],
  );
  assert.partialDeepStrictEqual(
    kubeadmConfigPatches.map((patch) => parse(patch) as unknown),
    [
      {
        apiServer: { extraArgs: { 'default-unreachable-toleration-seconds': '30' } },
        controllerManager: { extraArgs: { 'node-monitor-grace-period': '20s' } },
      },
      { kind: 'KubeletConfiguration', nodeLeaseDurationSeconds: 16, syncFrequency: '10s' },
    ],
  );
});

test('kube-proxy gets a CPU request only in a cluster that the run has made', { skip }, () => {
  const isPatched = (kind: string): boolean =>
    runAmong({ ...standIns, kind }, script, { ...env, K8S_NODES: '1' }).calls.some((call) =>
      call.includes('patch daemonset/kube-proxy'),
    );
  assert.deepEqual([standIns.kind, 'echo k'].map(isPatched), [true, false]);
});

test('a new cluster has the given version, IP family and domain', { skip }, () => {
  const settings = { K8S_VERSION: '1.35.2', K8S_IP_FAMILY: 'ipv6', K8S_DOMAIN: 'k8s.test' };
  const ipv6 = {
    docker: 'case $* in *GlobalIPv6Address*) echo fc00::2 ;; esac',
    kubectl: 'echo fd00:10:244::/64',
  };
  const { stderr, calls } = runAmong({ ...standIns, ...ipv6 }, script, { ...env, ...settings });
  assert.match(stderr, /ipFamily: ipv6\n.*dnsDomain: k8s\.test\n/s);
  assert.match(
    calls.join('\n'),
    /kind build node-image (--image \S+) --type release v1\.35\.2\nkind create cluster .*\1 /,
  );
  assert.ok(calls.includes('ip route replace fd00:10:244::/64 via fc00::2'));
});

test('without an engine the run says so before it builds or makes anything', { skip }, () => {
  const { status, stderr, calls } = runAmong({ ...standIns, docker: 'false' }, script, {
    E2E_KIND: 'k',
  });
  assert.deepEqual([status, calls], [2, ['docker info']]);
  assert.match(stderr, /the docker engine does not answer/);
});
