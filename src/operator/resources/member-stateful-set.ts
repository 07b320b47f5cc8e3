import type { V1Container, V1ObjectMeta, V1StatefulSet } from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { oversizeReason } from '../api/oversize.ts';
import {
  type MemberBootstrap,
  type MemberPlan,
  type MemberTemplate,
  templateIn,
} from '../core/member-plan.ts';
import { contentHash } from './content-hash.ts';
import { restoreHash, withoutRestore } from './founder-restore.ts';
import { annotationKeys, memberLabels, memberSelector, ownersOf } from './labels.ts';
import { memberPodTemplate } from './member-pod.ts';
import { containerName, peerServiceName } from './names.ts';
import { initialClusterText } from './server-flags.ts';
import { tlsText } from './tls-flags.ts';

/**
 * One StatefulSet per member: Kubernetes guarantees at most one pod with this identity and brings
 * it back when it ends, while the operator alone decides which members exist and when each is
 * restarted.
 *
 * The claim is mounted by name and is not a volumeClaimTemplate: a StatefulSet would quietly
 * replace a lost claim by an empty one and start the member on it under its old identity, which can
 * undo acknowledged writes. So the pod waits instead, and the operator replaces the member.
 *
 * The update strategy is normally OnDelete. The operator sets RollingUpdate only for a restart,
 * until the new pod exists.
 */
export function memberStatefulSet(
  cluster: EtcdCluster,
  plan: MemberPlan,
  strategy: 'OnDelete' | 'RollingUpdate' = 'OnDelete',
): V1StatefulSet {
  const template = memberPodTemplate(cluster, plan);
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: {
      name: plan.workloadName,
      namespace: cluster.metadata.namespace,
      labels: memberLabels(cluster, plan.name),
      annotations: {
        [annotationKeys.templateHash]: plan.templateHash,
        [annotationKeys.template]: JSON.stringify(templateIn(plan)),
        [annotationKeys.peerUrl]: plan.peerUrl,
        [annotationKeys.clientUrl]: plan.clientUrl,
        [annotationKeys.ordinal]: String(plan.ordinal),
        [annotationKeys.initialCluster]: initialClusterText(plan.bootstrap),
        [annotationKeys.initialClusterState]: plan.bootstrap.initialClusterState,
        [annotationKeys.initialClusterToken]: plan.bootstrap.initialClusterToken,
        [annotationKeys.volumeId]: plan.volumeId,
        [annotationKeys.image]: plan.image,
        [annotationKeys.commandHash]: commandHash(template.spec?.containers[0]),
        ...(plan.volumeBytes !== undefined && {
          [annotationKeys.volumeBytes]: String(plan.volumeBytes),
        }),
        ...(plan.tls && { [annotationKeys.tls]: tlsText(plan.tls) }),
        ...(plan.recovery && { [annotationKeys.recovery]: plan.recovery }),
        ...(plan.restore && { [annotationKeys.restoreHash]: restoreHash(plan.restore) }),
      },
      ownerReferences: ownersOf(cluster),
    },
    spec: {
      replicas: 1,
      serviceName: peerServiceName(cluster),
      // OrderedReady would wait for a broken pod to become ready before replacing it.
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: strategy },
      revisionHistoryLimit: 3,
      selector: { matchLabels: { ...memberSelector(cluster, plan.name) } },
      template,
    },
  };
}

/**
 * Hashes the fields that decide what runs. The API server stores these strings verbatim; other
 * fields come back defaulted and normalized, and cannot be compared.
 */
export function commandHash(container: V1Container | undefined): string {
  const { image, command, args } = container ?? {};
  return contentHash({ image, command, args });
}

/**
 * Patches a StatefulSet to the OnDelete strategy, so that only the next full apply restarts its
 * pod. An initial member's StatefulSet is also patched so that it joins instead of bootstrapping.
 * The patch is empty if both are already so. All other fields stay, including those that an earlier
 * release rendered differently.
 */
export function steadyStatePatch({ metadata, spec }: V1StatefulSet): readonly object[] {
  const key = annotationKeys.initialClusterState;
  const hold = [
    { op: 'test', path: '/metadata/uid', value: metadata?.uid },
    // The version is a precondition. If this patch arrived after a later restart's write, it would
    // keep the old pod running.
    { op: 'replace', path: '/metadata/resourceVersion', value: metadata?.resourceVersion },
    { op: 'replace', path: '/spec/updateStrategy', value: { type: 'OnDelete' } },
  ];
  if (metadata?.annotations?.[key] !== 'new') {
    return spec?.updateStrategy?.type === 'RollingUpdate' ? hold : [];
  }
  const containers = spec?.template.spec?.containers ?? [];
  const at = containers.findIndex(({ name }) => name === containerName);
  const flag = (containers[at]?.args ?? []).indexOf('--initial-cluster-state=new');
  const flagPath = `/spec/template/spec/containers/${at}/args/${flag}`;
  const keyPath = `annotations/${key.replace('/', '~1')}`;
  const isTemplateMarkedNew = spec?.template.metadata?.annotations?.[key] === 'new';
  return [
    ...hold,
    ...(flag < 0
      ? []
      : [
          { op: 'test', path: flagPath, value: '--initial-cluster-state=new' },
          { op: 'replace', path: flagPath, value: '--initial-cluster-state=existing' },
        ]),
    ...withoutRestore(spec?.template.spec, readTemplate(metadata)?.podTemplate.spec),
    ...(isTemplateMarkedNew
      ? [{ op: 'replace', path: `/spec/template/metadata/${keyPath}`, value: 'existing' }]
      : []),
    { op: 'replace', path: `/metadata/${keyPath}`, value: 'existing' },
  ];
}

export function parseInitialCluster(text: string): MemberBootstrap['initialCluster'] {
  return text
    .split(',')
    .filter((pair) => pair.includes('='))
    .map((pair) => {
      const equals = pair.indexOf('=');
      return { name: pair.slice(0, equals), peerUrl: pair.slice(equals + 1) };
    });
}

/** The recorded template. An annotation that was edited into something else counts as missing. */
export function readTemplate(metadata: V1ObjectMeta | undefined): MemberTemplate | undefined {
  return parseTemplate(metadata?.annotations?.[annotationKeys.template]);
}

export function parseTemplate(text: string | undefined): MemberTemplate | undefined {
  try {
    const template = JSON.parse(text ?? '') as MemberTemplate;
    const { etcdOptions, podTemplate } = template;
    if (oversizeReason(podTemplate) ?? oversizeReason(etcdOptions)) return undefined;
    return Array.isArray(etcdOptions) && podTemplate.metadata && podTemplate.spec
      ? template
      : undefined;
  } catch {
    return undefined;
  }
}
