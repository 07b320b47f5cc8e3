import type { V1NetworkPolicy, V1Pod, V1Service, V1StatefulSet } from '@kubernetes/client-node';
import { bytesOf } from '../../../base/text/quantity.ts';
import { optionError, optionValue } from '../../api/cluster/etcd-options.ts';
import type { OldService, Source } from '../../api/cluster/takeover.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isInMemory } from '../../core/state.ts';
import { clusterLabels, selects } from '../../resources/labels.ts';
import { literal } from '../../resources/literal-text.ts';
import { clientServiceName, peerServiceName, ports } from '../../resources/names.ts';
import { volumeBytesFor } from '../../resources/store-quota.ts';
import { isMarked } from './names.ts';
import { checkPolicies } from './network-policies.ts';
import type { Survey } from './observed.ts';
import {
  type CredentialSearch,
  type Findings,
  findLogin,
  findPassword,
  findPort,
  secretText,
  tokenOption,
} from './old-credentials.ts';
import { inheritedPod } from './old-pod.ts';
import { type Contents, etcdContainer, isOn, mountOf, settingsOf } from './old-settings.ts';

/**
 * Examines an existing etcd StatefulSet before the operator takes it over. It works out, from the
 * Kubernetes objects alone, which settings would be carried over and what prevents the takeover.
 */

export type Installation = Contents & {
  readonly statefulSet: V1StatefulSet;
  readonly pods: readonly V1Pod[];
  readonly services: readonly V1Service[];
  readonly policies: readonly V1NetworkPolicy[];
};

export function refusal(obstacle: string): Survey {
  return { found: [], carriedOver: [], dropped: [], obstacles: [obstacle] };
}

export function survey(cluster: EtcdCluster, installation: Installation): Survey {
  const { statefulSet: set, secrets } = installation;
  const { name = '', uid = '', annotations = {} } = set.metadata ?? {};
  const container = etcdContainer(set);
  if (container === undefined) return refusal(`StatefulSet ${name} has no container named etcd`);
  const said: Findings = { found: [], carriedOver: [], dropped: [], obstacles: [] };
  const settings = settingsOf(set, container, installation);
  const search: CredentialSearch = { ...settings, ...said, cluster, name, secrets, copies: {} };
  const { flags, copies } = search;
  const unreadable = whyUnreadable(search);
  if (unreadable !== undefined)
    return refusal(`${unreadable}: start etcd itself, with flags or ETCD_ variables`);
  const isKamaji = flags.get('initial-cluster-token') === 'kamaji';
  const chart = flags.has('on-k8s') ? 'Bitnami' : isKamaji ? 'kamaji-etcd' : 'plain';
  const release = annotations['meta.helm.sh/release-name'];
  const origin = release ? `${chart}, Helm release ${release}` : chart;
  said.found.push(`StatefulSet ${name} (${origin}), image ${container.image}`);
  findPassword(search);
  const services = servicesOf(search, installation);
  const { quotaBytes, ...volume } = volumeOf(search, set);
  const reachable = [`${name}-0.${set.spec?.serviceName}`, ...services.map((one) => one.name)];
  const source: Source = {
    name,
    uid,
    release,
    copies,
    members: [],
    raftIndex: 0,
    chart,
    // An upgrade from an older chart runs this hook too.
    hookJob: chart === 'Bitnami' ? `${name}-pre-upgrade`.slice(0, 63).replace(/-$/, '') : undefined,
    container: container.name,
    selector: set.spec?.selector.matchLabels ?? {},
    updateStrategy: set.spec?.updateStrategy ?? { type: 'RollingUpdate' },
    headless: set.spec?.serviceName ?? '',
    services,
    dataDir: flags.get('data-dir') ?? '',
    walDir: flags.get('wal-dir'),
    options: optionsOf(search, quotaBytes),
    pod: inheritedPod(search, set),
    volume,
    tls: {
      peer: findPort(search, 'peer', reachable),
      client: findPort(search, 'client', reachable),
    },
    login: findLogin(search),
  };
  checkCopies(search);
  checkPolicies(search, set, installation.policies);
  said.obstacles.push(
    ...[...ofStatefulSet(search, set), ...ofFlags(search)].filter((one) => typeof one === 'string'),
  );
  return { ...said, source };
}

function whyUnreadable({ container, flags }: CredentialSearch): string | undefined {
  const [program = 'etcd'] = [...(container.command ?? []), ...(container.args ?? [])];
  if (!/^-|(^|\/)etcd$/.test(program))
    return `the pods run ${program}, whose settings cannot be read`;
  const isMounted = container.volumeMounts?.some(
    ({ name, mountPath }) => mountPath.startsWith('/opt/bitnami/etcd/conf') && name !== 'empty-dir',
  );
  const hasFile = isMounted || [...flags.keys()].some((flag) => /^(config-file$|cfg-)/.test(flag));
  return hasFile ? 'etcd has a configuration file' : undefined;
}

function ofStatefulSet({ cluster, name }: CredentialSearch, set: V1StatefulSet) {
  const { metadata, spec, status } = set;
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller);
  const { replicas = 1, persistentVolumeClaimRetentionPolicy: retention } = spec ?? {};
  const ownLabels = { ...cluster.spec.podTemplate.metadata.labels, ...clusterLabels(cluster) };
  return [
    // No command is suggested, because an owner reference is unchecked text, and may name any
    // object.
    owner &&
      `${owner.kind} ${owner.name} controls the StatefulSet and would undo each step: delete that owner with --cascade=orphan`,
    metadata?.deletionTimestamp && 'the StatefulSet is being deleted: restore a backup instead',
    isMarked(set) &&
      'another EtcdCluster has begun to take the StatefulSet over: let it give the cluster back',
    [retention?.whenScaled, retention?.whenDeleted].includes('Delete') &&
      'Kubernetes would delete the old volumes: set persistentVolumeClaimRetentionPolicy to Retain',
    status?.currentRevision !== status?.updateRevision &&
      'the StatefulSet is in the middle of a rollout: let it finish, with the strategy RollingUpdate',
    (spec?.ordinals?.start ?? 0) !== 0 && 'the ordinals do not start at 0, which is not supported',
    spec?.template.spec?.hostNetwork &&
      'the pods use hostNetwork, and addresses of nodes cannot be taken over: restore a backup instead',
    cluster.spec.size < replicas &&
      `fewer members tolerate fewer failures: set spec.size to ${replicas}, and lower it afterwards`,
    isInMemory(cluster) &&
      'the data would move from disks into memory: remove spec.storageSpec.medium',
    (cluster.metadata.name === name || selects(spec?.selector.matchLabels, ownLabels)) &&
      `the new pods would have the names or labels of the old ones: call this EtcdCluster ${name}-ts`,
  ];
}

function ofFlags({ flags }: CredentialSearch) {
  const unsafe = {
    'disaster-recovery':
      'a restarting pod could restore an old snapshot: set disasterRecovery.enabled=false',
    'start-from-snapshot':
      'a restarting pod could restore an old snapshot: set startFromSnapshot.enabled=false',
    'enable-v2': 'etcd-ts has no v2 API: move its clients to v3, and remove the setting',
    'force-new-cluster': 'a restarting pod would split the cluster: remove the setting',
  };
  const restricting = [
    'client-crl-file',
    'peer-crl-file',
    'client-cert-allowed-hostname',
    'peer-cert-allowed-hostname',
  ];
  return [
    ...Object.entries(unsafe).map(
      ([flag, why]) => isOn(flags.get(flag)) && `${flag} is on, and ${why}`,
    ),
    ...restricting.map(
      (flag) => flags.has(flag) && `${flag} cannot be carried over: remove the setting`,
    ),
    !new RegExp(`:${ports.client}\\b`).test(flags.get('listen-client-urls') ?? '') &&
      `the new members serve clients on port ${ports.client} only: add it to listen-client-urls`,
  ];
}

/**
 * The flags that are not carried over as options: a member's identity, its certificates, and the
 * variables of Bitnami's scripts.
 */
const unlisted =
  /^(name|data-dir|wal-dir|initial-(cluster|advertise).*|(listen|advertise)-(client|peer)-urls|(peer-)?(cert-file|key-file|trusted-ca-file|client-cert-auth|cert-allowed-cn)|root-password.*|on-k8s|cluster-domain|disaster-recovery|start-from-snapshot)$/;

const quotaFlag = 'quota-backend-bytes';

/**
 * Options that the spec sets are not inherited, here or in the pod, so that the manifest can also
 * remove them later.
 */
function optionsOf(search: CredentialSearch, quotaBytes: number): readonly string[] {
  const { flags, carriedOver, dropped } = search;
  const options: string[] = [];
  for (const [flag, old] of flags) {
    if (unlisted.test(flag)) continue;
    if (flag !== 'auth-token' && optionValue(search.cluster.spec.etcdOptions, flag) !== undefined)
      continue;
    const value = flag === quotaFlag && quotaBytes > 0 ? String(quotaBytes) : old;
    const option = `--${flag}=${flag === 'auth-token' ? tokenOption(search, old) : value}`;
    const complaint =
      flag === 'log-outputs' ? '--log-outputs: members log to stderr' : optionError(option);
    if (complaint !== undefined) dropped.push(complaint.startsWith('--') ? complaint : flag);
    else {
      options.push(literal(option)); // It has been expanded once already.
      carriedOver.push(value === old ? option : `${option} (1.5 times the old quota or volume)`);
    }
  }
  return options;
}

function volumeOf(
  { cluster, container, flags, carriedOver, obstacles }: CredentialSearch,
  { spec }: V1StatefulSet,
): Source['volume'] & { readonly quotaBytes: number } {
  const mount = mountOf(container, flags.get('data-dir') ?? '');
  const claim = spec?.volumeClaimTemplates?.find(
    ({ metadata }) => metadata?.name === mount?.name,
  )?.spec;
  const oldSize = claim?.resources?.requests?.['storage'] ?? '0';
  // The same keys take up to 1.5 times as much room as in Go etcd, and a snapshot needs room for a
  // second copy.
  const quotaBytes = Math.ceil(1.5 * Math.min(Number(flags.get(quotaFlag) ?? 0), bytesOf(oldSize)));
  const neededBytes = volumeBytesFor(
    Number(optionValue(cluster.spec.etcdOptions, quotaFlag) ?? quotaBytes),
  );
  const size = neededBytes > bytesOf(oldSize) ? `${Math.ceil(neededBytes / 2 ** 30)}Gi` : oldSize;
  const why = size === oldSize ? '' : ' (room for twice the quota)';
  const className = claim?.storageClassName;
  const usedClass = cluster.spec.storageSpec.storageClassName ?? className;
  if (claim === undefined)
    obstacles.push(
      'the data is not on a volumeClaimTemplate, so a rollback would be impossible: restore a backup instead',
    );
  else
    carriedOver.push(
      `volumes${usedClass ? ` of class ${usedClass}` : ''} with ${size}${why}, ` +
        `or spec.storageSpec.volumeSizeRequest if that is more`,
    );
  return { size, className, quotaBytes, confirmedSize: cluster.spec.storageSpec.volumeSizeRequest };
}

function servicesOf(
  search: CredentialSearch,
  { services, pods, statefulSet }: Installation,
): readonly OldService[] {
  const { cluster, container, found, obstacles } = search;
  const headless = statefulSet.spec?.serviceName;
  const portName = container.ports?.find(
    ({ containerPort }) => containerPort === ports.client,
  )?.name;
  const old = services.flatMap(({ metadata, spec = {} }) => {
    const { name = '', annotations: all = {} } = metadata ?? {};
    if ([clientServiceName(cluster), peerServiceName(cluster)].includes(name)) {
      obstacles.push(`this EtcdCluster needs the name of Service ${name}: give it another name`);
    }
    const target = spec.ports
      ?.map(({ port, targetPort = port }) => targetPort)
      .find((one) => one === ports.client || one === portName);
    const isSelecting =
      spec.selector && pods.some((pod) => selects(spec.selector, pod.metadata?.labels));
    if (!isSelecting || (target === undefined && name !== headless)) return [];
    if (spec.clusterIP !== 'None' && target !== ports.client && target !== 'client') {
      obstacles.push(
        `the new pods have no port named ${target}: set targetPort ${ports.client} in Service ${name}`,
      );
    }
    found.push(`Service ${name} (${spec.clusterIP === 'None' ? 'headless' : spec.clusterIP})`);
    const { 'kubectl.kubernetes.io/last-applied-configuration': _, ...annotations } = all;
    return [{ name, annotations, spec }];
  });
  if (!old.some(({ name, spec }) => name === headless && spec.clusterIP === 'None')) {
    obstacles.push(`the pods have no names: create the headless Service ${headless}`);
  }
  return old;
}

function checkCopies({ copies, secrets, carriedOver, obstacles }: CredentialSearch): void {
  for (const [name, keys] of Object.entries(copies)) {
    for (const [key, from] of Object.entries(keys)) {
      const text = secretText(secrets, from);
      carriedOver.push(`${from.key} of Secret ${from.name}, copied to Secret ${name}`);
      if (!text) obstacles.push(`Secret ${from.name} has no key ${from.key}: create it`);
      else if (text.includes('\uFFFD'))
        obstacles.push(`${from.key} of Secret ${from.name} is binary: replace it with text`);
      else if (secrets.has(name) && secretText(secrets, { name, key }) !== text) {
        obstacles.push(
          `Secret ${name} exists with another ${key}: delete it, or give this EtcdCluster another name`,
        );
      }
    }
  }
}
