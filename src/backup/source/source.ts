/**
 * Finds the members of the cluster that is backed up, and probes them for the facts that show
 * whether the cluster was restored since an earlier backup.
 *
 * One such fact is a member's origin: an id and a kind (such as `founded` or `restored`), which an
 * etcd-ts member records when its data directory is made. A `Mark` is the part of a probe that is
 * stored with a backup.
 */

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
  /**
   * An upper bound for the raft index minus the revision. `mark.indexAhead` is the lower bound.
   * That difference never falls unless the cluster is restored.
   */
  readonly indexAheadMost: number;
  /** The origin of each member that reported one, beginning with this member's if it has one. */
  readonly origins: readonly OriginResponse[];
  /** Set if this member has an origin, but some other member did not answer. */
  readonly lacksOrigins: boolean;
  /**
   * Whether the member has the backup's keys; undefined if a compaction prevents the comparison.
   */
  hasHash(metadata: BackupMetadata): Promise<boolean | undefined>;
};

/** A short timeout for other members, whose answers are useful but not worth a long wait. */
export const otherMemberMs = 2_000;

/**
 * If a proxy picks one of five members at random for each call, this many calls all miss a given
 * member once in 1,000 times.
 */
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
 * Finds the members with a short timeout. That may find none, as with a slow member, a learner or a
 * proxy. Then the first endpoint that answers is taken as the only member, and gets the full
 * timeout of the flags.
 */
export async function findMembers(source: Source, given?: readonly string[]): Promise<ClusterView> {
  const endpoints = given ?? (await source.session.settings()).endpoints;
  // A login waits for its member, so with the usual timeout an absent member would delay every
  // search by `--dial-timeout`.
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
 * Repeats a call until `memberId` answers it, because a proxy may choose another member for each
 * call. If one member confirmed that it has every write, and a lagging member then gave its
 * revision, the revision would seem to have gone back, as after a restore.
 */
async function answerOf<T extends Answer | undefined>(memberId: bigint, ask: () => Promise<T>) {
  for (let tries = 0; tries < triesPerAnswerMax; tries += 1) {
    const answer = await ask();
    if (answer === undefined || (answer.header?.memberId ?? 0n) === memberId) return answer;
  }
  throw new Error('the connection changed members while one was asked');
}

type Answer = { readonly header?: ResponseHeader | undefined };

/** Probes the member at `connection`, and asks the members in `others` for their origins. */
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
  // The revision and the indexes in one answer are not read at the same moment. Two answers give a
  // lower and an upper bound for their difference.
  const [before, after] = [await status(), await status()];
  const { clusterId = 0n, revision = 0 } = after.header ?? {};
  // A Go member has no origin, but in a mixed cluster the other members' origins still identify the
  // cluster's data.
  const { answers, isAnySilent } = await originsOfOthers(source, others, memberId);
  // Check the origin again. The connection may have reconnected to a restarted process with other
  // data.
  if (own !== undefined && own.id !== (await answerOf(memberId, origin))?.id) {
    throw new Error('its data changed while it was asked');
  }
  const origins = [own, ...answers].flatMap((one) => {
    return one?.header?.clusterId === clusterId ? [one] : [];
  });
  const ids = origins.map(({ header, id }) => [formatId(header?.memberId ?? 0n), id] as const);
  const isCurrent = (confirmed?.header?.revision ?? 0) > 0;
  return {
    memberId,
    clusterId: formatId(clusterId),
    revision,
    isCurrent,
    origins,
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

async function originsOfOthers(source: Source, others: readonly MemberView[], memberId: bigint) {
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
  return { answers, isAnySilent };
}

/**
 * Undefined for a server that lacks the call, such as Go etcd, and for callers who are not root.
 */
async function originAt(
  connection: Connection,
  deadline: number,
): Promise<OriginResponse | undefined> {
  const origin = await connection.call(methods.Data.Origin, {}, deadline).catch(refusedOnly);
  return origin?.id === '' ? undefined : origin;
}

/** Ignores an error with which the server refused a call, and rethrows if there was no answer. */
export function refusedOnly(error: unknown): undefined {
  if (!(error instanceof CallError) || error.isUnanswered) throw error;
}
