/**
 * The store's readers and its walk report damage to this listener. A walk is a check of all pages
 * and records of the store.
 */
import { DamageError } from '../../../../proto/errors.ts';
import { escapedName } from '../../../telemetry/calls/names.ts';
import type { Bucket } from '../backend.ts';

export interface DamageListener {
  /**
   * Two reads have failed the same check. `finding` is one sentence, and contains no stored value.
   * A commit also passes a `Hole`. From the next read on, and for good, every access to that range
   * of keys must fail.
   */
  found(finding: string, hole?: Hole): void;
  /** A read has failed in a way that proves nothing, and a walk should look for the cause. */
  suspect(): void;
  /** True if the cluster has other voters, which a client can ask instead. */
  hasOtherCopies(): boolean;
}

/** For offline commands and threads, which only pass the error on. */
export const noListener: DamageListener = {
  found: () => {},
  suspect: () => {},
  hasOtherCopies: () => false,
};

/**
 * A hole is a range of keys for which a damaged tree may give wrong answers, although each record
 * matches its checksum.
 */
export type Hole = {
  readonly bucket: Bucket;
  readonly from: Uint8Array;
  readonly to: Uint8Array | undefined;
  /**
   * True if the pages are sound but records are missing. The records that are found are then right.
   */
  readonly isOnlyIncomplete?: boolean;
};

/**
 * A key of the history that lies beyond every revision. An incomplete history cannot have lost it,
 * so a lookup of this key fails only if the history's last page or key is damaged.
 */
export const pastHistory: Uint8Array = Buffer.alloc(12, 0xff);

/**
 * Damage that a walk has found. A single damaged record needs no hole, because every read of it
 * fails its checksum anyway.
 */
export type WalkFinding = {
  readonly finding: string;
  readonly hole?: Hole | undefined;
  /** The table, if its count or sum is wrong. Only a second walk can confirm that. */
  readonly totalOf?: string | undefined;
};

export type PlacedDamage = { readonly finding: string; readonly hole: Hole };

/** The places in the index where the next commit will put its keys. */
export interface IndexPlaces {
  /**
   * Checks the place where the key will go. That place is damaged if the keys of a page on the way
   * are out of order, or if the key is absent and a record beside it is damaged. The hole is that
   * page.
   */
  damageAt(key: Uint8Array): PlacedDamage | undefined;
}

/** A failed check, which becomes a finding if a second read fails it too. */
export class FailedCheck extends Error {
  /** The damaged record's key, if the reader has asked for it and may therefore learn it. */
  readonly key: Uint8Array | undefined;

  constructor(finding: string, key?: Uint8Array) {
    super(finding);
    this.key = key && new Uint8Array(key);
  }
}

export function mismatchText(bucket: Bucket, key: Uint8Array): string {
  return `${recordName(bucket, key)} does not match its checksum`;
}

export function recordName(bucket: Bucket, key: Uint8Array): string {
  if (bucket === 'history') return `the record of ${revisionName(key)}`;
  return `the record of "${escapedName(key)}" in the table ${bucket}`;
}

/** The error for a client. It names no user, lease or key other than `key`. */
export function damageError(
  listener: DamageListener,
  bucket: Bucket,
  key: Uint8Array,
  finding: string,
  extent: 'one' | 'from' = 'one',
): DamageError {
  const name = bucket === 'history' ? revisionName(key) : keyName(key);
  const isNamed = bucket === 'history' || bucket === 'index';
  const subject = extent === 'one' ? name : `what follows ${name}`;
  return new DamageError(
    isNamed && key.length > 0 ? subject : `the table ${bucket}`,
    listener.hasOtherCopies(),
    new Error(finding),
  );
}

export function keyName(key: Uint8Array): string {
  return `the key "${escapedName(key)}"`;
}

/** A key of the table `history` begins with its revision. A damaged key may have any length. */
function revisionName(key: Uint8Array): string {
  return `revision ${BigInt(`0x0${Buffer.from(key.subarray(0, 8)).toString('hex')}`)}`;
}
