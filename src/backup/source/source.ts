/** The cluster that is backed up: its members, and what tells which history they have. */

import { hashTimeoutMs } from '../../base/store-hashes.ts';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { currentHeader } from '../../client/current-revision.ts';
import type { ClusterView, MemberView } from '../../command-support/cluster/cluster-view.ts';
import { inspectCluster } from '../../command-support/cluster/inspect-cluster.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import type { Session } from '../../command-support/session/session.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { ResponseHeader } from '../../proto/generated/etcdserverpb.ts';
import type { OriginResponse } from '../../proto/generated/etcdtspb.ts';
import { formatId } from '../../proto/ids.ts';
import type { BackupMetadata } from '../destination/metadata.ts';
import type { Mark } from '../destination/record.ts';

export type Source = {
  readonly session: Pick<Session, 'settings' | 'connect'>;
  /** How long a member may take to answer: the longer of the two timeout flags. */
  readonly answerMs: number;
};

/** What one member reports about its cluster. */
export type MemberProbe = {
  readonly memberId: bigint;
  readonly clusterId: string;
  readonly revision: number;
  readonly term: number;
  /** A quorum has confirmed that the member has every acknowledged write. */
  readonly isCurrent: boolean;
  readonly mark: Mark;
  /** The raft index minus the revision is at most this, and at least `mark.indexAhead`. */
  readonly indexAheadMost: number;
  /** The origin of each member that reported one, beginning with this member's if it has one. */
  readonly origins: readonly OriginResponse[];
  /** This member has an origin, and another one did not answer. */
  readonly lacksOrigins: boolean;
  /** Whether the member has the backup's keys; undefined if a compaction prevents the comparison. */
  hasHash(metadata: BackupMetadata): Promise<boolean | undefined>;
};

/** Other members are useful, but not worth a wait. */
export const otherMemberMs = 2_000;

/** A proxy that draws one of five members for each call misses one this often once in 1,000 times. */
const triesPerAnswerMax = 32;

export function sourceOf({ session, flags }: Call): Source {
  const timeouts = ['dial-timeout', 'command-timeout'].map((name) => flags.number(name));
  return { session, answerMs: Math.max(otherMemberMs, ...timeouts) };
}

export function deadlineOf({ answerMs }: Source): number {
  return Date.now() + answerMs;
}

export function hashDeadlineOf({ answerMs }: Source, storeBytes = 0): number {
  return Date.now() + Math.max(answerMs, hashTimeoutMs(storeBytes));
}

/**
 * Finds the members. Where a quick look finds none, as with a slow member, a learner or a proxy,
 * the endpoints themselves are taken and get all the time that the flags allow.
 */
export async function findMembers(source: Source, given?: readonly string[]): Promise<ClusterView> {
  const endpoints = given ?? (await source.session.settings()).endpoints;
  // A login waits for its member, so an absent one would hold every look up for `--dial-timeout`.
  const quick = {
    settings: () => source.session.settings(),
    connect: (some?: readonly string[]) => source.session.connect(some, otherMemberMs),
  };
  const view = await inspectCluster(quick, endpoints).catch((error: Error) => error);
  if (!(view instanceof Error) && view.members.some(({ status }) => status)) return view;
  const direct = async (endpoint: string): Promise<ClusterView> => {
    const status = await askOnce(source, endpoint, (connection) => {
      return connection.call(methods.Maintenance.Status, {}, deadlineOf(source));
    });
    const { memberId: id = 0n, clusterId = 0n } = status.header ?? {};
    const member = { id, name: endpoint, isLearner: false, endpoint, status, error: '' };
    return { clusterId, members: [{ ...member, alarms: [] }] };
  };
  return await Promise.any(endpoints.map(direct)).catch(({ errors }: AggregateError) => {
    const { message } = view instanceof Error ? view : (errors[0] as Error);
    throw new Failure(exitCodes.badConnection, `no member answers: ${message}`);
  });
}

async function askOnce<T>(
  { session }: Source,
  endpoint: string,
  ask: (connection: Connection) => Promise<T>,
): Promise<T> {
  const connection = await session.connect([endpoint]);
  return await ask(connection).finally(() => connection.close());
}

/**
 * Repeats a call until `memberId` answers it, since a proxy may choose a member for each call. The
 * figures of a member that lags, beside another's word that they are current, look like a restore.
 */
async function answerOf<T extends Answer | undefined>(memberId: bigint, ask: () => Promise<T>) {
  for (let tries = 0; tries < triesPerAnswerMax; tries += 1) {
    const answer = await ask();
    if (answer === undefined || (answer.header?.memberId ?? 0n) === memberId) return answer;
  }
  throw new Error('the connection changed members while one was asked');
}

type Answer = { readonly header?: ResponseHeader | undefined };

/** Asks the member at `connection`, and `others` for their origins. */
export async function probeMember(
  source: Source,
  connection: Connection,
  others: readonly MemberView[] = [],
): Promise<MemberProbe> {
  const anyStatus = () => connection.call(methods.Maintenance.Status, {}, deadlineOf(source));
  const origin = () => originAt(connection, deadlineOf(source));
  const read = () =>
    currentHeader(connection, source.answerMs).then(
      (header) => ({ header }),
      () => undefined,
    );
  const [own, first] = [await origin(), await anyStatus()];
  const memberId = (own ?? first).header?.memberId ?? 0n;
  const status = () => answerOf(memberId, anyStatus);
  const confirmed = first.leader === 0n ? undefined : await answerOf(memberId, read);
  // An answer's revision and indexes are not of one moment, so two answers bound the difference.
  const [before, after] = [await status(), await status()];
  const { clusterId = 0n, revision = 0 } = after.header ?? {};
  // Go etcd has no origin, but the other members of a mixed cluster tell its history.
  const asked = others
    .filter((one) => one.status !== undefined && one.id !== memberId)
    .map(({ endpoint }) =>
      askOnce(source, endpoint, (other) => originAt(other, Date.now() + otherMemberMs)),
    );
  const settled = await Promise.allSettled(asked);
  const answers = settled.map((one) => (one.status === 'fulfilled' ? one.value : undefined));
  const isAnySilent =
    others.some((one) => one.status === undefined && one.id !== memberId) ||
    settled.some((one) => one.status === 'rejected');
  // A connection outlives the process at its other end, and the next may have other data.
  if (own !== undefined && own.id !== (await answerOf(memberId, origin))?.id) {
    throw new Error('its data changed while it was asked');
  }
  const origins = [own, ...answers].flatMap((one) => {
    return one?.header?.clusterId === clusterId ? [one] : [];
  });
  const ids = origins.map(({ header, id }) => [formatId(header?.memberId ?? 0n), id] as const);
  const isCurrent = (confirmed?.header?.revision ?? 0) > 0;
  return {
    ...{ memberId, clusterId: formatId(clusterId), revision, isCurrent, origins },
    lacksOrigins: own !== undefined && isAnySilent,
    term: after.raftTerm,
    mark: {
      revision,
      // A member without a quorum may have raised its term alone.
      term: isCurrent ? after.raftTerm : 0,
      indexAhead: before.raftAppliedIndex - revision,
      origins: Object.fromEntries(ids),
    },
    indexAheadMost: after.raftIndex - (before.header?.revision ?? 0),
    hasHash: async (metadata) => {
      const asking = connection.call(
        methods.Maintenance.HashKV,
        { revision: metadata.revision },
        hashDeadlineOf(source, after.dbSize),
      );
      const found = await asking.catch(refusedOnly);
      return found?.compactRevision === metadata.compactRevision
        ? found.hash === metadata.hash
        : undefined;
    },
  };
}

/** Undefined for a server that lacks the call, such as Go etcd, and for callers who are not root. */
async function originAt(
  connection: Connection,
  deadline: number,
): Promise<OriginResponse | undefined> {
  const origin = await connection.call(methods.Data.Origin, {}, deadline).catch(refusedOnly);
  return origin?.id === '' ? undefined : origin;
}

/** Swallows a server's refusal, and rethrows the lack of an answer. */
export function refusedOnly(error: unknown): undefined {
  if (!(error instanceof CallError) || error.isUnanswered) throw error;
}
