/** The suites that need a real Kubernetes. */
import { existsSync } from 'node:fs';
import type { Suite } from './suite.ts';
import { hasProgram, missingRoot, missingTool, type Tool } from './tools.ts';
import type { AllowedSkip } from './verdict.ts';

export const storySuites: readonly Suite[] = [
  {
    ...e2e(
      'e2e-install',
      'The installation on a real Kubernetes, and the upgrade from the last release.',
    ),
    // On a Kubernetes that stays, the files that need it untouched must come first.
    files: ['upgrade', 'manifests', 'releases', '*'].map(
      (one) => `test/e2e/install/${one}.test.ts`,
    ),
  },
  e2e(
    'e2e-operator',
    `The life cycle of plain clusters, full stores, fencing and hibernation, and the
      settings of pods.`,
  ),
  platform('1.37', { K8S_VERSION: '1.37.3' }),
  platform('1.35', { K8S_VERSION: '1.35.2' }, 'kubernetes-1.35.2'),
  platform('1.30', { K8S_VERSION: '1.30.14' }, 'kubernetes-1.30.14'),
  platform('ipv6', { K8S_IP_FAMILY: 'ipv6', K8S_DOMAIN: 'k8s.test' }),
  {
    ...e2e('e2e-security', 'TLS, users and network policies go on and off under load.'),
    env: { K8S_SYNC: '10' },
  },
  {
    ...e2e(
      'e2e-applications',
      `On a real Kubernetes, pods with etcd's Go client, a lock and a watch see what
      docs/guides/applications.md#what-each-operation-means says. New CAs restart no member.`,
      'bundle',
      'peers',
    ),
    env: { K8S_SYNC: '10' },
  },
  {
    ...e2e(
      'e2e-credentials',
      `Applications in other namespaces get copies of their Secrets, and a removed one is locked
      out. Clusters with passwords are upgraded and rebuilt, and the operator is rolled back.`,
      'bundle',
      'peers',
    ),
    env: { K8S_SYNC: '10' },
  },
  e2e('e2e-kubectl', "Each command of the plugin, run by a namespace's admin, with TLS and users."),
  e2e('e2e-cert-manager', 'Certificates from a real cert-manager.', 'cert-manager'),
  e2e(
    'e2e-monitoring',
    `On a real Kubernetes, a real Prometheus runs a cluster's rules and its dashboard's
      queries. It has neither the Prometheus operator nor Grafana.`,
    'prometheus',
  ),
  e2e(
    'e2e-backup',
    `Backups to a volume and to S3 through failures, and restores into a new cluster and in
      place.`,
    'peers',
    's3',
  ),
  {
    ...e2e(
      'e2e-production',
      'examples/production.yaml, in namespaces that deny all traffic by default.',
      'peers',
      's3',
    ),
    env: { K8S_NODES: '3' },
  },
  e2e(
    'e2e-lost-site',
    `On a real Kubernetes, the same manifests bring a site back six times, past a site that
      returns, a drill and old volumes. A client outside keeps its certificate and its address.`,
    'peers',
    's3',
  ),
  e2e(
    'e2e-standby',
    `On a real Kubernetes, an application with a lock and a watch, and a kube-controller-manager,
      switch to a standby and back, and a Go etcd outside Kubernetes moves in. It prints pauses.`,
    'peers',
    'kube-apiserver',
  ),
  e2e('e2e-losses', 'Losses on a real Kubernetes. It prints how long each recovery takes.'),
  e2e('e2e-by-hand', 'The same losses without the operator, to compare the times.'),
  {
    ...e2e(
      'e2e-disks',
      'In the lab, full disks grow, XFS online and ext4 offline, and keep every key.',
      'lab',
    ),
    env: { K8S_LAB: 'test/e2e/lab' },
    missing: missingLabDisks,
  },
  {
    ...e2e(
      'e2e-outages',
      `In the lab, an application keeps its lock while its member is cut off or has a hanging
      disk, which the status names. After 100 s without a quorum it writes again within 5 s.
      A flipped bit on the leader's volume fails no call, and an only member's store is salvaged.`,
      'lab',
      'bundle',
      'peers',
    ),
    env: { K8S_LAB: 'test/e2e/lab' },
    missing: missingLabDisks,
  },
  e2e(
    'e2e-tenant',
    "The status names what a platform's rules refuse, and a correction heals the cluster.",
  ),
  e2e('e2e-runbooks', 'The runbooks of the recovery guide, as printed.'),
  e2e(
    'e2e-webhook',
    'A cluster whose pods a webhook changes, on nodes that only the changed pods tolerate.',
  ),
  e2e('e2e-way-back', 'A cluster recovers from the loss of every volume, and of its Secrets.'),
  {
    ...e2e('e2e-rollback', 'Bad updates roll back, and volumes change their class, under load.'),
    env: { K8S_NODES: '2' },
  },
  {
    ...e2e(
      'e2e-takeover',
      'Real etcd 3.5, 3.6 and 3.7 in Helm releases are taken over and given back.',
      'peers',
      'etcd-3.5',
      'busybox',
    ),
    env: { K8S_NODES: '2' },
  },
  {
    ...e2e(
      'e2e-nodes',
      'Machines fail, are drained and are replaced, under two kinds of volumes. No write is lost.',
    ),
    env: { K8S_NODES: '4', K8S_NODE_GRACE: '20', K8S_TOLERATION: '20' },
  },
  {
    ...e2e(
      'e2e-control-plane',
      'A kube-apiserver keeps serving through all that happens to its store.',
      'kube-apiserver',
      'busybox',
    ),
    env: { K8S_NODES: '3', K8S_NODE_GRACE: '20', K8S_TOLERATION: '20' },
  },
  {
    ...e2e(
      'e2e-shared-store',
      `Two control planes share examples/tenants.yaml. One fills its prefix, churns, is rewound
      and is moved, and the other sees no error.`,
      'kube-apiserver',
      's3',
    ),
    env: { K8S_SYNC: '10' },
  },
  {
    name: 'lab',
    shows: "The lab's own volumes, policies and faults behave as in docs/internals/lab.md",
    commands: ['test/e2e/lab/check.sh'],
    tools: ['lab'],
    missing: missingLab,
  },
  {
    name: 'apiserver',
    shows: 'A real kube-apiserver keeps its data in etcd-ts.',
    commands: ['test/e2e/apiserver.sh --quick'],
    tools: ['lab'],
    missing: missingLab,
  },
];

/** The only skips that pass under CI=true. */
export const allowedSkips: readonly AllowedSkip[] = hasProgram('kind')
  ? ['losses/losses', 'by-hand/losses-by-hand'].map((name) => ({
      file: `test/e2e/${name}.test.ts`,
      why: 'the volumes of this Kubernetes belong to their nodes',
      because: "kind's volumes cannot be tied to a node that a test makes up; the lab's can",
    }))
  : [];

/**
 * The stories in the folder that the name gives: test/e2e/disks for `e2e-disks`. Each job gets a
 * Kubernetes of its own. `more` are the tools that the stories need beside it.
 */
export function e2e(name: string, shows: string, ...more: readonly Tool[]): Suite {
  return {
    name,
    shows,
    files: [`test/e2e/${name.replace('e2e-', '')}/*.test.ts`],
    through: 'test/e2e/run.sh',
    tools: ['kubernetes', 'buildah', 'image', ...more],
    missing: () => missingKubernetes() || more.map(missingTool).find(Boolean) || false,
  };
}

/** One story on another version or network of Kubernetes. */
function platform(variant: string, env: Record<string, string>, ...more: readonly Tool[]): Suite {
  const shows = 'The main operations, on the Kubernetes that these settings give.';
  return { ...e2e('e2e-platform', shows, ...more), name: `e2e-${variant}`, env };
}

/** In the order of run.sh. A KUBECONFIG that happens to be exported is not an invitation. */
function missingKubernetes(): string | false {
  const { E2E_LAB, E2E_KIND, E2E_IMAGE, KUBECONFIG } = process.env;
  if (E2E_LAB || E2E_KIND) return false;
  if (KUBECONFIG)
    return !E2E_IMAGE && 'KUBECONFIG is set: name its image in E2E_IMAGE, or unset it';
  if (hasProgram('kind')) return false;
  return missingLab() && 'needs kind, KUBECONFIG, or root and cgroup v1 for the lab';
}

/** run.sh prefers a Kubernetes that the caller names, and only the lab has disks that can fail. */
function missingLabDisks(): string | false {
  const { E2E_LAB, E2E_KIND, KUBECONFIG } = process.env;
  const isElsewhere = !E2E_LAB && (E2E_KIND || KUBECONFIG);
  return isElsewhere ? 'needs the lab: unset E2E_KIND and KUBECONFIG' : missingLab();
}

function missingLab(): string | false {
  return missingRoot() || (!existsSync('/sys/fs/cgroup/freezer') && 'the lab needs cgroup v1');
}
