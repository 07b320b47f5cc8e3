/**
 * The requests for a promotion in the replica's record. It has room for one, so a request's ID also
 * lists the earlier values of `spec.replica.promote` that asked for a planned one, newest first.
 */
import type { ReplicaSpec } from '../../api/cluster/replica.ts';
import { contentHash } from '../../resources/content-hash.ts';
import type { ReplicaRecord } from './observed.ts';

export type Promote = NonNullable<ReplicaSpec['promote']>;

/** How many values the record remembers. A rollback in Git brings one of the last few back. */
const valuesMax = 16;
/** Begins the part of an ID that has the value and the time of a forced request. */
const forcedPrefix = 'force:';

/** The follower's only answer that refuses a forced promotion. */
export const objection = 'SourceAhead';
/** The refusals of a planned promotion that a lost source, or one with lost data, causes. */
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

/** The record's request, if it came before a forced promotion. */
export function forcedRequest(record: ReplicaRecord | undefined) {
  const [first = ''] = valuesIn(record);
  if (record?.request === undefined || !first.startsWith(forcedPrefix)) return undefined;
  const [, value, askedMs] = first.split(':');
  return { request: record.request, value, askedMs: Number(askedMs) };
}
