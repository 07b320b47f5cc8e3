import type { V1Deployment, V1StatefulSet } from '@kubernetes/client-node';
import { stringify } from 'yaml';
import { printable, printableJson } from '../../base/text/printable.ts';
import type { TakeoverStatus } from '../../operator/api/cluster/takeover.ts';
import {
  apiVersion,
  clusterKind,
  clusterNameAdvice,
  isClusterName,
} from '../../operator/api/etcd-cluster.ts';
import { isMap } from '../../operator/api/unknown-fields.ts';
import { takeoverOf } from '../../operator/features/takeover/inherited-spec.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { type Cluster, clusterOf, type StoredObject } from '../cluster.ts';
import type { Command, CommandContext } from '../command.ts';
import { done, failed, followCluster, waitFlags } from '../wait.ts';

/**
 * Shows how the operator would take over the etcd of another StatefulSet. The plan is made by the
 * operator and not by the plugin, because the operator must be able to reach the members.
 */
export const adopt: Command = {
  name: 'adopt',
  usage: '[CLUSTER] STATEFULSET',
  about: 'Shows the plan for taking over an etcd, and prints the manifest that begins it',
  takes: 1,
  flags: waitFlags,
  async run(call) {
    await followCluster(call, await planningCluster(call), async (now) => {
      const plan = takeoverOf(now);
      if (plan === undefined)
        return (
          now.status.clusterID !== '' && failed(`${now.name} is already an independent cluster`)
        );
      for (const line of linesOf(plan)) call.output.complaint(printable(line));
      if (await hasKubeDns(call))
        call.output.complaint(
          'Warning: this cluster runs kube-dns, so the names of single old pods will stop resolving. Point their clients at a Service first.',
        );
      if (plan.obstacles.length > 0)
        return failed('the takeover cannot begin: remove the obstacles, and run this again');
      call.output.raw(printableJson(stringify(manifestOf(now, plan))));
      return done(
        plan.phase === 'Planned' ? '# Apply this to begin.' : `# The takeover is ${plan.phase}.`,
      );
    });
  },
};

/**
 * Finds the EtcdCluster, or creates it. It is created without `spec.bootstrap.adopt.confirm`, so
 * the operator only plans the takeover and changes nothing.
 */
async function planningCluster({
  api,
  namespace,
  clusterName,
  args: [given = ''],
}: CommandContext): Promise<Cluster> {
  const source = given.replace(/^(sts|statefulsets?)(\.apps)?\//i, '');
  const metadata = { namespace, name: clusterName ?? `${source}-ts` };
  if (!isClusterName(metadata.name))
    throw new Error(`CLUSTER "${metadata.name}" must have ${clusterNameAdvice}`);
  const present = await api.get<StoredObject>(resources.etcdCluster, metadata);
  if (present !== undefined) {
    const cluster = clusterOf(present);
    if (cluster.spec.bootstrap?.adopt?.statefulSetRef.name === source) return cluster;
    throw new Error(
      `EtcdCluster ${metadata.name} exists, and does not take ${source} over: name another`,
    );
  }
  const set =
    source && (await api.get<V1StatefulSet>(resources.statefulSet, { namespace, name: source }));
  if (!set) throw new Error(`namespace ${namespace} has no StatefulSet "${source}"`);
  const spec = {
    size: set.spec?.replicas || 1,
    bootstrap: { adopt: { statefulSetRef: { name: source } } },
  };
  return clusterOf(
    await api.create<StoredObject>(resources.etcdCluster, {
      apiVersion,
      kind: clusterKind,
      // Without this annotation, applying the printed manifest gives a warning.
      metadata: {
        ...metadata,
        annotations: { 'kubectl.kubernetes.io/last-applied-configuration': '{}' },
      },
      spec,
    }),
  );
}

function linesOf(plan: TakeoverStatus): readonly string[] {
  const sections = {
    Found: plan.found,
    'Carried over': plan.carriedOver,
    Dropped: plan.dropped,
    Steps: plan.steps,
    Obstacles: plan.obstacles,
    Next:
      plan.phase === 'Planned' && plan.obstacles.length === 0
        ? ['kubectl apply the manifest that this command prints']
        : plan.whatNext,
  };
  return Object.entries(sections).flatMap(([title, lines]) =>
    lines.length === 0 ? [] : [`${title}:`, ...lines.map((line) => `  ${line}`)],
  );
}

function manifestOf(
  { metadata: { name, namespace }, stored: { spec = {} } }: Cluster,
  plan: TakeoverStatus,
): object {
  const written = spec['bootstrap'] as { readonly adopt: object };
  const bootstrap = { adopt: { ...written.adopt, confirm: plan.clusterID } };
  return {
    apiVersion,
    kind: clusterKind,
    metadata: { name, namespace },
    spec: { ...merged(spec, plan.carriedSpec), bootstrap },
  };
}

function merged(spec: Readonly<Record<string, unknown>>, carried: object = {}): object {
  const fields = Object.entries(carried).map(([key, value]: [string, unknown]) => {
    const own = spec[key];
    return [key, isMap(own) && isMap(value) ? merged(own, value) : value] as const;
  });
  return { ...spec, ...Object.fromEntries(fields) };
}

/**
 * The plugin checks this, because the operator is not allowed to read kube-system. CoreDNS has a
 * Service named kube-dns too, but no Deployment of that name.
 */
async function hasKubeDns({ api }: CommandContext): Promise<boolean> {
  const at = { namespace: 'kube-system', name: 'kube-dns' };
  const found = await api.get<V1Deployment>(resources.deployment, at).catch(() => undefined);
  return (found?.spec?.replicas ?? 0) > 0;
}
