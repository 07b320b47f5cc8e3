// Made by tools/gen-proto.ts from proto/. Do not edit.
import { type Draft, encodeWith, Reader, type Writer } from '../wire.ts';
import { readResponseHeader, type ResponseHeader, type ResponseHeaderInit, writeResponseHeader } from './etcdserverpb.ts';

export const ForgetLeaderResponse_Outcome = {
  FORGOTTEN: 0,
  ALREADY_LEADERLESS: 1,
  NO_LONGER_SO: 2,
  IS_LEADER: 3,
  IGNORED: 4,
} as const;
export type ForgetLeaderResponse_Outcome = number;

export type DrainRequest = object;
export type DrainRequestInit = object;

export function encodeDrainRequest(m: DrainRequestInit): Uint8Array {
  return encodeWith(writeDrainRequest, m);
}
export function decodeDrainRequest(bytes: Uint8Array): DrainRequest {
  return readDrainRequest(new Reader(bytes), undefined);
}

function newDrainRequest(): Draft<DrainRequest> {
  return {};
}

export function readDrainRequest(r: Reader, into: DrainRequest | undefined): DrainRequest {
  const m = (into as Draft<DrainRequest> | undefined) ?? newDrainRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeDrainRequest(_w: Writer, _m: DrainRequestInit): void {
}

export interface DrainResponse {
  readonly header: ResponseHeader | undefined;
}
export type DrainResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
};

export function encodeDrainResponse(m: DrainResponseInit): Uint8Array {
  return encodeWith(writeDrainResponse, m);
}
export function decodeDrainResponse(bytes: Uint8Array): DrainResponse {
  return readDrainResponse(new Reader(bytes), undefined);
}

function newDrainResponse(): Draft<DrainResponse> {
  return {
    header: undefined,
  };
}

export function readDrainResponse(r: Reader, into: DrainResponse | undefined): DrainResponse {
  const m = (into as Draft<DrainResponse> | undefined) ?? newDrainResponse();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.header = readResponseHeader(r, m.header);
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeDrainResponse(w: Writer, m: DrainResponseInit): void {
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export type ObserveRequest = object;
export type ObserveRequestInit = object;

export function encodeObserveRequest(m: ObserveRequestInit): Uint8Array {
  return encodeWith(writeObserveRequest, m);
}
export function decodeObserveRequest(bytes: Uint8Array): ObserveRequest {
  return readObserveRequest(new Reader(bytes), undefined);
}

function newObserveRequest(): Draft<ObserveRequest> {
  return {};
}

export function readObserveRequest(r: Reader, into: ObserveRequest | undefined): ObserveRequest {
  const m = (into as Draft<ObserveRequest> | undefined) ?? newObserveRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeObserveRequest(_w: Writer, _m: ObserveRequestInit): void {
}

export interface ObserveResponse {
  readonly header: ResponseHeader | undefined;
  /** 0 when the member knows no leader. */
  readonly leaderId: bigint;
  readonly term: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly appliedIndex: number;
  readonly millisSinceLeader: number;
  /** follower, pre-candidate, candidate or leader. */
  readonly role: string;
  readonly isLearner: boolean;
  readonly commitIndex: number;
  /** Reasons to move or change this member's storage; it serves all the same. */
  readonly storageWarnings: readonly StorageWarning[];
}
export type ObserveResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly leaderId?: bigint | undefined;
  readonly term?: number | undefined;
  readonly lastIndex?: number | undefined;
  readonly lastTerm?: number | undefined;
  readonly appliedIndex?: number | undefined;
  readonly millisSinceLeader?: number | undefined;
  readonly role?: string | undefined;
  readonly isLearner?: boolean | undefined;
  readonly commitIndex?: number | undefined;
  readonly storageWarnings?: readonly StorageWarningInit[] | undefined;
};

export function encodeObserveResponse(m: ObserveResponseInit): Uint8Array {
  return encodeWith(writeObserveResponse, m);
}
export function decodeObserveResponse(bytes: Uint8Array): ObserveResponse {
  return readObserveResponse(new Reader(bytes), undefined);
}

function newObserveResponse(): Draft<ObserveResponse> {
  return {
    header: undefined,
    leaderId: 0n,
    term: 0,
    lastIndex: 0,
    lastTerm: 0,
    appliedIndex: 0,
    millisSinceLeader: 0,
    role: '',
    isLearner: false,
    commitIndex: 0,
    storageWarnings: [],
  };
}

export function readObserveResponse(r: Reader, into: ObserveResponse | undefined): ObserveResponse {
  const m = (into as Draft<ObserveResponse> | undefined) ?? newObserveResponse();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.header = readResponseHeader(r, m.header);
        r.leave(outer);
        break;
      }
      case 16: {
        m.leaderId = r.uint64Big();
        break;
      }
      case 24: {
        m.term = r.uint64Clamped();
        break;
      }
      case 32: {
        m.lastIndex = r.uint64Clamped();
        break;
      }
      case 40: {
        m.lastTerm = r.uint64Clamped();
        break;
      }
      case 48: {
        m.appliedIndex = r.uint64Clamped();
        break;
      }
      case 56: {
        m.millisSinceLeader = r.uint64Clamped();
        break;
      }
      case 66: {
        m.role = r.string();
        break;
      }
      case 72: {
        m.isLearner = r.bool();
        break;
      }
      case 80: {
        m.commitIndex = r.uint64Clamped();
        break;
      }
      case 90: {
        const outer = r.enter();
        m.storageWarnings.push(readStorageWarning(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeObserveResponse(w: Writer, m: ObserveResponseInit): void {
  if (m.storageWarnings !== undefined) {
    for (let i = m.storageWarnings.length - 1; i >= 0; i--) {
      const item = m.storageWarnings[i] as StorageWarningInit;
      const end = w.size();
      writeStorageWarning(w, item);
      w.uint(w.size() - end);
      w.byte(90);
    }
  }
  if (m.commitIndex !== undefined && m.commitIndex !== 0) {
    w.uint(m.commitIndex); w.byte(80);
  }
  if (m.isLearner !== undefined && m.isLearner !== false) {
    w.bool(m.isLearner); w.byte(72);
  }
  if (m.role !== undefined && m.role !== '') {
    w.string(m.role); w.byte(66);
  }
  if (m.millisSinceLeader !== undefined && m.millisSinceLeader !== 0) {
    w.uint(m.millisSinceLeader); w.byte(56);
  }
  if (m.appliedIndex !== undefined && m.appliedIndex !== 0) {
    w.uint(m.appliedIndex); w.byte(48);
  }
  if (m.lastTerm !== undefined && m.lastTerm !== 0) {
    w.uint(m.lastTerm); w.byte(40);
  }
  if (m.lastIndex !== undefined && m.lastIndex !== 0) {
    w.uint(m.lastIndex); w.byte(32);
  }
  if (m.term !== undefined && m.term !== 0) {
    w.uint(m.term); w.byte(24);
  }
  if (m.leaderId !== undefined && m.leaderId !== 0n) {
    w.big(m.leaderId); w.byte(16);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface StorageWarning {
  /** For programs, such as network-file-system. */
  readonly name: string;
  /** For people: what is so and what to do. */
  readonly message: string;
}
export type StorageWarningInit = {
  readonly name?: string | undefined;
  readonly message?: string | undefined;
};

export function encodeStorageWarning(m: StorageWarningInit): Uint8Array {
  return encodeWith(writeStorageWarning, m);
}
export function decodeStorageWarning(bytes: Uint8Array): StorageWarning {
  return readStorageWarning(new Reader(bytes), undefined);
}

function newStorageWarning(): Draft<StorageWarning> {
  return {
    name: '',
    message: '',
  };
}

export function readStorageWarning(r: Reader, into: StorageWarning | undefined): StorageWarning {
  const m = (into as Draft<StorageWarning> | undefined) ?? newStorageWarning();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.name = r.string();
        break;
      }
      case 18: {
        m.message = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeStorageWarning(w: Writer, m: StorageWarningInit): void {
  if (m.message !== undefined && m.message !== '') {
    w.string(m.message); w.byte(18);
  }
  if (m.name !== undefined && m.name !== '') {
    w.string(m.name); w.byte(10);
  }
}

/** Names the leader and term the caller saw; a member that has moved on since answers NO_LONGER_SO. */
export interface ForgetLeaderRequest {
  readonly leaderId: bigint;
  readonly term: number;
  /** Also start a campaign at once; for the most advanced survivor only. */
  readonly campaign: boolean;
}
export type ForgetLeaderRequestInit = {
  readonly leaderId?: bigint | undefined;
  readonly term?: number | undefined;
  readonly campaign?: boolean | undefined;
};

export function encodeForgetLeaderRequest(m: ForgetLeaderRequestInit): Uint8Array {
  return encodeWith(writeForgetLeaderRequest, m);
}
export function decodeForgetLeaderRequest(bytes: Uint8Array): ForgetLeaderRequest {
  return readForgetLeaderRequest(new Reader(bytes), undefined);
}

function newForgetLeaderRequest(): Draft<ForgetLeaderRequest> {
  return {
    leaderId: 0n,
    term: 0,
    campaign: false,
  };
}

export function readForgetLeaderRequest(r: Reader, into: ForgetLeaderRequest | undefined): ForgetLeaderRequest {
  const m = (into as Draft<ForgetLeaderRequest> | undefined) ?? newForgetLeaderRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.leaderId = r.uint64Big();
        break;
      }
      case 16: {
        m.term = r.uint64Clamped();
        break;
      }
      case 24: {
        m.campaign = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeForgetLeaderRequest(w: Writer, m: ForgetLeaderRequestInit): void {
  if (m.campaign !== undefined && m.campaign !== false) {
    w.bool(m.campaign); w.byte(24);
  }
  if (m.term !== undefined && m.term !== 0) {
    w.uint(m.term); w.byte(16);
  }
  if (m.leaderId !== undefined && m.leaderId !== 0n) {
    w.big(m.leaderId); w.byte(8);
  }
}

export interface ForgetLeaderResponse {
  readonly header: ResponseHeader | undefined;
  readonly outcome: number;
  readonly campaigning: boolean;
  readonly leaderId: bigint;
  readonly term: number;
}
export type ForgetLeaderResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly outcome?: number | undefined;
  readonly campaigning?: boolean | undefined;
  readonly leaderId?: bigint | undefined;
  readonly term?: number | undefined;
};

export function encodeForgetLeaderResponse(m: ForgetLeaderResponseInit): Uint8Array {
  return encodeWith(writeForgetLeaderResponse, m);
}
export function decodeForgetLeaderResponse(bytes: Uint8Array): ForgetLeaderResponse {
  return readForgetLeaderResponse(new Reader(bytes), undefined);
}

function newForgetLeaderResponse(): Draft<ForgetLeaderResponse> {
  return {
    header: undefined,
    outcome: 0,
    campaigning: false,
    leaderId: 0n,
    term: 0,
  };
}

export function readForgetLeaderResponse(r: Reader, into: ForgetLeaderResponse | undefined): ForgetLeaderResponse {
  const m = (into as Draft<ForgetLeaderResponse> | undefined) ?? newForgetLeaderResponse();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.header = readResponseHeader(r, m.header);
        r.leave(outer);
        break;
      }
      case 16: {
        m.outcome = r.int32();
        break;
      }
      case 24: {
        m.campaigning = r.bool();
        break;
      }
      case 32: {
        m.leaderId = r.uint64Big();
        break;
      }
      case 40: {
        m.term = r.uint64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeForgetLeaderResponse(w: Writer, m: ForgetLeaderResponseInit): void {
  if (m.term !== undefined && m.term !== 0) {
    w.uint(m.term); w.byte(40);
  }
  if (m.leaderId !== undefined && m.leaderId !== 0n) {
    w.big(m.leaderId); w.byte(32);
  }
  if (m.campaigning !== undefined && m.campaigning !== false) {
    w.bool(m.campaigning); w.byte(24);
  }
  if (m.outcome !== undefined && m.outcome !== 0) {
    w.int(m.outcome); w.byte(16);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export type OriginRequest = object;
export type OriginRequestInit = object;

export function encodeOriginRequest(m: OriginRequestInit): Uint8Array {
  return encodeWith(writeOriginRequest, m);
}
export function decodeOriginRequest(bytes: Uint8Array): OriginRequest {
  return readOriginRequest(new Reader(bytes), undefined);
}

function newOriginRequest(): Draft<OriginRequest> {
  return {};
}

export function readOriginRequest(r: Reader, into: OriginRequest | undefined): OriginRequest {
  const m = (into as Draft<OriginRequest> | undefined) ?? newOriginRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeOriginRequest(_w: Writer, _m: OriginRequestInit): void {
}

export interface OriginResponse {
  readonly header: ResponseHeader | undefined;
  /** Drawn anew whenever the data begins anew. Empty if the member could not store it. */
  readonly id: string;
  /** founded, restored, forced, or unknown for a member that joined or whose data is older. */
  readonly kind: string;
  /** Restored: the backup's history, if known. Forced: the id before. */
  readonly source: string;
  /** The data is the source's at least up to this revision. */
  readonly revision: number;
  /** The revision after a restore's bump; 0 without one. */
  readonly bumpedRevision: number;
}
export type OriginResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly id?: string | undefined;
  readonly kind?: string | undefined;
  readonly source?: string | undefined;
  readonly revision?: number | undefined;
  readonly bumpedRevision?: number | undefined;
};

export function encodeOriginResponse(m: OriginResponseInit): Uint8Array {
  return encodeWith(writeOriginResponse, m);
}
export function decodeOriginResponse(bytes: Uint8Array): OriginResponse {
  return readOriginResponse(new Reader(bytes), undefined);
}

function newOriginResponse(): Draft<OriginResponse> {
  return {
    header: undefined,
    id: '',
    kind: '',
    source: '',
    revision: 0,
    bumpedRevision: 0,
  };
}

export function readOriginResponse(r: Reader, into: OriginResponse | undefined): OriginResponse {
  const m = (into as Draft<OriginResponse> | undefined) ?? newOriginResponse();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.header = readResponseHeader(r, m.header);
        r.leave(outer);
        break;
      }
      case 18: {
        m.id = r.string();
        break;
      }
      case 26: {
        m.kind = r.string();
        break;
      }
      case 34: {
        m.source = r.string();
        break;
      }
      case 40: {
        m.revision = r.int64Clamped();
        break;
      }
      case 48: {
        m.bumpedRevision = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeOriginResponse(w: Writer, m: OriginResponseInit): void {
  if (m.bumpedRevision !== undefined && m.bumpedRevision !== 0) {
    w.int(m.bumpedRevision); w.byte(48);
  }
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(40);
  }
  if (m.source !== undefined && m.source !== '') {
    w.string(m.source); w.byte(34);
  }
  if (m.kind !== undefined && m.kind !== '') {
    w.string(m.kind); w.byte(26);
  }
  if (m.id !== undefined && m.id !== '') {
    w.string(m.id); w.byte(18);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}
