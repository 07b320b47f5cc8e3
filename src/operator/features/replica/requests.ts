/**
 * The requests to promote a replica cluster, so that it takes writes. They are stored in the
 * replica's record, the replication state that its members keep. The follower, which is the process
 * that replays the source cluster's changes, answers them.
 *
 * The record has room for one request. So a request's ID also lists the hashes of the earlier
 * values of `spec.replica.promote` that asked for a planned promotion, newest first.
 */
import type { ReplicaSpec } from '../../api/cluster/replica.ts';
import { contentHash } from '../../resources/content-hash.ts';
import type { ReplicaRecord } from './observed.ts';

export type Promote = NonNullable<ReplicaSpec['promote']>;

/**
 * How many values the record remembers, because a rollback in Git may bring an earlier value back.
 */
const valuesMax = 16;
/** Marks the part of a request's ID that holds the hash and the time of a forced promotion. */
const forcedPrefix = 'force:';

/** The follower's only answer that refuses a forced promotion. */
export const objection = 'SourceAhead';
/** The refusals of a planned promotion that may mean that the source, or its data, is lost. */
export const mayNeedForce = ['Stopped', 'Failed', 'Expired', 'SourceBehind', 'OtherCluster'];

export function promotionRequestId(promote: Promote): string {
  return contentHash(promote);
}

export function valuesIn(record: ReplicaRecord | undefined): readonly string[] {
  return record?.request?.id.split(',').filter(Boolean) ?? [];
}

/** The ID of the next request. Without `first` it has only the earlier values. */
export function nextId(record: ReplicaRecord, ...first: readonly string[]): string {
  const earlier = valuesIn(record).filter((one) => !one.startsWith(forcedPrefix));
  return [...new Set([...first, ...earlier])].slice(0, valuesMax).join();
}

export function forcedId(record: ReplicaRecord, value: string, askedMs: number): string {
  return nextId(record, `${forcedPrefix}${value}:${askedMs}`);
}

/** The record's request, if it is the question that precedes a forced promotion. */
export function forcedRequest(record: ReplicaRecord | undefined) {
  const [first = ''] = valuesIn(record);
  if (record?.request === undefined || !first.startsWith(forcedPrefix)) return undefined;
  const [, value, askedMs] = first.split(':');
  return { request: record.request, value, askedMs: Number(askedMs) };
}
