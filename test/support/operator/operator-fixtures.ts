/** Builds complete EtcdClusters and observations from a test's overrides. */
import type { OutageCause } from '../../../src/base/reports/outage.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { parseEtcdCluster } from '../../../src/operator/api/parse.ts';
import type {
  MemberBootstrap,
  MemberPlan,
  MemberTemplate,
} from '../../../src/operator/core/member-plan.ts';
import type {
  ObservedStream,
  StorageWarning,
} from '../../../src/operator/core/observed/failover.ts';
import type { ObservedVolume } from '../../../src/operator/core/observed/storage.ts';
import type {
  ListedMember,
  MemberReport,
  Observed,
  ObservedPod,
  ObservedWorkload,
} from '../../../src/operator/core/observed.ts';
import { isInMemory } from '../../../src/operator/core/state.ts';
import type { ReconcileSettings, StepInput } from '../../../src/operator/core/step.ts';
import { memberImage } from '../../../src/operator/core/template/image.ts';
import { templateHash } from '../../../src/operator/core/template/template.ts';
import { maybeOrdinal } from '../../../src/operator/resources/names.ts';
import { kubectlAdvice, podAddresses } from '../../../src/operator/resources/pod-settings.ts';

export const startMs = Date.UTC(2026, 10, 1);

export const podSettings: ReconcileSettings = {
  defaultImage: 'registry.example/etcd-ts:v0.9.0',
  fastFailover: true,
  addresses: podAddresses,
  advice: kubectlAdvice,
};

/**
 * The cluster `main` with this spec. Its ports are plain unless the spec asks for TLS, because the
 * fixtures' members' are.
 */
export function clusterOf(...given: Parameters<typeof writtenCluster>): EtcdCluster {
  const cluster = writtenCluster(...given);
  const { clusterDomain, client, peer } = cluster.spec.tls ?? {};
  if (cluster.spec.bootstrap?.adopt || cluster.status?.takeover) return cluster;
  const tls = {
    clusterDomain,
    client,
    peer,
    ...(!peer && { isPeerDisabled: true as const }),
    ...(!client && { isClientDisabled: true as const }),
  };
  return { ...cluster, spec: { ...cluster.spec, tls } };
}

/** The cluster `main`, as its manifest with this spec would be parsed. */
export function writtenCluster(
  spec: object,
  more: { status?: Partial<EtcdClusterStatus> } = {},
): EtcdCluster {
  const parsed = parseEtcdCluster({
    apiVersion: 'etcd-ts.dev/v1alpha1',
    kind: 'EtcdCluster',
    metadata: { name: 'main', namespace: 'db', uid: 'uid-main', generation: 1 },
    spec,
    ...(more.status && { status: { observedGeneration: 1, ...more.status } }),
  });
  if (parsed.kind === 'refused') throw new Error(parsed.problems.join('; '));
  return parsed.cluster;
}

export function hashOf(cluster: EtcdCluster, more: Partial<MemberTemplate> = {}): string {
  return templateHash(cluster, { ...templateOf(cluster), ...more });
}

/** The template of a new cluster without TLS. */
export function templateOf(cluster: EtcdCluster): MemberTemplate {
  const { etcdOptions, podTemplate, storageSpec } = cluster.spec;
  const memorySize = isInMemory(cluster) ? storageSpec.volumeSizeRequest : undefined;
  return { image: imageOf(cluster), etcdOptions, podTemplate, memorySize };
}

/** The image that a new cluster would run. */
export function imageOf(cluster: EtcdCluster): string {
  return memberImage(cluster, podSettings.defaultImage, undefined);
}

export function bootstrapOf(cluster: EtcdCluster, names: readonly string[]): MemberBootstrap {
  return {
    initialCluster: names.map((name) => ({ name, peerUrl: addressOf(cluster, name).peerUrl })),
    initialClusterState: (cluster.status?.clusterID ?? '') === '' ? 'new' : 'existing',
    initialClusterToken: cluster.metadata.uid,
  };
}

export function planOf(cluster: EtcdCluster, name: string, names: readonly string[]): MemberPlan {
  return {
    name,
    ordinal: maybeOrdinal(cluster, name) ?? 0,
    bootstrap: bootstrapOf(cluster, names),
    ...addressOf(cluster, name),
    ...templateOf(cluster),
    workloadName: name,
    volumeId: `disk-${name}`,
    templateHash: hashOf(cluster),
  };
}

export function addressOf(
  cluster: EtcdCluster,
  name: string,
): { peerUrl: string; clientUrl: string } {
  return podAddresses.of(cluster, name);
}

/** Overrides for one member; the default is a healthy follower. */
export type MemberOptions = {
  readonly id?: bigint;
  readonly listed?: Partial<ListedMember> | false;
  readonly workload?: Partial<ObservedWorkload> | false;
  readonly volume?: Partial<ObservedVolume> | false;
  readonly pod?: Partial<ObservedPod> | false;
  readonly report?: Partial<MemberReport> | false | 'foreign';
};

/** `members` by name; ids are 1n, 2n, … in order and the first leads unless reports say otherwise. */
export function observedOf(
  cluster: EtcdCluster,
  members: Readonly<Record<string, MemberOptions>>,
  more: Partial<Observed> & { readonly isConfirmed?: boolean; readonly leader?: bigint } = {},
): Observed {
  const entries = Object.entries(members).map(([name, options], at) => ({
    name,
    options,
    id: options.id ?? BigInt(at + 1),
  }));
  const leader = more.leader ?? entries[0]?.id ?? 0n;
  const hash = hashOf(cluster);
  const listed = entries.flatMap(({ name, options, id }): ListedMember[] => {
    if (options.listed === false) return [];
    const { peerUrl } = addressOf(cluster, name);
    const plain = { id, name, peerUrls: [peerUrl], isLearner: false };
    return [{ ...plain, ...options.listed }];
  });
  const memberList = { isConfirmed: more.isConfirmed ?? true, members: listed };
  const names = entries.map(({ name }) => name);
  return {
    objects: [],
    takenNames: [],
    keptVolumes: [],
    foreignObjects: [],
    streams: [],
    workloads: entries.flatMap(({ name, options }) => {
      if (options.workload === false) return [];
      return [{ ...workloadOf(cluster, name, names, hash), ...options.workload }];
    }),
    volumes: entries.flatMap(({ name, options }) => {
      if (options.volume === false) return [];
      return [{ ...volumeOf(cluster, name), ...options.volume }];
    }),
    pods: entries.flatMap(({ name, options }) => {
      if (options.pod === false) return [];
      return [{ ...podOf(name, hash), ...options.pod }];
    }),
    views: entries.map(({ name, options, id }) => {
      const { report } = options;
      if (report === 'foreign') {
        return { kind: 'foreign', memberName: name, reason: 'a stranger answers' };
      }
      if (report === false || options.pod === false) {
        return { kind: 'unreachable', memberName: name, reason: 'connection refused' };
      }
      const isLearner = listed.find((one) => one.id === id)?.isLearner === true;
      const plain = reportOf(id, leader, isLearner ? undefined : memberList);
      return { kind: 'reported', memberName: name, report: { ...plain, isLearner, ...report } };
    }),
    ...more,
  };
}

export function workloadOf(
  cluster: EtcdCluster,
  name: string,
  names: readonly string[],
  templateHash: string,
): ObservedWorkload {
  return {
    memberName: name,
    name,
    uid: `workload-${name}`,
    ordinal: maybeOrdinal(cluster, name) ?? 0,
    bootstrap: bootstrapOf(cluster, names),
    templateHash,
    image: imageOf(cluster),
    isAltered: false,
    replicas: 1,
    revision: undefined,
    volumeId: `disk-${name}`,
    isBeingDeleted: false,
  };
}

export function volumeOf(cluster: EtcdCluster, name: string): ObservedVolume {
  return {
    memberName: name,
    name: `data-${name}-0`,
    id: `disk-${name}`,
    state: 'bound',
    isRetained: false,
    origin: '',
    isOwned: cluster.spec.storageSpec.retentionPolicy.whenDeleted === 'Delete',
    sizeRequest: cluster.spec.storageSpec.volumeSizeRequest,
    refusedSize: undefined,
  };
}

export function podOf(name: string, templateHash: string): ObservedPod {
  return {
    memberName: name,
    uid: `pod-${name}`,
    name: `${name}-0`,
    templateHash,
    revision: '',
    isReady: true,
    container: { state: 'running', startedMs: startMs },
    message: '',
    restartCount: 0,
    lastOutput: '',
    lastEnd: '',
    isFounder: false,
    isGated: false,
    isBeingDeleted: false,
    endsByMs: undefined,
    nodeName: 'node-a',
    isNodeGone: false,
  };
}

export function reportOf(
  id: bigint,
  leader: bigint,
  memberList: MemberReport['memberList'],
): MemberReport {
  return {
    clusterId: 0xc1n,
    memberId: id,
    leader,
    term: 2,
    raftIndex: 100,
    raftAppliedIndex: 100,
    revision: 50,
    version: '3.7.0',
    dbSize: 1_000,
    dbSizeInUse: 900,
    isLearner: false,
    alarms: [],
    errors: [],
    memberList,
  };
}

/** A stream to a member that said, `ageMs` ago, that it follows `leader`. */
export function streamOf(
  name: string,
  id: bigint,
  leader: bigint,
  more: {
    readonly state?: ObservedStream['state'];
    readonly ageMs?: number;
    readonly silenceMs?: number;
    readonly term?: number;
    readonly lastTerm?: number;
    readonly lastIndex?: number;
    readonly storageWarnings?: readonly StorageWarning[];
    readonly dataFormat?: number;
    readonly release?: string;
    readonly outage?: OutageCause;
    readonly damage?: string;
  } = {},
): ObservedStream {
  return {
    memberName: name,
    podUid: `pod-${name}`,
    state: more.state ?? { kind: 'connected', sinceMs: startMs - 60_000 },
    last: {
      memberId: id,
      leader,
      ...(more.outage && { outage: more.outage }),
      ...(more.damage && { damage: more.damage }),
      term: more.term ?? 2,
      lastTerm: more.lastTerm ?? 2,
      lastIndex: more.lastIndex ?? 100,
      millisSinceLeaderHeard: more.silenceMs ?? 20,
      storageWarnings: more.storageWarnings ?? [],
      dataFormat: more.dataFormat ?? 4,
      release: more.release ?? '0.10.0',
      receivedMs: startMs - (more.ageMs ?? 10),
    },
  };
}

export function inputOf(cluster: EtcdCluster, observed: Observed, nowMs = startMs): StepInput {
  return { cluster, observed, nowMs, settings: podSettings };
}
