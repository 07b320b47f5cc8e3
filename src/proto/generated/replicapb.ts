// Made by tools/gen-proto.ts from proto/. Do not edit.
import { emptyBytes } from '../../base/bytes.ts';
import { type Draft, encodeWith, Reader, type Writer } from '../wire.ts';

/** Seeding writes it, and it stays after a promotion. */
export interface ReplicaRecord {
  readonly sourceId: bigint;
  readonly sourceEndpoints: readonly string[];
  /** The fingerprint of the source's users and roles in the seed. */
  readonly seededUsers: string;
  readonly seededMs: number;
  /** When the follower received the newest revision. */
  readonly receivedMs: number;
  readonly report: Report | undefined;
  /** The last comparison that found both sides equal. */
  readonly verified: Check | undefined;
  /** Why the last comparison was not possible; empty if it was. */
  readonly unverified: string;
  readonly stop: Stop | undefined;
  readonly promotion: Promotion | undefined;
  /** The log index of the promotion. */
  readonly promotedIndex: number;
  /** The last planned promotion that the operator has asked for. */
  readonly request: PromotionRequest | undefined;
  /** Some request to the source had at least this size, and some transaction this many operations. */
  readonly requestBytes: number;
  readonly txnOps: number;
  /** The present by the clock of the last report: its time, plus the time since the member applied it. A reader takes the later of this and its own clock, so that no wrong clock hides a lag. */
  readonly reportClockMs: number;
  /** The flags that the member needs before a promotion, each as a sentence. ReplicaState has them. */
  readonly flagAdvice: readonly string[];
}
export type ReplicaRecordInit = {
  readonly sourceId?: bigint | undefined;
  readonly sourceEndpoints?: readonly string[] | undefined;
  readonly seededUsers?: string | undefined;
  readonly seededMs?: number | undefined;
  readonly receivedMs?: number | undefined;
  readonly report?: ReportInit | undefined;
  readonly verified?: CheckInit | undefined;
  readonly unverified?: string | undefined;
  readonly stop?: StopInit | undefined;
  readonly promotion?: PromotionInit | undefined;
  readonly promotedIndex?: number | undefined;
  readonly request?: PromotionRequestInit | undefined;
  readonly requestBytes?: number | undefined;
  readonly txnOps?: number | undefined;
  readonly reportClockMs?: number | undefined;
  readonly flagAdvice?: readonly string[] | undefined;
};

export function encodeReplicaRecord(m: ReplicaRecordInit): Uint8Array {
  return encodeWith(writeReplicaRecord, m);
}
export function decodeReplicaRecord(bytes: Uint8Array): ReplicaRecord {
  return readReplicaRecord(new Reader(bytes), undefined);
}

function newReplicaRecord(): Draft<ReplicaRecord> {
  return {
    sourceId: 0n,
    sourceEndpoints: [],
    seededUsers: '',
    seededMs: 0,
    receivedMs: 0,
    report: undefined,
    verified: undefined,
    unverified: '',
    stop: undefined,
    promotion: undefined,
    promotedIndex: 0,
    request: undefined,
    requestBytes: 0,
    txnOps: 0,
    reportClockMs: 0,
    flagAdvice: [],
  };
}

export function readReplicaRecord(r: Reader, into: ReplicaRecord | undefined): ReplicaRecord {
  const m = (into as Draft<ReplicaRecord> | undefined) ?? newReplicaRecord();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.sourceId = r.uint64Big();
        break;
      }
      case 18: {
        m.sourceEndpoints.push(r.string());
        break;
      }
      case 26: {
        m.seededUsers = r.string();
        break;
      }
      case 32: {
        m.seededMs = r.int64Clamped();
        break;
      }
      case 40: {
        m.receivedMs = r.int64Clamped();
        break;
      }
      case 50: {
        const outer = r.enter();
        m.report = readReport(r, m.report);
        r.leave(outer);
        break;
      }
      case 58: {
        const outer = r.enter();
        m.verified = readCheck(r, m.verified);
        r.leave(outer);
        break;
      }
      case 66: {
        m.unverified = r.string();
        break;
      }
      case 74: {
        const outer = r.enter();
        m.stop = readStop(r, m.stop);
        r.leave(outer);
        break;
      }
      case 82: {
        const outer = r.enter();
        m.promotion = readPromotion(r, m.promotion);
        r.leave(outer);
        break;
      }
      case 88: {
        m.promotedIndex = r.uint64Clamped();
        break;
      }
      case 98: {
        const outer = r.enter();
        m.request = readPromotionRequest(r, m.request);
        r.leave(outer);
        break;
      }
      case 160: {
        m.requestBytes = r.int64Clamped();
        break;
      }
      case 168: {
        m.txnOps = r.int64Clamped();
        break;
      }
      case 176: {
        m.reportClockMs = r.int64Clamped();
        break;
      }
      case 186: {
        m.flagAdvice.push(r.string());
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeReplicaRecord(w: Writer, m: ReplicaRecordInit): void {
  if (m.flagAdvice !== undefined) {
    for (let i = m.flagAdvice.length - 1; i >= 0; i--) {
      w.string(m.flagAdvice[i] as string); w.byte(1); w.byte(186);
    }
  }
  if (m.reportClockMs !== undefined && m.reportClockMs !== 0) {
    w.int(m.reportClockMs); w.byte(1); w.byte(176);
  }
  if (m.txnOps !== undefined && m.txnOps !== 0) {
    w.int(m.txnOps); w.byte(1); w.byte(168);
  }
  if (m.requestBytes !== undefined && m.requestBytes !== 0) {
    w.int(m.requestBytes); w.byte(1); w.byte(160);
  }
  if (m.request !== undefined) {
    const end = w.size();
    writePromotionRequest(w, m.request);
    w.uint(w.size() - end);
    w.byte(98);
  }
  if (m.promotedIndex !== undefined && m.promotedIndex !== 0) {
    w.uint(m.promotedIndex); w.byte(88);
  }
  if (m.promotion !== undefined) {
    const end = w.size();
    writePromotion(w, m.promotion);
    w.uint(w.size() - end);
    w.byte(82);
  }
  if (m.stop !== undefined) {
    const end = w.size();
    writeStop(w, m.stop);
    w.uint(w.size() - end);
    w.byte(74);
  }
  if (m.unverified !== undefined && m.unverified !== '') {
    w.string(m.unverified); w.byte(66);
  }
  if (m.verified !== undefined) {
    const end = w.size();
    writeCheck(w, m.verified);
    w.uint(w.size() - end);
    w.byte(58);
  }
  if (m.report !== undefined) {
    const end = w.size();
    writeReport(w, m.report);
    w.uint(w.size() - end);
    w.byte(50);
  }
  if (m.receivedMs !== undefined && m.receivedMs !== 0) {
    w.int(m.receivedMs); w.byte(40);
  }
  if (m.seededMs !== undefined && m.seededMs !== 0) {
    w.int(m.seededMs); w.byte(32);
  }
  if (m.seededUsers !== undefined && m.seededUsers !== '') {
    w.string(m.seededUsers); w.byte(26);
  }
  if (m.sourceEndpoints !== undefined) {
    for (let i = m.sourceEndpoints.length - 1; i >= 0; i--) {
      w.string(m.sourceEndpoints[i] as string); w.byte(18);
    }
  }
  if (m.sourceId !== undefined && m.sourceId !== 0n) {
    w.big(m.sourceId); w.byte(8);
  }
}

/** Each is one log entry. Exactly one field is set. */
export interface Step {
  readonly revision: Revision | undefined;
  readonly leases: Leases | undefined;
  readonly compaction: Compaction | undefined;
  readonly report: Report | undefined;
  readonly check: Check | undefined;
  readonly stop: Stop | undefined;
  /** Replaces the record's request, unless that has the same id. */
  readonly request: PromotionRequest | undefined;
  /** Refuses the record's request, if that has the same id and is still open. */
  readonly refusal: PromotionRequest | undefined;
  readonly hold: Hold | undefined;
}
export type StepInit = {
  readonly revision?: RevisionInit | undefined;
  readonly leases?: LeasesInit | undefined;
  readonly compaction?: CompactionInit | undefined;
  readonly report?: ReportInit | undefined;
  readonly check?: CheckInit | undefined;
  readonly stop?: StopInit | undefined;
  readonly request?: PromotionRequestInit | undefined;
  readonly refusal?: PromotionRequestInit | undefined;
  readonly hold?: HoldInit | undefined;
};

export function encodeStep(m: StepInit): Uint8Array {
  return encodeWith(writeStep, m);
}
export function decodeStep(bytes: Uint8Array): Step {
  return readStep(new Reader(bytes), undefined);
}

function newStep(): Draft<Step> {
  return {
    revision: undefined,
    leases: undefined,
    compaction: undefined,
    report: undefined,
    check: undefined,
    stop: undefined,
    request: undefined,
    refusal: undefined,
    hold: undefined,
  };
}

export function readStep(r: Reader, into: Step | undefined): Step {
  const m = (into as Draft<Step> | undefined) ?? newStep();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.revision = readRevision(r, m.revision);
        r.leave(outer);
        break;
      }
      case 18: {
        const outer = r.enter();
        m.leases = readLeases(r, m.leases);
        r.leave(outer);
        break;
      }
      case 26: {
        const outer = r.enter();
        m.compaction = readCompaction(r, m.compaction);
        r.leave(outer);
        break;
      }
      case 34: {
        const outer = r.enter();
        m.report = readReport(r, m.report);
        r.leave(outer);
        break;
      }
      case 42: {
        const outer = r.enter();
        m.check = readCheck(r, m.check);
        r.leave(outer);
        break;
      }
      case 50: {
        const outer = r.enter();
        m.stop = readStop(r, m.stop);
        r.leave(outer);
        break;
      }
      case 58: {
        const outer = r.enter();
        m.request = readPromotionRequest(r, m.request);
        r.leave(outer);
        break;
      }
      case 66: {
        const outer = r.enter();
        m.refusal = readPromotionRequest(r, m.refusal);
        r.leave(outer);
        break;
      }
      case 74: {
        const outer = r.enter();
        m.hold = readHold(r, m.hold);
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeStep(w: Writer, m: StepInit): void {
  if (m.hold !== undefined) {
    const end = w.size();
    writeHold(w, m.hold);
    w.uint(w.size() - end);
    w.byte(74);
  }
  if (m.refusal !== undefined) {
    const end = w.size();
    writePromotionRequest(w, m.refusal);
    w.uint(w.size() - end);
    w.byte(66);
  }
  if (m.request !== undefined) {
    const end = w.size();
    writePromotionRequest(w, m.request);
    w.uint(w.size() - end);
    w.byte(58);
  }
  if (m.stop !== undefined) {
    const end = w.size();
    writeStop(w, m.stop);
    w.uint(w.size() - end);
    w.byte(50);
  }
  if (m.check !== undefined) {
    const end = w.size();
    writeCheck(w, m.check);
    w.uint(w.size() - end);
    w.byte(42);
  }
  if (m.report !== undefined) {
    const end = w.size();
    writeReport(w, m.report);
    w.uint(w.size() - end);
    w.byte(34);
  }
  if (m.compaction !== undefined) {
    const end = w.size();
    writeCompaction(w, m.compaction);
    w.uint(w.size() - end);
    w.byte(26);
  }
  if (m.leases !== undefined) {
    const end = w.size();
    writeLeases(w, m.leases);
    w.uint(w.size() - end);
    w.byte(18);
  }
  if (m.revision !== undefined) {
    const end = w.size();
    writeRevision(w, m.revision);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

/** Keeps followers from replaying revisions and leases, so that a promotion finds the replica as it has compared it. A request that has this step is not held. It is not stored. */
export interface Hold {
  /** 0 ends it. */
  readonly ms: number;
}
export type HoldInit = {
  readonly ms?: number | undefined;
};

export function encodeHold(m: HoldInit): Uint8Array {
  return encodeWith(writeHold, m);
}
export function decodeHold(bytes: Uint8Array): Hold {
  return readHold(new Reader(bytes), undefined);
}

function newHold(): Draft<Hold> {
  return {
    ms: 0,
  };
}

export function readHold(r: Reader, into: Hold | undefined): Hold {
  const m = (into as Draft<Hold> | undefined) ?? newHold();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.ms = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeHold(w: Writer, m: HoldInit): void {
  if (m.ms !== undefined && m.ms !== 0) {
    w.int(m.ms); w.byte(8);
  }
}

/** One revision of the source. Either it revokes a lease, or it deletes a range and then has changes. One of those two may be missing, and no change may be to a key that the range deletes. */
export interface Revision {
  readonly revision: number;
  readonly atMs: number;
  readonly changes: readonly Change[];
  readonly deletedRange: DeletedRange | undefined;
  readonly revokedLease: bigint;
}
export type RevisionInit = {
  readonly revision?: number | undefined;
  readonly atMs?: number | undefined;
  readonly changes?: readonly ChangeInit[] | undefined;
  readonly deletedRange?: DeletedRangeInit | undefined;
  readonly revokedLease?: bigint | undefined;
};

export function encodeRevision(m: RevisionInit): Uint8Array {
  return encodeWith(writeRevision, m);
}
export function decodeRevision(bytes: Uint8Array): Revision {
  return readRevision(new Reader(bytes), undefined);
}

function newRevision(): Draft<Revision> {
  return {
    revision: 0,
    atMs: 0,
    changes: [],
    deletedRange: undefined,
    revokedLease: 0n,
  };
}

export function readRevision(r: Reader, into: Revision | undefined): Revision {
  const m = (into as Draft<Revision> | undefined) ?? newRevision();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.revision = r.int64Clamped();
        break;
      }
      case 16: {
        m.atMs = r.int64Clamped();
        break;
      }
      case 26: {
        const outer = r.enter();
        m.changes.push(readChange(r, undefined));
        r.leave(outer);
        break;
      }
      case 34: {
        const outer = r.enter();
        m.deletedRange = readDeletedRange(r, m.deletedRange);
        r.leave(outer);
        break;
      }
      case 40: {
        m.revokedLease = r.int64Big();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeRevision(w: Writer, m: RevisionInit): void {
  if (m.revokedLease !== undefined && m.revokedLease !== 0n) {
    w.big(m.revokedLease); w.byte(40);
  }
  if (m.deletedRange !== undefined) {
    const end = w.size();
    writeDeletedRange(w, m.deletedRange);
    w.uint(w.size() - end);
    w.byte(34);
  }
  if (m.changes !== undefined) {
    for (let i = m.changes.length - 1; i >= 0; i--) {
      const item = m.changes[i] as ChangeInit;
      const end = w.size();
      writeChange(w, item);
      w.uint(w.size() - end);
      w.byte(26);
    }
  }
  if (m.atMs !== undefined && m.atMs !== 0) {
    w.int(m.atMs); w.byte(16);
  }
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(8);
  }
}

/** A deletion has only the key. */
export interface Change {
  readonly key: Uint8Array;
  readonly isDeleted: boolean;
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly version: number;
  readonly createRevision: number;
}
export type ChangeInit = {
  readonly key?: Uint8Array | undefined;
  readonly isDeleted?: boolean | undefined;
  readonly value?: Uint8Array | undefined;
  readonly lease?: bigint | undefined;
  readonly version?: number | undefined;
  readonly createRevision?: number | undefined;
};

export function encodeChange(m: ChangeInit): Uint8Array {
  return encodeWith(writeChange, m);
}
export function decodeChange(bytes: Uint8Array): Change {
  return readChange(new Reader(bytes), undefined);
}

function newChange(): Draft<Change> {
  return {
    key: emptyBytes,
    isDeleted: false,
    value: emptyBytes,
    lease: 0n,
    version: 0,
    createRevision: 0,
  };
}

export function readChange(r: Reader, into: Change | undefined): Change {
  const m = (into as Draft<Change> | undefined) ?? newChange();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.key = r.bytes();
        break;
      }
      case 16: {
        m.isDeleted = r.bool();
        break;
      }
      case 26: {
        m.value = r.bytes();
        break;
      }
      case 32: {
        m.lease = r.int64Big();
        break;
      }
      case 40: {
        m.version = r.int64Clamped();
        break;
      }
      case 48: {
        m.createRevision = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeChange(w: Writer, m: ChangeInit): void {
  if (m.createRevision !== undefined && m.createRevision !== 0) {
    w.int(m.createRevision); w.byte(48);
  }
  if (m.version !== undefined && m.version !== 0) {
    w.int(m.version); w.byte(40);
  }
  if (m.lease !== undefined && m.lease !== 0n) {
    w.big(m.lease); w.byte(32);
  }
  if (m.value !== undefined && m.value.length !== 0) {
    w.bytes(m.value); w.byte(26);
  }
  if (m.isDeleted !== undefined && m.isDeleted !== false) {
    w.bool(m.isDeleted); w.byte(16);
  }
  if (m.key !== undefined && m.key.length !== 0) {
    w.bytes(m.key); w.byte(10);
  }
}

export interface DeletedRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}
export type DeletedRangeInit = {
  readonly key?: Uint8Array | undefined;
  readonly rangeEnd?: Uint8Array | undefined;
};

export function encodeDeletedRange(m: DeletedRangeInit): Uint8Array {
  return encodeWith(writeDeletedRange, m);
}
export function decodeDeletedRange(bytes: Uint8Array): DeletedRange {
  return readDeletedRange(new Reader(bytes), undefined);
}

function newDeletedRange(): Draft<DeletedRange> {
  return {
    key: emptyBytes,
    rangeEnd: emptyBytes,
  };
}

export function readDeletedRange(r: Reader, into: DeletedRange | undefined): DeletedRange {
  const m = (into as Draft<DeletedRange> | undefined) ?? newDeletedRange();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.key = r.bytes();
        break;
      }
      case 18: {
        m.rangeEnd = r.bytes();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeDeletedRange(w: Writer, m: DeletedRangeInit): void {
  if (m.rangeEnd !== undefined && m.rangeEnd.length !== 0) {
    w.bytes(m.rangeEnd); w.byte(18);
  }
  if (m.key !== undefined && m.key.length !== 0) {
    w.bytes(m.key); w.byte(10);
  }
}

export interface Leases {
  /** These are created, or get this TTL. */
  readonly granted: readonly GrantedLease[];
  /** These are removed, unless they have keys. */
  readonly endedLeases: readonly bigint[];
  /** The replica had this revision before the source was asked for the TTLs. */
  readonly revision: number;
}
export type LeasesInit = {
  readonly granted?: readonly GrantedLeaseInit[] | undefined;
  readonly endedLeases?: readonly bigint[] | undefined;
  readonly revision?: number | undefined;
};

export function encodeLeases(m: LeasesInit): Uint8Array {
  return encodeWith(writeLeases, m);
}
export function decodeLeases(bytes: Uint8Array): Leases {
  return readLeases(new Reader(bytes), undefined);
}

function newLeases(): Draft<Leases> {
  return {
    granted: [],
    endedLeases: [],
    revision: 0,
  };
}

export function readLeases(r: Reader, into: Leases | undefined): Leases {
  const m = (into as Draft<Leases> | undefined) ?? newLeases();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.granted.push(readGrantedLease(r, undefined));
        r.leave(outer);
        break;
      }
      case 16: {
        m.endedLeases.push(r.int64Big());
        break;
      }
      case 18: {
        const outer = r.enterPacked();
        while (r.pos < r.end) m.endedLeases.push(r.int64Big());
        r.leavePacked(outer);
        break;
      }
      case 24: {
        m.revision = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeLeases(w: Writer, m: LeasesInit): void {
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(24);
  }
  if (m.endedLeases !== undefined && m.endedLeases.length !== 0) {
    const end = w.size();
    for (let i = m.endedLeases.length - 1; i >= 0; i--) {
      w.big(m.endedLeases[i] as bigint);
    }
    w.uint(w.size() - end);
    w.byte(18);
  }
  if (m.granted !== undefined) {
    for (let i = m.granted.length - 1; i >= 0; i--) {
      const item = m.granted[i] as GrantedLeaseInit;
      const end = w.size();
      writeGrantedLease(w, item);
      w.uint(w.size() - end);
      w.byte(10);
    }
  }
}

export interface GrantedLease {
  readonly ID: bigint;
  readonly TTL: number;
}
export type GrantedLeaseInit = {
  readonly ID?: bigint | undefined;
  readonly TTL?: number | undefined;
};

export function encodeGrantedLease(m: GrantedLeaseInit): Uint8Array {
  return encodeWith(writeGrantedLease, m);
}
export function decodeGrantedLease(bytes: Uint8Array): GrantedLease {
  return readGrantedLease(new Reader(bytes), undefined);
}

function newGrantedLease(): Draft<GrantedLease> {
  return {
    ID: 0n,
    TTL: 0,
  };
}

export function readGrantedLease(r: Reader, into: GrantedLease | undefined): GrantedLease {
  const m = (into as Draft<GrantedLease> | undefined) ?? newGrantedLease();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.ID = r.int64Big();
        break;
      }
      case 16: {
        m.TTL = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeGrantedLease(w: Writer, m: GrantedLeaseInit): void {
  if (m.TTL !== undefined && m.TTL !== 0) {
    w.int(m.TTL); w.byte(16);
  }
  if (m.ID !== undefined && m.ID !== 0n) {
    w.big(m.ID); w.byte(8);
  }
}

export interface Compaction {
  readonly revision: number;
}
export type CompactionInit = {
  readonly revision?: number | undefined;
};

export function encodeCompaction(m: CompactionInit): Uint8Array {
  return encodeWith(writeCompaction, m);
}
export function decodeCompaction(bytes: Uint8Array): Compaction {
  return readCompaction(new Reader(bytes), undefined);
}

function newCompaction(): Draft<Compaction> {
  return {
    revision: 0,
  };
}

export function readCompaction(r: Reader, into: Compaction | undefined): Compaction {
  const m = (into as Draft<Compaction> | undefined) ?? newCompaction();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.revision = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeCompaction(w: Writer, m: CompactionInit): void {
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(8);
  }
}

/** What a follower last saw. Fields that it does not know yet are left out, and keep their value. */
export interface Report {
  readonly atMs: number;
  /** The replica has every change that the source made before this time. */
  readonly completeMs: number;
  readonly sourceRevision: number;
  readonly sourceBytes: number;
  /** The record's `seeded_users` while the users match, and else the fingerprint of the differences. */
  readonly users: string;
  /** JSON by which the next follower recognises the source's history. */
  readonly mark: string;
  /** Why the follower cannot go on for now; empty while it can. */
  readonly problem: string;
  /** Its code, such as OtherCluster or LoginRefused; empty if waiting may end it. */
  readonly problemReason: string;
  /** Those differences in words. It goes with `users`. */
  readonly usersLeft: string;
}
export type ReportInit = {
  readonly atMs?: number | undefined;
  readonly completeMs?: number | undefined;
  readonly sourceRevision?: number | undefined;
  readonly sourceBytes?: number | undefined;
  readonly users?: string | undefined;
  readonly mark?: string | undefined;
  readonly problem?: string | undefined;
  readonly problemReason?: string | undefined;
  readonly usersLeft?: string | undefined;
};

export function encodeReport(m: ReportInit): Uint8Array {
  return encodeWith(writeReport, m);
}
export function decodeReport(bytes: Uint8Array): Report {
  return readReport(new Reader(bytes), undefined);
}

function newReport(): Draft<Report> {
  return {
    atMs: 0,
    completeMs: 0,
    sourceRevision: 0,
    sourceBytes: 0,
    users: '',
    mark: '',
    problem: '',
    problemReason: '',
    usersLeft: '',
  };
}

export function readReport(r: Reader, into: Report | undefined): Report {
  const m = (into as Draft<Report> | undefined) ?? newReport();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.atMs = r.int64Clamped();
        break;
      }
      case 16: {
        m.completeMs = r.int64Clamped();
        break;
      }
      case 24: {
        m.sourceRevision = r.int64Clamped();
        break;
      }
      case 32: {
        m.sourceBytes = r.int64Clamped();
        break;
      }
      case 42: {
        m.users = r.string();
        break;
      }
      case 50: {
        m.mark = r.string();
        break;
      }
      case 58: {
        m.problem = r.string();
        break;
      }
      case 66: {
        m.problemReason = r.string();
        break;
      }
      case 242: {
        m.usersLeft = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeReport(w: Writer, m: ReportInit): void {
  if (m.usersLeft !== undefined && m.usersLeft !== '') {
    w.string(m.usersLeft); w.byte(1); w.byte(242);
  }
  if (m.problemReason !== undefined && m.problemReason !== '') {
    w.string(m.problemReason); w.byte(66);
  }
  if (m.problem !== undefined && m.problem !== '') {
    w.string(m.problem); w.byte(58);
  }
  if (m.mark !== undefined && m.mark !== '') {
    w.string(m.mark); w.byte(50);
  }
  if (m.users !== undefined && m.users !== '') {
    w.string(m.users); w.byte(42);
  }
  if (m.sourceBytes !== undefined && m.sourceBytes !== 0) {
    w.int(m.sourceBytes); w.byte(32);
  }
  if (m.sourceRevision !== undefined && m.sourceRevision !== 0) {
    w.int(m.sourceRevision); w.byte(24);
  }
  if (m.completeMs !== undefined && m.completeMs !== 0) {
    w.int(m.completeMs); w.byte(16);
  }
  if (m.atMs !== undefined && m.atMs !== 0) {
    w.int(m.atMs); w.byte(8);
  }
}

/** A comparison of both sides' hashes. */
export interface Check {
  readonly revision: number;
  readonly atMs: number;
  /** Why it was not possible; empty if the hashes were equal. */
  readonly unverified: string;
}
export type CheckInit = {
  readonly revision?: number | undefined;
  readonly atMs?: number | undefined;
  readonly unverified?: string | undefined;
};

export function encodeCheck(m: CheckInit): Uint8Array {
  return encodeWith(writeCheck, m);
}
export function decodeCheck(bytes: Uint8Array): Check {
  return readCheck(new Reader(bytes), undefined);
}

function newCheck(): Draft<Check> {
  return {
    revision: 0,
    atMs: 0,
    unverified: '',
  };
}

export function readCheck(r: Reader, into: Check | undefined): Check {
  const m = (into as Draft<Check> | undefined) ?? newCheck();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.revision = r.int64Clamped();
        break;
      }
      case 16: {
        m.atMs = r.int64Clamped();
        break;
      }
      case 26: {
        m.unverified = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeCheck(w: Writer, m: CheckInit): void {
  if (m.unverified !== undefined && m.unverified !== '') {
    w.string(m.unverified); w.byte(26);
  }
  if (m.atMs !== undefined && m.atMs !== 0) {
    w.int(m.atMs); w.byte(16);
  }
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(8);
  }
}

/** The replica cannot follow any more. Only a new seed or a forced promotion ends this. */
export interface Stop {
  /** Gap, OtherHistory, WrongHash or TooLarge. */
  readonly reason: string;
  readonly message: string;
  /** If set, the stop is void once the replica has this revision: another follower has brought it. */
  readonly revision: number;
}
export type StopInit = {
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
  readonly revision?: number | undefined;
};

export function encodeStop(m: StopInit): Uint8Array {
  return encodeWith(writeStop, m);
}
export function decodeStop(bytes: Uint8Array): Stop {
  return readStop(new Reader(bytes), undefined);
}

function newStop(): Draft<Stop> {
  return {
    reason: '',
    message: '',
    revision: 0,
  };
}

export function readStop(r: Reader, into: Stop | undefined): Stop {
  const m = (into as Draft<Stop> | undefined) ?? newStop();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.reason = r.string();
        break;
      }
      case 18: {
        m.message = r.string();
        break;
      }
      case 24: {
        m.revision = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeStop(w: Writer, m: StopInit): void {
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(24);
  }
  if (m.message !== undefined && m.message !== '') {
    w.string(m.message); w.byte(18);
  }
  if (m.reason !== undefined && m.reason !== '') {
    w.string(m.reason); w.byte(10);
  }
}

/** The operator cannot reach the source, so it asks the follower to promote. Each request gets one attempt: a later one could take a quiet second for a source without clients. */
export interface PromotionRequest {
  readonly id: string;
  /** The fingerprint of the users' differences that a person has accepted. */
  readonly acknowledgedUsers: string;
  /** It promotes nothing after this time. */
  readonly untilMs: number;
  /** Why it was refused, as a code and in words; empty while it is open. */
  readonly reason: string;
  readonly message: string;
  /** The follower does not promote. It answers SourceAhead or NoObjection, and the operator forces. */
  readonly isForced: boolean;
}
export type PromotionRequestInit = {
  readonly id?: string | undefined;
  readonly acknowledgedUsers?: string | undefined;
  readonly untilMs?: number | undefined;
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
  readonly isForced?: boolean | undefined;
};

export function encodePromotionRequest(m: PromotionRequestInit): Uint8Array {
  return encodeWith(writePromotionRequest, m);
}
export function decodePromotionRequest(bytes: Uint8Array): PromotionRequest {
  return readPromotionRequest(new Reader(bytes), undefined);
}

function newPromotionRequest(): Draft<PromotionRequest> {
  return {
    id: '',
    acknowledgedUsers: '',
    untilMs: 0,
    reason: '',
    message: '',
    isForced: false,
  };
}

export function readPromotionRequest(r: Reader, into: PromotionRequest | undefined): PromotionRequest {
  const m = (into as Draft<PromotionRequest> | undefined) ?? newPromotionRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.id = r.string();
        break;
      }
      case 18: {
        m.acknowledgedUsers = r.string();
        break;
      }
      case 24: {
        m.untilMs = r.int64Clamped();
        break;
      }
      case 34: {
        m.reason = r.string();
        break;
      }
      case 42: {
        m.message = r.string();
        break;
      }
      case 48: {
        m.isForced = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writePromotionRequest(w: Writer, m: PromotionRequestInit): void {
  if (m.isForced !== undefined && m.isForced !== false) {
    w.bool(m.isForced); w.byte(48);
  }
  if (m.message !== undefined && m.message !== '') {
    w.string(m.message); w.byte(42);
  }
  if (m.reason !== undefined && m.reason !== '') {
    w.string(m.reason); w.byte(34);
  }
  if (m.untilMs !== undefined && m.untilMs !== 0) {
    w.int(m.untilMs); w.byte(24);
  }
  if (m.acknowledgedUsers !== undefined && m.acknowledgedUsers !== '') {
    w.string(m.acknowledgedUsers); w.byte(18);
  }
  if (m.id !== undefined && m.id !== '') {
    w.string(m.id); w.byte(10);
  }
}

export interface Promotion {
  /** The source's last revision that the replica has. A planned promotion fails at any other. In the request for a forced one: a revision that clients may have seen, for the bump. */
  readonly revision: number;
  /** A planned promotion also fails unless this is the sum of the replica's lease ids, modulo 2^64. */
  readonly leaseSum: bigint;
  readonly atMs: number;
  readonly isForced: boolean;
  /** The revision after a forced promotion. The members set it. */
  readonly bumpedRevision: number;
  /** If set, a planned promotion fails unless this request is open. */
  readonly requestId: string;
}
export type PromotionInit = {
  readonly revision?: number | undefined;
  readonly leaseSum?: bigint | undefined;
  readonly atMs?: number | undefined;
  readonly isForced?: boolean | undefined;
  readonly bumpedRevision?: number | undefined;
  readonly requestId?: string | undefined;
};

export function encodePromotion(m: PromotionInit): Uint8Array {
  return encodeWith(writePromotion, m);
}
export function decodePromotion(bytes: Uint8Array): Promotion {
  return readPromotion(new Reader(bytes), undefined);
}

function newPromotion(): Draft<Promotion> {
  return {
    revision: 0,
    leaseSum: 0n,
    atMs: 0,
    isForced: false,
    bumpedRevision: 0,
    requestId: '',
  };
}

export function readPromotion(r: Reader, into: Promotion | undefined): Promotion {
  const m = (into as Draft<Promotion> | undefined) ?? newPromotion();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.revision = r.int64Clamped();
        break;
      }
      case 16: {
        m.leaseSum = r.uint64Big();
        break;
      }
      case 24: {
        m.atMs = r.int64Clamped();
        break;
      }
      case 32: {
        m.isForced = r.bool();
        break;
      }
      case 40: {
        m.bumpedRevision = r.int64Clamped();
        break;
      }
      case 50: {
        m.requestId = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writePromotion(w: Writer, m: PromotionInit): void {
  if (m.requestId !== undefined && m.requestId !== '') {
    w.string(m.requestId); w.byte(50);
  }
  if (m.bumpedRevision !== undefined && m.bumpedRevision !== 0) {
    w.int(m.bumpedRevision); w.byte(40);
  }
  if (m.isForced !== undefined && m.isForced !== false) {
    w.bool(m.isForced); w.byte(32);
  }
  if (m.atMs !== undefined && m.atMs !== 0) {
    w.int(m.atMs); w.byte(24);
  }
  if (m.leaseSum !== undefined && m.leaseSum !== 0n) {
    w.big(m.leaseSum); w.byte(16);
  }
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(8);
  }
}

/** The entry of Data.RaiseRevision. It does for any cluster what a forced promotion does for a replica. */
export interface RevisionRaise {
  readonly revision: number;
}
export type RevisionRaiseInit = {
  readonly revision?: number | undefined;
};

export function encodeRevisionRaise(m: RevisionRaiseInit): Uint8Array {
  return encodeWith(writeRevisionRaise, m);
}
export function decodeRevisionRaise(bytes: Uint8Array): RevisionRaise {
  return readRevisionRaise(new Reader(bytes), undefined);
}

function newRevisionRaise(): Draft<RevisionRaise> {
  return {
    revision: 0,
  };
}

export function readRevisionRaise(r: Reader, into: RevisionRaise | undefined): RevisionRaise {
  const m = (into as Draft<RevisionRaise> | undefined) ?? newRevisionRaise();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.revision = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeRevisionRaise(w: Writer, m: RevisionRaiseInit): void {
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(8);
  }
}
