/**
 * The commands that the status suggests in each phase of a takeover, which migrates an existing
 * etcd StatefulSet to the operator.
 */

import { inShell } from '../../../base/text/in-shell.ts';
import type { Phase, Source } from '../../api/cluster/takeover.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isName } from '../../api/name-rules.ts';
import { clusterSelectorText } from '../../resources/labels.ts';
import { ports } from '../../resources/names.ts';
import { isTerminalPhase } from './inherited-spec.ts';
import { ownNames } from './names.ts';

/** The command that sets fields of `spec.bootstrap.adopt`. */
export function adoptPatchCommand(
  { metadata: { namespace, name } }: EtcdCluster,
  adopt: object,
): string {
  const patch = JSON.stringify({ spec: { bootstrap: { adopt } } });
  return `kubectl patch etcdclusters.etcd-ts.dev -n ${namespace} ${name} --type=merge -p '${patch}'`;
}

export function finishCommands(cluster: EtcdCluster, source: Source): readonly string[] {
  return [
    `kubectl delete -n ${cluster.metadata.namespace} statefulset ${source.name} --ignore-not-found --wait=false`,
    adoptPatchCommand(cluster, { finish: true }),
  ];
}

/** The commands that are left to the user, each under a comment that says when. */
export function whatNext(
  cluster: EtcdCluster,
  phase: Phase,
  source: Source,
  isQuorumLost = false,
): readonly string[] {
  const { namespace, name } = cluster.metadata;
  const remove = `kubectl delete -n ${namespace}`;
  const back = ['# Only to give the cluster back:', adoptPatchCommand(cluster, { giveBack: true })];
  const finish = finishCommands(cluster, source);
  if (isQuorumLost && !isTerminalPhase(phase))
    return [
      '# The quorum is lost. If it does not return within a minute, status.remedies has the next step.',
    ];
  switch (phase) {
    case 'Joining':
    case 'Retiring':
      return back;
    case 'Held':
      return [
        ...back,
        '# To finish the takeover, continue below. A rollback becomes impossible as soon as the StatefulSet is deleted, also by Helm.',
        ...outOfRelease(cluster, source),
        '# Then:',
        ...finish,
      ];
    case 'GivenBack':
      return [
        '# To remove what is left of the takeover:',
        `${remove} etcdclusters.etcd-ts.dev ${name}`,
        `${remove} pvc,secret -l ${clusterSelectorText(cluster)}`,
      ];
    case 'Finished': {
      const labels = Object.entries(source.selector).map((pair) => pair.join('='));
      const services = source.services
        .map((one) => one.name)
        .filter(isName)
        .join(', ');
      return [
        `# Clients need Services ${services} and their Secrets: keep those. This lists what the old pods have left:`,
        `kubectl get -n ${namespace} pvc,pdb,networkpolicy -l ${inShell(labels.join())}`,
      ];
    }
    default:
      return [];
  }
}

function outOfRelease(cluster: EtcdCluster, source: Source): readonly string[] {
  const { namespace } = cluster.metadata;
  const { name, release, copies } = source;
  // The release comes from an annotation, and would become part of a command and a selector.
  if (release === undefined || !isName(release))
    return [`# Remove StatefulSet ${name} and its Services from the manifests that you apply.`];
  const secrets = new Set(
    Object.values(copies)
      .flatMap((keys) => Object.values(keys).map((one) => one.name))
      .filter(isName),
  );
  return [
    `# If release ${release} is only etcd, make Helm forget it (uninstall would delete the clients' Secrets):`,
    `kubectl delete -n ${namespace} secret -l owner=helm,name=${release}`,
    '# If etcd is part of a larger chart, turn it off there instead.',
    ...(secrets.size > 0
      ? [
          `kubectl annotate -n ${namespace} secret ${[...secrets].join(' ')} --overwrite helm.sh/resource-policy=keep`,
        ]
      : []),
    ...parentUpgrades(cluster, source, release),
  ];
}

/** A parent chart without its own etcd dials a placeholder, unless it is given the address. */
function parentUpgrades(
  cluster: EtcdCluster,
  { services, headless, tls, copies }: Source,
  release: string,
): readonly string[] {
  const { namespace } = cluster.metadata;
  const service = services.find(({ name, spec }) => isName(name) && spec.clusterIP !== 'None');
  const { port = ports.client } =
    service?.spec.ports?.find(
      ({ port, targetPort = port }) => targetPort === ports.client || targetPort === 'client',
    ) ?? {};
  const host = service?.name ?? headless;
  const short = `${host}.${namespace}.svc`;
  const address = `${tls.client?.hosts.find((one) => one.startsWith(short) && isName(one)) ?? short}:${port}`;
  const url = `${tls.client ? 'https' : 'http'}://${address}`;
  const { root } = ownNames(cluster);
  const login = copies[root]
    ? ['user=root', `existingSecret=${root}`, 'secretPasswordKey=password']
    : ['user='];
  // The command uses the release's own chart and version, so the line for another chart fails.
  const fields = 's/^CHART: //p;s/^VERSION: /--version=/p';
  const chart = `$(helm get metadata -n ${namespace} ${release} | sed -n '${fields}')`;
  const upgrade = (repository: string, ...values: readonly string[]) =>
    `helm upgrade -n ${namespace} ${release} ${chart} --repo ${repository} --reuse-values --set ` +
    inShell(['etcd.enabled=false', ...values].join());
  const external = (...values: readonly string[]) => values.map((one) => `externalEtcd.${one}`);
  return [
    '# For APISIX:',
    upgrade('https://apache.github.io/apisix-helm-chart', ...external(`host={${url}}`, ...login)),
    '# For Milvus:',
    upgrade(
      'https://zilliztech.github.io/milvus-helm',
      ...external('enabled=true', `endpoints={${address}}`),
    ),
    "# For Mayastor. This deletes its etcd's StorageClass, so spec.storageSpec.storageClassName must name another:",
    upgrade('https://openebs.github.io/mayastor-extensions', `etcd.externalUrl=${host}:${port}`),
    `# For another chart, set etcd.enabled=false and its external etcd to ${inShell(url)} in one upgrade. Some charts want no scheme.`,
  ];
}
