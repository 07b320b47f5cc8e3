/** The cluster state that `etcd-ts status` collects, and its diagnosis. This file does no I/O. */
import { type Finding, nearlyFullShare, storeWarnings } from '../../base/reports/fullness.ts';
import { damagedMessage } from '../../proto/errors.ts';
import type { StatusResponse } from '../../proto/generated/etcdserverpb.ts';
import type { ReplicaRecord } from '../../proto/generated/replicapb.ts';
import { formatId } from '../../proto/ids.ts';

export type MemberView = {
  readonly id: bigint;
  /** Empty until it has started for the first time. */
  readonly name: string;
  readonly isLearner: boolean;
  /** The endpoint that was queried, or would have been. */
  readonly endpoint: string;
  /** Undefined if the member did not respond; `error` gives the reason. */
  readonly status: StatusResponse | undefined;
  /** Why it does not serve; empty when it does. */
  readonly error: string;
  readonly alarms: readonly string[];
};

export type ClusterView = {
  readonly clusterId: bigint;
  readonly members: readonly MemberView[];
  /** Set while the cluster is a replica, that is, a read-only live copy of another cluster. */
  readonly replica?: ReplicaRecord;
  /** Whether the members are local processes that `etcd-ts up` manages. */
  readonly isManaged?: boolean;
};

export const managedByUpAdvice =
  'leave the members to "etcd-ts up"; its output says if you must act';

/**
 * Replaces the advice if `up` runs the members, because starting, removing or promoting a member by
 * hand would get in the way of `up`.
 */
function unlessManagedByUp({ isManaged }: ClusterView, advice: string): string {
  return isManaged ? managedByUpAdvice : advice;
}

/** A lag up to this many entries is normal replication delay, not a problem. */
const behindMax = 5_000;
const unusedBytesWorthwhile = 100 * 1024 * 1024;

export function leaderOf({ members }: ClusterView): MemberView | undefined {
  return members.find(({ id, status }) => status !== undefined && status.leader === id);
}

export type Lag = { readonly entries: number; readonly revisions: number };

/** How far a member lags behind the most advanced one. */
export function lagOf({ members }: ClusterView, member: MemberView): Lag | undefined {
  const { status } = member;
  if (status === undefined) return undefined;
  const most = (of: (one: StatusResponse) => number): number =>
    Math.max(...members.map((one) => (one.status === undefined ? 0 : of(one.status))));
  const revision = (one: StatusResponse): number => one.header?.revision ?? 0;
  return {
    entries: most((one) => one.raftAppliedIndex) - status.raftAppliedIndex,
    revisions: most(revision) - revision(status),
  };
}

/** The problems that make the cluster unhealthy, worst first. */
export function problemsOf(view: ClusterView): Finding[] {
  const { members } = view;
  const alarms = new Set(members.flatMap((member) => member.alarms));
  return [
    ...quorumProblem(view),
    ...(alarms.has('CORRUPT') ? [corrupt(view)] : []),
    ...(alarms.has('NOSPACE') ? [noSpace(members)] : []),
    ...members.flatMap((member) => memberProblem(view, member)),
  ];
}

function quorumProblem(view: ClusterView): Finding[] {
  const voters = view.members.filter(({ isLearner }) => !isLearner);
  const needed = Math.floor(voters.length / 2) + 1;
  const there = voters.filter(({ status }) => status !== undefined).length;
  if (there < needed) {
    const what = `${there} of ${voters.length} voting members answer, but writes need ${needed}`;
    const next =
      'start the others again; if their data is lost for good, start the one with the most ' +
      'data with --force-new-cluster-once=WORD (Go etcd: once with --force-new-cluster)';
    return [{ what, next: unlessManagedByUp(view, next) }];
  }
  if (leaderOf(view) !== undefined) return [];
  const next =
    'wait for the election; if it does not finish, check the network between the members';
  return [{ what: 'there is no leader, so writes fail', next }];
}

function corrupt(view: ClusterView): Finding {
  const names = view.members.filter(({ alarms }) => alarms.includes('CORRUPT')).map(nameOf);
  return {
    what: `${names.join(', ')} has different data from the rest`,
    next: unlessManagedByUp(
      view,
      'compare with "etcd-ts ctl endpoint hashkv --cluster", then replace that member',
    ),
  };
}

function noSpace(members: readonly MemberView[]): Finding {
  const alarmed = members.filter(({ alarms }) => alarms.includes('NOSPACE'));
  const names = alarmed.map(nameOf);
  const isWithinQuota = ({ status }: MemberView): boolean =>
    status !== undefined && status.dbSize < status.dbSizeQuota * nearlyFullShare;
  if (alarmed.every(isWithinQuota)) {
    return {
      what: `${names.join(', ')} has raised NOSPACE well below its quota: writes are refused`,
      next:
        'unless you have just made room, the volume is nearly full: enlarge it, or delete what is ' +
        'not needed and run "etcd-ts ctl compaction REVISION"; then "etcd-ts ctl alarm disarm"',
    };
  }
  return {
    what: `the database of ${names.join(', ')} has reached its quota: writes are refused`,
    next:
      'delete what is not needed, then "etcd-ts ctl compaction REVISION", ' +
      '"etcd-ts ctl defrag --cluster" and "etcd-ts ctl alarm disarm"; ' +
      'or start with a larger --quota-backend-bytes',
  };
}

function isDamaged({ status }: MemberView): boolean {
  return status?.errors.includes(damagedMessage) === true;
}

function damaged(view: ClusterView, member: MemberView): Finding {
  const what = `${member.name} has found damage in its store; its log has the finding`;
  const isSound = (other: MemberView): boolean => !other.isLearner && !isDamaged(other);
  if (!view.members.some(isSound)) {
    const next =
      'no voter has a sound copy: restore a backup, or stop the member and salvage its store ' +
      'with "etcd-ts db surgery"; docs/damaged-data.md has the steps';
    return { what, next };
  }
  const next =
    `once the others are healthy, "etcd-ts ctl member remove ${formatId(member.id)}", ` +
    'and add it again with an empty data directory; keep the old one';
  return { what, next: unlessManagedByUp(view, next) };
}

function memberProblem(view: ClusterView, member: MemberView): Finding[] {
  const { id, name, status, error, endpoint, alarms } = member;
  if (name === '') {
    const remove = `"etcd-ts ctl member remove ${formatId(id)}"`;
    const next = `start it with --initial-cluster-state=existing, or ${remove}`;
    return [
      {
        what: `${nameOf(member)} was added and has never started`,
        next: unlessManagedByUp(view, next),
      },
    ];
  }
  if (status === undefined) {
    const next = unlessManagedByUp(view, 'restart it, or check the network connection to it');
    return [{ what: `${name} does not answer at ${endpoint}: ${error}`, next }];
  }
  if (isDamaged(member)) return [damaged(view, member)];
  if (error !== '' && alarms.length === 0 && leaderOf(view) !== undefined) {
    return [{ what: `${name} does not serve: ${error}`, next: 'check its log' }];
  }
  const { entries = 0 } = lagOf(view, member) ?? {};
  if (entries <= behindMax) return [];
  const next = 'check its disk and network; it catches up automatically once they recover';
  return [{ what: `${name} is ${entries} entries behind`, next }];
}

/** Findings that are worth reporting but do not make the cluster unhealthy. */
export function notesOf(view: ClusterView): Finding[] {
  const { members } = view;
  const versions = new Set(members.flatMap(({ status }) => status?.version ?? []));
  const mixed = {
    what: `members have different versions: ${[...versions].sort().join(', ')}`,
    next: unlessManagedByUp(view, 'replace the older ones, one after the other'),
  };
  return [
    ...(versions.size > 1 ? [mixed] : []),
    ...members.flatMap((one) => memberNotes(view, one)),
  ];
}

function memberNotes(view: ClusterView, member: MemberView): Finding[] {
  const { id, status, isLearner, alarms } = member;
  const notes: Finding[] = [];
  if (status === undefined) return notes;
  const { dbSize, dbSizeInUse } = status;
  const name = nameOf(member);
  if (isLearner) {
    const next = `when it has caught up: "etcd-ts ctl member promote ${formatId(id)}"`;
    notes.push({
      what: `${name} is a learner and has no vote`,
      next: unlessManagedByUp(view, next),
    });
  }
  if (!alarms.includes('NOSPACE')) notes.push(...storeWarnings(name, status));
  if (dbSize - dbSizeInUse > Math.max(unusedBytesWorthwhile, dbSize / 2)) {
    const next = '"etcd-ts ctl defrag", one member after the other';
    notes.push({ what: `most of the database file of ${name} is unused`, next });
  }
  return notes;
}

export function nameOf({ id, name }: MemberView): string {
  return name === '' ? `member ${formatId(id)}` : name;
}
