/** What the model of Kubernetes and etcd in operator-world.ts consists of. */
import type { MemberBirth, MemberPlan, MemberTls } from '../../../src/operator/api/member-plan.ts';
import type { RestoreSource } from '../../../src/operator/api/restore-spec.ts';
import type { ListedMember, Observed } from '../../../src/operator/model/observed.ts';
import { bytesOf } from '../../../src/operator/resources/quantity.ts';

export type Workload = {
  uid: string;
  ordinal: number;
  birth: MemberBirth;
  templateHash: string;
  image: string;
  volumeId: string;
  tls: MemberTls | undefined;
  recovery: string | undefined;
  restore: RestoreSource | undefined;
  deleting: boolean;
  volumeBytes: number | undefined;
  /** Of its template: another one is another process. */
  revision: string;
};
export type Volume = {
  id: string;
  /** What was asked for; the disk itself takes a moment. */
  sizeRequest: string;
  bytes: number;
  retained: boolean;
  deleting: boolean;
  /** By trouble, not by the operator. */
  wiped: boolean;
  /** Left by an earlier cluster of the name, which is this one before it was made again. */
  isEarlier: boolean;
  origin: string;
  memberId: bigint;
  index: number;
  term: number;
  /** Its data is of the cluster that there is, not of one that another went on from. */
  isOfLast: boolean;
  /** The word for which its member has gone on alone. */
  recovery: string | undefined;
  /** Of the cluster in whose place it was made. */
  replaces: string | undefined;
};
export type Instance = {
  uid: string;
  recovery: string | undefined;
  tls: MemberTls | undefined;
  hash: string;
  revision: string;
  gated: boolean;
  ticksToRun: number;
  stopping: number;
  stoppedByOperator: boolean;
  memberId: bigint;
  exited: boolean;
  restarts: number;
  lastWords: string;
  /** As its pod has it: a corrected one comes with the next. */
  restore: RestoreSource | undefined;
  restored: boolean;
};
export type Listed = {
  id: bigint;
  name: string;
  peerUrl: string;
  isLearner: boolean;
  hasServed: boolean;
};

const stuckReason = 'CrashLoopBackOff';

export function emptyVolume(id: string, sizeRequest = ''): Volume {
  const fresh = { retained: false, deleting: false, wiped: false, isEarlier: false, origin: '' };
  const log = { index: 0, term: 0, isOfLast: false };
  const disk = { sizeRequest, bytes: bytesOf(sizeRequest) };
  return { id, ...disk, ...fresh, ...log, memberId: 0n, recovery: undefined, replaces: undefined };
}

export function isOutdated(instance: Instance, workload: Workload): boolean {
  return (
    instance.revision !== workload.revision ||
    (workload.birth.initialClusterState === 'new' && instance.restore !== workload.restore) ||
    (workload.recovery !== undefined && instance.recovery !== workload.recovery)
  );
}

export function quorum(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** False when it is not more. */
export function askForMore(volume: Volume, sizeRequest: string): boolean {
  const isMore = bytesOf(sizeRequest) > bytesOf(volume.sizeRequest);
  volume.sizeRequest = sizeRequest;
  return isMore;
}

export function workloadOf(plan: MemberPlan, uid: string): Workload {
  const { ordinal, birth, templateHash, image, volumeId, tls, recovery, restore } = plan;
  const { volumeBytes, quotaBytes } = plan;
  const given = { ordinal, birth, templateHash, image, volumeId, tls, recovery, restore };
  const revision = `${templateHash} ${quotaBytes}`;
  return { uid, ...given, volumeBytes, revision, deleting: false };
}

export function listOf(members: readonly Listed[]): readonly ListedMember[] {
  return members.map(({ id, name, peerUrl, isLearner }) => {
    return { id, name, peerUrls: [peerUrl], clientUrls: [], isLearner };
  });
}

export function containerOf({ exited, memberId, lastWords }: Instance) {
  if (exited) return { state: 'terminated', reason: 'Error', exitCode: 1 } as const;
  if (memberId !== 0n) return { state: 'running', startedMs: 0 } as const;
  const reason = lastWords === '' ? 'ContainerCreating' : stuckReason;
  return { state: 'waiting', reason } as const;
}

/** What members that hear no leader say of their logs. */
export function logEndsOf(
  world: {
    readonly instances: ReadonlyMap<string, Instance>;
    readonly leader: bigint;
    readonly term: number;
  },
  volumeOf: (id: bigint) => Volume | undefined,
): Observed['streams'] {
  const { instances, leader, term } = world;
  if (leader !== 0n) return [];
  return [...instances].flatMap(([memberName, { uid: instanceUid, memberId, stopping }]) => {
    const volume = volumeOf(memberId);
    if (memberId === 0n || stopping > 0 || volume === undefined) return [];
    const last = {
      ...{ memberId, leader: 0n, term, appliedIndex: volume.index },
      ...{ lastTerm: volume.term, lastIndex: volume.index, storageWarnings: [] },
      ...{ millisSinceLeaderHeard: 0, receivedMs: 0 },
    };
    return [{ memberName, instanceUid, state: { kind: 'connected', sinceMs: 0 }, last }];
  });
}
