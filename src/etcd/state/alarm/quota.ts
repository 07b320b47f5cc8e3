import { humanBytes } from '../../../base/text/human-bytes.ts';
import type { PutRequest, RequestOp, TxnRequest } from '../../../proto/generated/etcdserverpb.ts';
import type { Step } from '../../../proto/generated/replicapb.ts';
import { limits } from '../../config/limits.ts';

/** The fixed overheads that etcd charges for a put and for a lease. */
const putOverheadBytes = 256;
export const leaseGrantCost = 64;

export function putCost(request: Pick<PutRequest, 'key' | 'value'>): number {
  return putOverheadBytes + request.key.length + request.value.length;
}

/** The cost of the more expensive branch; ranges and deletes are free. */
export function txnCost(request: TxnRequest): number {
  return Math.max(branchCost(request.success), branchCost(request.failure));
}

/**
 * The cost of one step by which a replica (a live copy of another cluster) replays that cluster's
 * changes. Only puts have a cost, so a replica that is out of space still applies leases and
 * compactions.
 */
export function replayCost({ revision }: Step): number {
  let cost = 0;
  for (const change of revision?.changes ?? []) if (!change.isDeleted) cost += putCost(change);
  return cost;
}

function branchCost(ops: readonly RequestOp[]): number {
  let cost = 0;
  for (const { requestPut, requestTxn } of ops) {
    if (requestPut !== undefined) cost += putCost(requestPut);
    if (requestTxn !== undefined) cost += txnCost(requestTxn);
  }
  return cost;
}

/**
 * Whether `cost` more bytes fit; an undefined quota is unlimited. A free request always fits,
 * because it may be the delete that frees space.
 */
export function hasSpace(sizeBytes: number, cost: number, quotaBytes: number | undefined): boolean {
  return quotaBytes === undefined || cost === 0 || sizeBytes + cost < quotaBytes;
}

const mebibyte = 1024 * 1024;

/**
 * Suggests a quota, in whole MiB, such that the store fills `share` of it, but at most four fifths.
 */
export function quotaWithHeadroom(sizeBytes: number, share = 1): number {
  return Math.ceil(sizeBytes / Math.min(share, 0.8) / mebibyte) * mebibyte;
}

/**
 * Returns the quota that a store needs after its conversion from Go etcd, or undefined if the
 * current quota suffices. It suffices if a twentieth of it stays free, or if the store has not
 * grown. A database that was already full under Go etcd is converted as it is, so that it can be
 * compacted.
 */
export function quotaAfterConversion(
  etcdBytes: number,
  ownBytes: number,
  quotaBytes: number | undefined,
): number | undefined {
  if (quotaBytes === undefined || etcdBytes >= quotaBytes) return undefined;
  if (ownBytes <= Math.max(etcdBytes, 0.95 * quotaBytes)) return undefined;
  return quotaWithHeadroom(ownBytes, etcdBytes / quotaBytes);
}

export type QuotaNotice = {
  readonly level: 'info' | 'warn';
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
};

/** etcd's largest recommended quota. */
const quotaBytesRecommended = 8 * 1024 * 1024 * 1024;

/** etcd's startup log messages about `--quota-backend-bytes`. */
export function quotaNotices(setting: number): readonly QuotaNotice[] {
  const bytes = setting === 0 ? limits.quotaBytesDefault : setting;
  const fields = { 'quota-name': 'v3-applier', 'quota-size-bytes': bytes };
  if (setting < 0) return [{ level: 'info', message: 'disabled backend quota', fields }];
  const sized = { ...fields, 'quota-size': humanBytes(bytes) };
  if (setting === 0) {
    const message = 'enabled backend quota with default value';
    return [{ level: 'info', message, fields: sized }];
  }
  const enabled: QuotaNotice = { level: 'info', message: 'enabled backend quota', fields: sized };
  if (setting <= quotaBytesRecommended) return [enabled];
  const largest = {
    'quota-maximum-size-bytes': quotaBytesRecommended,
    'quota-maximum-size': humanBytes(quotaBytesRecommended),
  };
  const message = 'quota exceeds the maximum value';
  return [{ level: 'warn', message, fields: { ...sized, ...largest } }, enabled];
}
