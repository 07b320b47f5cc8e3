// Made by tools/gen-proto.ts from proto/. Do not edit.
import { emptyBytes } from '../../base/bytes.ts';
import { type Draft, encodeWith, Reader, type Writer } from '../wire.ts';
import { readRole, readUser, type Role, type RoleInit, type User, type UserInit, writeRole, writeUser } from './authpb.ts';
import { readAuthRoleAddRequest, readAuthRoleDeleteRequest, readAuthRoleGrantPermissionRequest, readAuthRoleRevokePermissionRequest, readAuthUserAddRequest, readAuthUserChangePasswordRequest, readAuthUserDeleteRequest, readAuthUserGrantRoleRequest, readAuthUserRevokeRoleRequest, readResponseHeader, type AuthRoleAddRequest, type AuthRoleAddRequestInit, type AuthRoleDeleteRequest, type AuthRoleDeleteRequestInit, type AuthRoleGrantPermissionRequest, type AuthRoleGrantPermissionRequestInit, type AuthRoleRevokePermissionRequest, type AuthRoleRevokePermissionRequestInit, type AuthUserAddRequest, type AuthUserAddRequestInit, type AuthUserChangePasswordRequest, type AuthUserChangePasswordRequestInit, type AuthUserDeleteRequest, type AuthUserDeleteRequestInit, type AuthUserGrantRoleRequest, type AuthUserGrantRoleRequestInit, type AuthUserRevokeRoleRequest, type AuthUserRevokeRoleRequestInit, type ResponseHeader, type ResponseHeaderInit, writeAuthRoleAddRequest, writeAuthRoleDeleteRequest, writeAuthRoleGrantPermissionRequest, writeAuthRoleRevokePermissionRequest, writeAuthUserAddRequest, writeAuthUserChangePasswordRequest, writeAuthUserDeleteRequest, writeAuthUserGrantRoleRequest, writeAuthUserRevokeRoleRequest, writeResponseHeader } from './etcdserverpb.ts';
import { readPromotion, readReplicaRecord, readStep, type Promotion, type PromotionInit, type ReplicaRecord, type ReplicaRecordInit, type Step, type StepInit, writePromotion, writeReplicaRecord, writeStep } from './replicapb.ts';

export const ForgetLeaderResponse_Outcome = {
  FORGOTTEN: 0,
  ALREADY_LEADERLESS: 1,
  NO_LONGER_SO: 2,
  IS_LEADER: 3,
  IGNORED: 4,
} as const;
export type ForgetLeaderResponse_Outcome = number;

export interface ReportServingRequest {
  /** From the receiver's Outage. It stands in for a login, which needs a quorum. */
  readonly token: string;
  /** The member that has just answered a linearizable call. */
  readonly memberId: bigint;
}
export type ReportServingRequestInit = {
  readonly token?: string | undefined;
  readonly memberId?: bigint | undefined;
};

export function encodeReportServingRequest(m: ReportServingRequestInit): Uint8Array {
  return encodeWith(writeReportServingRequest, m);
}
export function decodeReportServingRequest(bytes: Uint8Array): ReportServingRequest {
  return readReportServingRequest(new Reader(bytes), undefined);
}

function newReportServingRequest(): Draft<ReportServingRequest> {
  return {
    token: '',
    memberId: 0n,
  };
}

export function readReportServingRequest(r: Reader, into: ReportServingRequest | undefined): ReportServingRequest {
  const m = (into as Draft<ReportServingRequest> | undefined) ?? newReportServingRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.token = r.string();
        break;
      }
      case 16: {
        m.memberId = r.uint64Big();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeReportServingRequest(w: Writer, m: ReportServingRequestInit): void {
  if (m.memberId !== undefined && m.memberId !== 0n) {
    w.big(m.memberId); w.byte(16);
  }
  if (m.token !== undefined && m.token !== '') {
    w.string(m.token); w.byte(10);
  }
}

export interface ReportServingResponse {
  readonly header: ResponseHeader | undefined;
}
export type ReportServingResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
};

export function encodeReportServingResponse(m: ReportServingResponseInit): Uint8Array {
  return encodeWith(writeReportServingResponse, m);
}
export function decodeReportServingResponse(bytes: Uint8Array): ReportServingResponse {
  return readReportServingResponse(new Reader(bytes), undefined);
}

function newReportServingResponse(): Draft<ReportServingResponse> {
  return {
    header: undefined,
  };
}

export function readReportServingResponse(r: Reader, into: ReportServingResponse | undefined): ReportServingResponse {
  const m = (into as Draft<ReportServingResponse> | undefined) ?? newReportServingResponse();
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

export function writeReportServingResponse(w: Writer, m: ReportServingResponseInit): void {
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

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
  /** The newest data format that the member opens; it refuses later ones. */
  readonly dataFormat: number;
  /** The member's heartbeat interval. It is 0 only from members before 0.9. */
  readonly heartbeatMillis: number;
  /** How many peers have been silent for 2.5 heartbeats: a follower's leader, a leader's followers. */
  readonly missedPeers: number;
  /** Changes with the members, alarms, users and roles, and with each twentieth of the quota in use. */
  readonly stateHash: number;
  /** Who is connected, as of at most five seconds ago. */
  readonly clients: ClientSummary | undefined;
  /** The size of the data directory's file system while it is nearly full, and otherwise 0. */
  readonly fullVolumeBytes: number;
  /** Set while the member cannot serve. */
  readonly outage: Outage | undefined;
  /** Whether the member's data is that of a replica. */
  readonly isReplica: boolean;
  /** What the member has found damaged in its store, in one sentence; empty without a finding. */
  readonly damage: string;
  /** The member's version of etcd-ts, such as 0.10.0. Empty before 0.10. */
  readonly release: string;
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
  readonly dataFormat?: number | undefined;
  readonly heartbeatMillis?: number | undefined;
  readonly missedPeers?: number | undefined;
  readonly stateHash?: number | undefined;
  readonly clients?: ClientSummaryInit | undefined;
  readonly fullVolumeBytes?: number | undefined;
  readonly outage?: OutageInit | undefined;
  readonly isReplica?: boolean | undefined;
  readonly damage?: string | undefined;
  readonly release?: string | undefined;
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
    dataFormat: 0,
    heartbeatMillis: 0,
    missedPeers: 0,
    stateHash: 0,
    clients: undefined,
    fullVolumeBytes: 0,
    outage: undefined,
    isReplica: false,
    damage: '',
    release: '',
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
      case 96: {
        m.dataFormat = r.uint32();
        break;
      }
      case 104: {
        m.heartbeatMillis = r.uint32();
        break;
      }
      case 112: {
        m.missedPeers = r.uint32();
        break;
      }
      case 120: {
        m.stateHash = r.uint32();
        break;
      }
      case 130: {
        const outer = r.enter();
        m.clients = readClientSummary(r, m.clients);
        r.leave(outer);
        break;
      }
      case 136: {
        m.fullVolumeBytes = r.uint64Clamped();
        break;
      }
      case 146: {
        const outer = r.enter();
        m.outage = readOutage(r, m.outage);
        r.leave(outer);
        break;
      }
      case 152: {
        m.isReplica = r.bool();
        break;
      }
      case 162: {
        m.damage = r.string();
        break;
      }
      case 170: {
        m.release = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeObserveResponse(w: Writer, m: ObserveResponseInit): void {
  if (m.release !== undefined && m.release !== '') {
    w.string(m.release); w.byte(1); w.byte(170);
  }
  if (m.damage !== undefined && m.damage !== '') {
    w.string(m.damage); w.byte(1); w.byte(162);
  }
  if (m.isReplica !== undefined && m.isReplica !== false) {
    w.bool(m.isReplica); w.byte(1); w.byte(152);
  }
  if (m.outage !== undefined) {
    const end = w.size();
    writeOutage(w, m.outage);
    w.uint(w.size() - end);
    w.byte(1); w.byte(146);
  }
  if (m.fullVolumeBytes !== undefined && m.fullVolumeBytes !== 0) {
    w.uint(m.fullVolumeBytes); w.byte(1); w.byte(136);
  }
  if (m.clients !== undefined) {
    const end = w.size();
    writeClientSummary(w, m.clients);
    w.uint(w.size() - end);
    w.byte(1); w.byte(130);
  }
  if (m.stateHash !== undefined && m.stateHash !== 0) {
    w.uint(m.stateHash); w.byte(120);
  }
  if (m.missedPeers !== undefined && m.missedPeers !== 0) {
    w.uint(m.missedPeers); w.byte(112);
  }
  if (m.heartbeatMillis !== undefined && m.heartbeatMillis !== 0) {
    w.uint(m.heartbeatMillis); w.byte(104);
  }
  if (m.dataFormat !== undefined && m.dataFormat !== 0) {
    w.uint(m.dataFormat); w.byte(96);
  }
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

export interface Outage {
  /** NoLeader, Unheard, LogStalled, ApplyStalled, CommitStalled or Damaged. */
  readonly cause: string;
  /** How long the member has been unable to serve. */
  readonly seconds: number;
  /** For ReportServing; empty if the member does not drain. */
  readonly token: string;
}
export type OutageInit = {
  readonly cause?: string | undefined;
  readonly seconds?: number | undefined;
  readonly token?: string | undefined;
};

export function encodeOutage(m: OutageInit): Uint8Array {
  return encodeWith(writeOutage, m);
}
export function decodeOutage(bytes: Uint8Array): Outage {
  return readOutage(new Reader(bytes), undefined);
}

function newOutage(): Draft<Outage> {
  return {
    cause: '',
    seconds: 0,
    token: '',
  };
}

export function readOutage(r: Reader, into: Outage | undefined): Outage {
  const m = (into as Draft<Outage> | undefined) ?? newOutage();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.cause = r.string();
        break;
      }
      case 16: {
        m.seconds = r.uint32();
        break;
      }
      case 26: {
        m.token = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeOutage(w: Writer, m: OutageInit): void {
  if (m.token !== undefined && m.token !== '') {
    w.string(m.token); w.byte(26);
  }
  if (m.seconds !== undefined && m.seconds !== 0) {
    w.uint(m.seconds); w.byte(16);
  }
  if (m.cause !== undefined && m.cause !== '') {
    w.string(m.cause); w.byte(10);
  }
}

/** Bounded. If groups are left out, there is still one for each protocol, kind of login and CA. */
export interface ClientSummary {
  readonly groups: readonly ClientGroup[];
}
export type ClientSummaryInit = {
  readonly groups?: readonly ClientGroupInit[] | undefined;
};

export function encodeClientSummary(m: ClientSummaryInit): Uint8Array {
  return encodeWith(writeClientSummary, m);
}
export function decodeClientSummary(bytes: Uint8Array): ClientSummary {
  return readClientSummary(new Reader(bytes), undefined);
}

function newClientSummary(): Draft<ClientSummary> {
  return {
    groups: [],
  };
}

export function readClientSummary(r: Reader, into: ClientSummary | undefined): ClientSummary {
  const m = (into as Draft<ClientSummary> | undefined) ?? newClientSummary();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.groups.push(readClientGroup(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeClientSummary(w: Writer, m: ClientSummaryInit): void {
  if (m.groups !== undefined) {
    for (let i = m.groups.length - 1; i >= 0; i--) {
      const item = m.groups[i] as ClientGroupInit;
      const end = w.size();
      writeClientGroup(w, item);
      w.uint(w.size() - end);
      w.byte(10);
    }
  }
}

/** The clients that connect in the same way, with the same credentials. */
export interface ClientGroup {
  readonly usesTls: boolean;
  /** They have sent a password or a token, valid or not. */
  readonly hasLogin: boolean;
  readonly user: string;
  /** Absent if the port asks for none. */
  readonly certificate: ClientCertificate | undefined;
  /** The first few hosts. */
  readonly addresses: readonly string[];
  /** They have no login, and no user has their certificate's name. */
  readonly lacksUser: boolean;
}
export type ClientGroupInit = {
  readonly usesTls?: boolean | undefined;
  readonly hasLogin?: boolean | undefined;
  readonly user?: string | undefined;
  readonly certificate?: ClientCertificateInit | undefined;
  readonly addresses?: readonly string[] | undefined;
  readonly lacksUser?: boolean | undefined;
};

export function encodeClientGroup(m: ClientGroupInit): Uint8Array {
  return encodeWith(writeClientGroup, m);
}
export function decodeClientGroup(bytes: Uint8Array): ClientGroup {
  return readClientGroup(new Reader(bytes), undefined);
}

function newClientGroup(): Draft<ClientGroup> {
  return {
    usesTls: false,
    hasLogin: false,
    user: '',
    certificate: undefined,
    addresses: [],
    lacksUser: false,
  };
}

export function readClientGroup(r: Reader, into: ClientGroup | undefined): ClientGroup {
  const m = (into as Draft<ClientGroup> | undefined) ?? newClientGroup();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.usesTls = r.bool();
        break;
      }
      case 16: {
        m.hasLogin = r.bool();
        break;
      }
      case 26: {
        m.user = r.string();
        break;
      }
      case 34: {
        const outer = r.enter();
        m.certificate = readClientCertificate(r, m.certificate);
        r.leave(outer);
        break;
      }
      case 42: {
        m.addresses.push(r.string());
        break;
      }
      case 48: {
        m.lacksUser = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeClientGroup(w: Writer, m: ClientGroupInit): void {
  if (m.lacksUser !== undefined && m.lacksUser !== false) {
    w.bool(m.lacksUser); w.byte(48);
  }
  if (m.addresses !== undefined) {
    for (let i = m.addresses.length - 1; i >= 0; i--) {
      w.string(m.addresses[i] as string); w.byte(42);
    }
  }
  if (m.certificate !== undefined) {
    const end = w.size();
    writeClientCertificate(w, m.certificate);
    w.uint(w.size() - end);
    w.byte(34);
  }
  if (m.user !== undefined && m.user !== '') {
    w.string(m.user); w.byte(26);
  }
  if (m.hasLogin !== undefined && m.hasLogin !== false) {
    w.bool(m.hasLogin); w.byte(16);
  }
  if (m.usesTls !== undefined && m.usesTls !== false) {
    w.bool(m.usesTls); w.byte(8);
  }
}

export interface ClientCertificate {
  readonly commonName: string;
  /** The CA that it chains to: the first 16 hex digits of the SHA-256 of its public key. */
  readonly authority: string;
  readonly notBeforeSeconds: number;
  readonly notAfterSeconds: number;
}
export type ClientCertificateInit = {
  readonly commonName?: string | undefined;
  readonly authority?: string | undefined;
  readonly notBeforeSeconds?: number | undefined;
  readonly notAfterSeconds?: number | undefined;
};

export function encodeClientCertificate(m: ClientCertificateInit): Uint8Array {
  return encodeWith(writeClientCertificate, m);
}
export function decodeClientCertificate(bytes: Uint8Array): ClientCertificate {
  return readClientCertificate(new Reader(bytes), undefined);
}

function newClientCertificate(): Draft<ClientCertificate> {
  return {
    commonName: '',
    authority: '',
    notBeforeSeconds: 0,
    notAfterSeconds: 0,
  };
}

export function readClientCertificate(r: Reader, into: ClientCertificate | undefined): ClientCertificate {
  const m = (into as Draft<ClientCertificate> | undefined) ?? newClientCertificate();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.commonName = r.string();
        break;
      }
      case 18: {
        m.authority = r.string();
        break;
      }
      case 24: {
        m.notBeforeSeconds = r.int64Clamped();
        break;
      }
      case 32: {
        m.notAfterSeconds = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeClientCertificate(w: Writer, m: ClientCertificateInit): void {
  if (m.notAfterSeconds !== undefined && m.notAfterSeconds !== 0) {
    w.int(m.notAfterSeconds); w.byte(32);
  }
  if (m.notBeforeSeconds !== undefined && m.notBeforeSeconds !== 0) {
    w.int(m.notBeforeSeconds); w.byte(24);
  }
  if (m.authority !== undefined && m.authority !== '') {
    w.string(m.authority); w.byte(18);
  }
  if (m.commonName !== undefined && m.commonName !== '') {
    w.string(m.commonName); w.byte(10);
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
  /** founded, restored, moved (restored with a key prefix), forced, or unknown for a member that joined or whose data is older. */
  readonly kind: string;
  /** Restored: the backup's history, if known. Moved: the ID of its cluster. Forced: the id before. */
  readonly source: string;
  /** The data is the source's at least up to this revision. */
  readonly revision: number;
  /** The revision after the bump of a restore or a recovery; 0 without one. */
  readonly bumpedRevision: number;
  /** copy, if the store came from a snapshot and no comparison has found all voters equal since; otherwise original. Empty before 0.10. */
  readonly storeKind: string;
}
export type OriginResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly id?: string | undefined;
  readonly kind?: string | undefined;
  readonly source?: string | undefined;
  readonly revision?: number | undefined;
  readonly bumpedRevision?: number | undefined;
  readonly storeKind?: string | undefined;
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
    storeKind: '',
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
      case 58: {
        m.storeKind = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeOriginResponse(w: Writer, m: OriginResponseInit): void {
  if (m.storeKind !== undefined && m.storeKind !== '') {
    w.string(m.storeKind); w.byte(58);
  }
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

export interface AccessRequest {
  /** Leaves out the users and roles. */
  readonly statusOnly: boolean;
}
export type AccessRequestInit = {
  readonly statusOnly?: boolean | undefined;
};

export function encodeAccessRequest(m: AccessRequestInit): Uint8Array {
  return encodeWith(writeAccessRequest, m);
}
export function decodeAccessRequest(bytes: Uint8Array): AccessRequest {
  return readAccessRequest(new Reader(bytes), undefined);
}

function newAccessRequest(): Draft<AccessRequest> {
  return {
    statusOnly: false,
  };
}

export function readAccessRequest(r: Reader, into: AccessRequest | undefined): AccessRequest {
  const m = (into as Draft<AccessRequest> | undefined) ?? newAccessRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.statusOnly = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeAccessRequest(w: Writer, m: AccessRequestInit): void {
  if (m.statusOnly !== undefined && m.statusOnly !== false) {
    w.bool(m.statusOnly); w.byte(8);
  }
}

export interface AccessResponse {
  readonly header: ResponseHeader | undefined;
  readonly enabled: boolean;
  /** Every change raises it, except that which enables authentication. */
  readonly authRevision: number;
  readonly users: readonly User[];
  readonly roles: readonly Role[];
}
export type AccessResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly enabled?: boolean | undefined;
  readonly authRevision?: number | undefined;
  readonly users?: readonly UserInit[] | undefined;
  readonly roles?: readonly RoleInit[] | undefined;
};

export function encodeAccessResponse(m: AccessResponseInit): Uint8Array {
  return encodeWith(writeAccessResponse, m);
}
export function decodeAccessResponse(bytes: Uint8Array): AccessResponse {
  return readAccessResponse(new Reader(bytes), undefined);
}

function newAccessResponse(): Draft<AccessResponse> {
  return {
    header: undefined,
    enabled: false,
    authRevision: 0,
    users: [],
    roles: [],
  };
}

export function readAccessResponse(r: Reader, into: AccessResponse | undefined): AccessResponse {
  const m = (into as Draft<AccessResponse> | undefined) ?? newAccessResponse();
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
        m.enabled = r.bool();
        break;
      }
      case 24: {
        m.authRevision = r.uint64Clamped();
        break;
      }
      case 34: {
        const outer = r.enter();
        m.users.push(readUser(r, undefined));
        r.leave(outer);
        break;
      }
      case 42: {
        const outer = r.enter();
        m.roles.push(readRole(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeAccessResponse(w: Writer, m: AccessResponseInit): void {
  if (m.roles !== undefined) {
    for (let i = m.roles.length - 1; i >= 0; i--) {
      const item = m.roles[i] as RoleInit;
      const end = w.size();
      writeRole(w, item);
      w.uint(w.size() - end);
      w.byte(42);
    }
  }
  if (m.users !== undefined) {
    for (let i = m.users.length - 1; i >= 0; i--) {
      const item = m.users[i] as UserInit;
      const end = w.size();
      writeUser(w, item);
      w.uint(w.size() - end);
      w.byte(34);
    }
  }
  if (m.authRevision !== undefined && m.authRevision !== 0) {
    w.uint(m.authRevision); w.byte(24);
  }
  if (m.enabled !== undefined && m.enabled !== false) {
    w.bool(m.enabled); w.byte(16);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface RaiseRevisionRequest {
  /** Nothing happens if the cluster has reached it. */
  readonly revision: number;
}
export type RaiseRevisionRequestInit = {
  readonly revision?: number | undefined;
};

export function encodeRaiseRevisionRequest(m: RaiseRevisionRequestInit): Uint8Array {
  return encodeWith(writeRaiseRevisionRequest, m);
}
export function decodeRaiseRevisionRequest(bytes: Uint8Array): RaiseRevisionRequest {
  return readRaiseRevisionRequest(new Reader(bytes), undefined);
}

function newRaiseRevisionRequest(): Draft<RaiseRevisionRequest> {
  return {
    revision: 0,
  };
}

export function readRaiseRevisionRequest(r: Reader, into: RaiseRevisionRequest | undefined): RaiseRevisionRequest {
  const m = (into as Draft<RaiseRevisionRequest> | undefined) ?? newRaiseRevisionRequest();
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

export function writeRaiseRevisionRequest(w: Writer, m: RaiseRevisionRequestInit): void {
  if (m.revision !== undefined && m.revision !== 0) {
    w.int(m.revision); w.byte(8);
  }
}

export interface RaiseRevisionResponse {
  readonly header: ResponseHeader | undefined;
}
export type RaiseRevisionResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
};

export function encodeRaiseRevisionResponse(m: RaiseRevisionResponseInit): Uint8Array {
  return encodeWith(writeRaiseRevisionResponse, m);
}
export function decodeRaiseRevisionResponse(bytes: Uint8Array): RaiseRevisionResponse {
  return readRaiseRevisionResponse(new Reader(bytes), undefined);
}

function newRaiseRevisionResponse(): Draft<RaiseRevisionResponse> {
  return {
    header: undefined,
  };
}

export function readRaiseRevisionResponse(r: Reader, into: RaiseRevisionResponse | undefined): RaiseRevisionResponse {
  const m = (into as Draft<RaiseRevisionResponse> | undefined) ?? newRaiseRevisionResponse();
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

export function writeRaiseRevisionResponse(w: Writer, m: RaiseRevisionResponseInit): void {
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface ReplicaStateRequest {
  /** The member answers without asking its quorum. */
  readonly serializable: boolean;
  readonly unsureLeases: boolean;
}
export type ReplicaStateRequestInit = {
  readonly serializable?: boolean | undefined;
  readonly unsureLeases?: boolean | undefined;
};

export function encodeReplicaStateRequest(m: ReplicaStateRequestInit): Uint8Array {
  return encodeWith(writeReplicaStateRequest, m);
}
export function decodeReplicaStateRequest(bytes: Uint8Array): ReplicaStateRequest {
  return readReplicaStateRequest(new Reader(bytes), undefined);
}

function newReplicaStateRequest(): Draft<ReplicaStateRequest> {
  return {
    serializable: false,
    unsureLeases: false,
  };
}

export function readReplicaStateRequest(r: Reader, into: ReplicaStateRequest | undefined): ReplicaStateRequest {
  const m = (into as Draft<ReplicaStateRequest> | undefined) ?? newReplicaStateRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.serializable = r.bool();
        break;
      }
      case 16: {
        m.unsureLeases = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeReplicaStateRequest(w: Writer, m: ReplicaStateRequestInit): void {
  if (m.unsureLeases !== undefined && m.unsureLeases !== false) {
    w.bool(m.unsureLeases); w.byte(16);
  }
  if (m.serializable !== undefined && m.serializable !== false) {
    w.bool(m.serializable); w.byte(8);
  }
}

export interface ReplayRequest {
  /** It must be the record's. */
  readonly sourceId: bigint;
  readonly steps: readonly Step[];
}
export type ReplayRequestInit = {
  readonly sourceId?: bigint | undefined;
  readonly steps?: readonly StepInit[] | undefined;
};

export function encodeReplayRequest(m: ReplayRequestInit): Uint8Array {
  return encodeWith(writeReplayRequest, m);
}
export function decodeReplayRequest(bytes: Uint8Array): ReplayRequest {
  return readReplayRequest(new Reader(bytes), undefined);
}

function newReplayRequest(): Draft<ReplayRequest> {
  return {
    sourceId: 0n,
    steps: [],
  };
}

export function readReplayRequest(r: Reader, into: ReplayRequest | undefined): ReplayRequest {
  const m = (into as Draft<ReplayRequest> | undefined) ?? newReplayRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.sourceId = r.uint64Big();
        break;
      }
      case 18: {
        const outer = r.enter();
        m.steps.push(readStep(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeReplayRequest(w: Writer, m: ReplayRequestInit): void {
  if (m.steps !== undefined) {
    for (let i = m.steps.length - 1; i >= 0; i--) {
      const item = m.steps[i] as StepInit;
      const end = w.size();
      writeStep(w, item);
      w.uint(w.size() - end);
      w.byte(18);
    }
  }
  if (m.sourceId !== undefined && m.sourceId !== 0n) {
    w.big(m.sourceId); w.byte(8);
  }
}

export interface ChangeUsersRequest {
  /** The changes are made only at this auth revision, and only while the replica follows. */
  readonly authRevision: number;
  /** They are proposed in order. One that etcd refuses is left out. */
  readonly changes: readonly UserChange[];
}
export type ChangeUsersRequestInit = {
  readonly authRevision?: number | undefined;
  readonly changes?: readonly UserChangeInit[] | undefined;
};

export function encodeChangeUsersRequest(m: ChangeUsersRequestInit): Uint8Array {
  return encodeWith(writeChangeUsersRequest, m);
}
export function decodeChangeUsersRequest(bytes: Uint8Array): ChangeUsersRequest {
  return readChangeUsersRequest(new Reader(bytes), undefined);
}

function newChangeUsersRequest(): Draft<ChangeUsersRequest> {
  return {
    authRevision: 0,
    changes: [],
  };
}

export function readChangeUsersRequest(r: Reader, into: ChangeUsersRequest | undefined): ChangeUsersRequest {
  const m = (into as Draft<ChangeUsersRequest> | undefined) ?? newChangeUsersRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.authRevision = r.uint64Clamped();
        break;
      }
      case 18: {
        const outer = r.enter();
        m.changes.push(readUserChange(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeChangeUsersRequest(w: Writer, m: ChangeUsersRequestInit): void {
  if (m.changes !== undefined) {
    for (let i = m.changes.length - 1; i >= 0; i--) {
      const item = m.changes[i] as UserChangeInit;
      const end = w.size();
      writeUserChange(w, item);
      w.uint(w.size() - end);
      w.byte(18);
    }
  }
  if (m.authRevision !== undefined && m.authRevision !== 0) {
    w.uint(m.authRevision); w.byte(8);
  }
}

/** Exactly one field is set. A password is given as its hash. */
export interface UserChange {
  readonly authUserAdd: AuthUserAddRequest | undefined;
  readonly authUserDelete: AuthUserDeleteRequest | undefined;
  readonly authUserChangePassword: AuthUserChangePasswordRequest | undefined;
  readonly authUserGrantRole: AuthUserGrantRoleRequest | undefined;
  readonly authUserRevokeRole: AuthUserRevokeRoleRequest | undefined;
  readonly authRoleAdd: AuthRoleAddRequest | undefined;
  readonly authRoleDelete: AuthRoleDeleteRequest | undefined;
  readonly authRoleGrantPermission: AuthRoleGrantPermissionRequest | undefined;
  readonly authRoleRevokePermission: AuthRoleRevokePermissionRequest | undefined;
}
export type UserChangeInit = {
  readonly authUserAdd?: AuthUserAddRequestInit | undefined;
  readonly authUserDelete?: AuthUserDeleteRequestInit | undefined;
  readonly authUserChangePassword?: AuthUserChangePasswordRequestInit | undefined;
  readonly authUserGrantRole?: AuthUserGrantRoleRequestInit | undefined;
  readonly authUserRevokeRole?: AuthUserRevokeRoleRequestInit | undefined;
  readonly authRoleAdd?: AuthRoleAddRequestInit | undefined;
  readonly authRoleDelete?: AuthRoleDeleteRequestInit | undefined;
  readonly authRoleGrantPermission?: AuthRoleGrantPermissionRequestInit | undefined;
  readonly authRoleRevokePermission?: AuthRoleRevokePermissionRequestInit | undefined;
};

export function encodeUserChange(m: UserChangeInit): Uint8Array {
  return encodeWith(writeUserChange, m);
}
export function decodeUserChange(bytes: Uint8Array): UserChange {
  return readUserChange(new Reader(bytes), undefined);
}

function newUserChange(): Draft<UserChange> {
  return {
    authUserAdd: undefined,
    authUserDelete: undefined,
    authUserChangePassword: undefined,
    authUserGrantRole: undefined,
    authUserRevokeRole: undefined,
    authRoleAdd: undefined,
    authRoleDelete: undefined,
    authRoleGrantPermission: undefined,
    authRoleRevokePermission: undefined,
  };
}

export function readUserChange(r: Reader, into: UserChange | undefined): UserChange {
  const m = (into as Draft<UserChange> | undefined) ?? newUserChange();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.authUserAdd = readAuthUserAddRequest(r, m.authUserAdd);
        r.leave(outer);
        break;
      }
      case 18: {
        const outer = r.enter();
        m.authUserDelete = readAuthUserDeleteRequest(r, m.authUserDelete);
        r.leave(outer);
        break;
      }
      case 26: {
        const outer = r.enter();
        m.authUserChangePassword = readAuthUserChangePasswordRequest(r, m.authUserChangePassword);
        r.leave(outer);
        break;
      }
      case 34: {
        const outer = r.enter();
        m.authUserGrantRole = readAuthUserGrantRoleRequest(r, m.authUserGrantRole);
        r.leave(outer);
        break;
      }
      case 42: {
        const outer = r.enter();
        m.authUserRevokeRole = readAuthUserRevokeRoleRequest(r, m.authUserRevokeRole);
        r.leave(outer);
        break;
      }
      case 50: {
        const outer = r.enter();
        m.authRoleAdd = readAuthRoleAddRequest(r, m.authRoleAdd);
        r.leave(outer);
        break;
      }
      case 58: {
        const outer = r.enter();
        m.authRoleDelete = readAuthRoleDeleteRequest(r, m.authRoleDelete);
        r.leave(outer);
        break;
      }
      case 66: {
        const outer = r.enter();
        m.authRoleGrantPermission = readAuthRoleGrantPermissionRequest(r, m.authRoleGrantPermission);
        r.leave(outer);
        break;
      }
      case 74: {
        const outer = r.enter();
        m.authRoleRevokePermission = readAuthRoleRevokePermissionRequest(r, m.authRoleRevokePermission);
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeUserChange(w: Writer, m: UserChangeInit): void {
  if (m.authRoleRevokePermission !== undefined) {
    const end = w.size();
    writeAuthRoleRevokePermissionRequest(w, m.authRoleRevokePermission);
    w.uint(w.size() - end);
    w.byte(74);
  }
  if (m.authRoleGrantPermission !== undefined) {
    const end = w.size();
    writeAuthRoleGrantPermissionRequest(w, m.authRoleGrantPermission);
    w.uint(w.size() - end);
    w.byte(66);
  }
  if (m.authRoleDelete !== undefined) {
    const end = w.size();
    writeAuthRoleDeleteRequest(w, m.authRoleDelete);
    w.uint(w.size() - end);
    w.byte(58);
  }
  if (m.authRoleAdd !== undefined) {
    const end = w.size();
    writeAuthRoleAddRequest(w, m.authRoleAdd);
    w.uint(w.size() - end);
    w.byte(50);
  }
  if (m.authUserRevokeRole !== undefined) {
    const end = w.size();
    writeAuthUserRevokeRoleRequest(w, m.authUserRevokeRole);
    w.uint(w.size() - end);
    w.byte(42);
  }
  if (m.authUserGrantRole !== undefined) {
    const end = w.size();
    writeAuthUserGrantRoleRequest(w, m.authUserGrantRole);
    w.uint(w.size() - end);
    w.byte(34);
  }
  if (m.authUserChangePassword !== undefined) {
    const end = w.size();
    writeAuthUserChangePasswordRequest(w, m.authUserChangePassword);
    w.uint(w.size() - end);
    w.byte(26);
  }
  if (m.authUserDelete !== undefined) {
    const end = w.size();
    writeAuthUserDeleteRequest(w, m.authUserDelete);
    w.uint(w.size() - end);
    w.byte(18);
  }
  if (m.authUserAdd !== undefined) {
    const end = w.size();
    writeAuthUserAddRequest(w, m.authUserAdd);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface ChangeUsersResponse {
  readonly header: ResponseHeader | undefined;
  /** Whether the changes were proposed. */
  readonly isMade: boolean;
  /** These two are linearizable, and from after the changes. */
  readonly enabled: boolean;
  readonly authRevision: number;
  /** The caller's user; empty without authentication. */
  readonly caller: string;
}
export type ChangeUsersResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly isMade?: boolean | undefined;
  readonly enabled?: boolean | undefined;
  readonly authRevision?: number | undefined;
  readonly caller?: string | undefined;
};

export function encodeChangeUsersResponse(m: ChangeUsersResponseInit): Uint8Array {
  return encodeWith(writeChangeUsersResponse, m);
}
export function decodeChangeUsersResponse(bytes: Uint8Array): ChangeUsersResponse {
  return readChangeUsersResponse(new Reader(bytes), undefined);
}

function newChangeUsersResponse(): Draft<ChangeUsersResponse> {
  return {
    header: undefined,
    isMade: false,
    enabled: false,
    authRevision: 0,
    caller: '',
  };
}

export function readChangeUsersResponse(r: Reader, into: ChangeUsersResponse | undefined): ChangeUsersResponse {
  const m = (into as Draft<ChangeUsersResponse> | undefined) ?? newChangeUsersResponse();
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
        m.isMade = r.bool();
        break;
      }
      case 24: {
        m.enabled = r.bool();
        break;
      }
      case 32: {
        m.authRevision = r.uint64Clamped();
        break;
      }
      case 42: {
        m.caller = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeChangeUsersResponse(w: Writer, m: ChangeUsersResponseInit): void {
  if (m.caller !== undefined && m.caller !== '') {
    w.string(m.caller); w.byte(42);
  }
  if (m.authRevision !== undefined && m.authRevision !== 0) {
    w.uint(m.authRevision); w.byte(32);
  }
  if (m.enabled !== undefined && m.enabled !== false) {
    w.bool(m.enabled); w.byte(24);
  }
  if (m.isMade !== undefined && m.isMade !== false) {
    w.bool(m.isMade); w.byte(16);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface PromoteRequest {
  readonly promotion: Promotion | undefined;
}
export type PromoteRequestInit = {
  readonly promotion?: PromotionInit | undefined;
};

export function encodePromoteRequest(m: PromoteRequestInit): Uint8Array {
  return encodeWith(writePromoteRequest, m);
}
export function decodePromoteRequest(bytes: Uint8Array): PromoteRequest {
  return readPromoteRequest(new Reader(bytes), undefined);
}

function newPromoteRequest(): Draft<PromoteRequest> {
  return {
    promotion: undefined,
  };
}

export function readPromoteRequest(r: Reader, into: PromoteRequest | undefined): PromoteRequest {
  const m = (into as Draft<PromoteRequest> | undefined) ?? newPromoteRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        const outer = r.enter();
        m.promotion = readPromotion(r, m.promotion);
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writePromoteRequest(w: Writer, m: PromoteRequestInit): void {
  if (m.promotion !== undefined) {
    const end = w.size();
    writePromotion(w, m.promotion);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface ReplicaStateResponse {
  readonly header: ResponseHeader | undefined;
  readonly record: ReplicaRecord | undefined;
  readonly compactRevision: number;
  readonly storeBytes: number;
  /** Only on request. */
  readonly unsureLeases: UnsureLeases | undefined;
}
export type ReplicaStateResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly record?: ReplicaRecordInit | undefined;
  readonly compactRevision?: number | undefined;
  readonly storeBytes?: number | undefined;
  readonly unsureLeases?: UnsureLeasesInit | undefined;
};

export function encodeReplicaStateResponse(m: ReplicaStateResponseInit): Uint8Array {
  return encodeWith(writeReplicaStateResponse, m);
}
export function decodeReplicaStateResponse(bytes: Uint8Array): ReplicaStateResponse {
  return readReplicaStateResponse(new Reader(bytes), undefined);
}

function newReplicaStateResponse(): Draft<ReplicaStateResponse> {
  return {
    header: undefined,
    record: undefined,
    compactRevision: 0,
    storeBytes: 0,
    unsureLeases: undefined,
  };
}

export function readReplicaStateResponse(r: Reader, into: ReplicaStateResponse | undefined): ReplicaStateResponse {
  const m = (into as Draft<ReplicaStateResponse> | undefined) ?? newReplicaStateResponse();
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
        const outer = r.enter();
        m.record = readReplicaRecord(r, m.record);
        r.leave(outer);
        break;
      }
      case 24: {
        m.compactRevision = r.int64Clamped();
        break;
      }
      case 32: {
        m.storeBytes = r.int64Clamped();
        break;
      }
      case 42: {
        const outer = r.enter();
        m.unsureLeases = readUnsureLeases(r, m.unsureLeases);
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeReplicaStateResponse(w: Writer, m: ReplicaStateResponseInit): void {
  if (m.unsureLeases !== undefined) {
    const end = w.size();
    writeUnsureLeases(w, m.unsureLeases);
    w.uint(w.size() - end);
    w.byte(42);
  }
  if (m.storeBytes !== undefined && m.storeBytes !== 0) {
    w.int(m.storeBytes); w.byte(32);
  }
  if (m.compactRevision !== undefined && m.compactRevision !== 0) {
    w.int(m.compactRevision); w.byte(24);
  }
  if (m.record !== undefined) {
    const end = w.size();
    writeReplicaRecord(w, m.record);
    w.uint(w.size() - end);
    w.byte(18);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

/** The leases whose TTL this member has not been told since their first key, or since its start. */
export interface UnsureLeases {
  readonly ids: readonly bigint[];
}
export type UnsureLeasesInit = {
  readonly ids?: readonly bigint[] | undefined;
};

export function encodeUnsureLeases(m: UnsureLeasesInit): Uint8Array {
  return encodeWith(writeUnsureLeases, m);
}
export function decodeUnsureLeases(bytes: Uint8Array): UnsureLeases {
  return readUnsureLeases(new Reader(bytes), undefined);
}

function newUnsureLeases(): Draft<UnsureLeases> {
  return {
    ids: [],
  };
}

export function readUnsureLeases(r: Reader, into: UnsureLeases | undefined): UnsureLeases {
  const m = (into as Draft<UnsureLeases> | undefined) ?? newUnsureLeases();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.ids.push(r.int64Big());
        break;
      }
      case 10: {
        const outer = r.enterPacked();
        while (r.pos < r.end) m.ids.push(r.int64Big());
        r.leavePacked(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeUnsureLeases(w: Writer, m: UnsureLeasesInit): void {
  if (m.ids !== undefined && m.ids.length !== 0) {
    const end = w.size();
    for (let i = m.ids.length - 1; i >= 0; i--) {
      w.big(m.ids[i] as bigint);
    }
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface TrafficRequest {
  /** Limits `prefixes`, `keys` and `ranges`. */
  readonly prefix: Uint8Array;
  /** Levels of prefixes below `prefix`; 0 means 3. */
  readonly depth: number;
  /** 0 means 60; at most 300 are kept. */
  readonly windowSeconds: number;
}
export type TrafficRequestInit = {
  readonly prefix?: Uint8Array | undefined;
  readonly depth?: number | undefined;
  readonly windowSeconds?: number | undefined;
};

export function encodeTrafficRequest(m: TrafficRequestInit): Uint8Array {
  return encodeWith(writeTrafficRequest, m);
}
export function decodeTrafficRequest(bytes: Uint8Array): TrafficRequest {
  return readTrafficRequest(new Reader(bytes), undefined);
}

function newTrafficRequest(): Draft<TrafficRequest> {
  return {
    prefix: emptyBytes,
    depth: 0,
    windowSeconds: 0,
  };
}

export function readTrafficRequest(r: Reader, into: TrafficRequest | undefined): TrafficRequest {
  const m = (into as Draft<TrafficRequest> | undefined) ?? newTrafficRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.prefix = r.bytes();
        break;
      }
      case 16: {
        m.depth = r.uint32();
        break;
      }
      case 24: {
        m.windowSeconds = r.uint32();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeTrafficRequest(w: Writer, m: TrafficRequestInit): void {
  if (m.windowSeconds !== undefined && m.windowSeconds !== 0) {
    w.uint(m.windowSeconds); w.byte(24);
  }
  if (m.depth !== undefined && m.depth !== 0) {
    w.uint(m.depth); w.byte(16);
  }
  if (m.prefix !== undefined && m.prefix.length !== 0) {
    w.bytes(m.prefix); w.byte(10);
  }
}

export interface TrafficResponse {
  readonly header: ResponseHeader | undefined;
  readonly member: string;
  /** The time that the counts cover. */
  readonly windowMs: number;
  readonly total: Usage | undefined;
  readonly users: readonly Usage[];
  readonly clients: readonly Usage[];
  readonly connections: readonly Usage[];
  readonly prefixes: readonly Usage[];
  readonly keys: readonly Usage[];
  readonly ranges: readonly Usage[];
  readonly holders: readonly Holder[];
  /** Counted always, so they also cover the time before the first question: up to an hour. */
  readonly shares: readonly Share[];
}
export type TrafficResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly member?: string | undefined;
  readonly windowMs?: number | undefined;
  readonly total?: UsageInit | undefined;
  readonly users?: readonly UsageInit[] | undefined;
  readonly clients?: readonly UsageInit[] | undefined;
  readonly connections?: readonly UsageInit[] | undefined;
  readonly prefixes?: readonly UsageInit[] | undefined;
  readonly keys?: readonly UsageInit[] | undefined;
  readonly ranges?: readonly UsageInit[] | undefined;
  readonly holders?: readonly HolderInit[] | undefined;
  readonly shares?: readonly ShareInit[] | undefined;
};

export function encodeTrafficResponse(m: TrafficResponseInit): Uint8Array {
  return encodeWith(writeTrafficResponse, m);
}
export function decodeTrafficResponse(bytes: Uint8Array): TrafficResponse {
  return readTrafficResponse(new Reader(bytes), undefined);
}

function newTrafficResponse(): Draft<TrafficResponse> {
  return {
    header: undefined,
    member: '',
    windowMs: 0,
    total: undefined,
    users: [],
    clients: [],
    connections: [],
    prefixes: [],
    keys: [],
    ranges: [],
    holders: [],
    shares: [],
  };
}

export function readTrafficResponse(r: Reader, into: TrafficResponse | undefined): TrafficResponse {
  const m = (into as Draft<TrafficResponse> | undefined) ?? newTrafficResponse();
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
        m.member = r.string();
        break;
      }
      case 24: {
        m.windowMs = r.int64Clamped();
        break;
      }
      case 34: {
        const outer = r.enter();
        m.total = readUsage(r, m.total);
        r.leave(outer);
        break;
      }
      case 42: {
        const outer = r.enter();
        m.users.push(readUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 50: {
        const outer = r.enter();
        m.clients.push(readUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 58: {
        const outer = r.enter();
        m.connections.push(readUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 66: {
        const outer = r.enter();
        m.prefixes.push(readUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 74: {
        const outer = r.enter();
        m.keys.push(readUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 82: {
        const outer = r.enter();
        m.ranges.push(readUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 90: {
        const outer = r.enter();
        m.holders.push(readHolder(r, undefined));
        r.leave(outer);
        break;
      }
      case 98: {
        const outer = r.enter();
        m.shares.push(readShare(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeTrafficResponse(w: Writer, m: TrafficResponseInit): void {
  if (m.shares !== undefined) {
    for (let i = m.shares.length - 1; i >= 0; i--) {
      const item = m.shares[i] as ShareInit;
      const end = w.size();
      writeShare(w, item);
      w.uint(w.size() - end);
      w.byte(98);
    }
  }
  if (m.holders !== undefined) {
    for (let i = m.holders.length - 1; i >= 0; i--) {
      const item = m.holders[i] as HolderInit;
      const end = w.size();
      writeHolder(w, item);
      w.uint(w.size() - end);
      w.byte(90);
    }
  }
  if (m.ranges !== undefined) {
    for (let i = m.ranges.length - 1; i >= 0; i--) {
      const item = m.ranges[i] as UsageInit;
      const end = w.size();
      writeUsage(w, item);
      w.uint(w.size() - end);
      w.byte(82);
    }
  }
  if (m.keys !== undefined) {
    for (let i = m.keys.length - 1; i >= 0; i--) {
      const item = m.keys[i] as UsageInit;
      const end = w.size();
      writeUsage(w, item);
      w.uint(w.size() - end);
      w.byte(74);
    }
  }
  if (m.prefixes !== undefined) {
    for (let i = m.prefixes.length - 1; i >= 0; i--) {
      const item = m.prefixes[i] as UsageInit;
      const end = w.size();
      writeUsage(w, item);
      w.uint(w.size() - end);
      w.byte(66);
    }
  }
  if (m.connections !== undefined) {
    for (let i = m.connections.length - 1; i >= 0; i--) {
      const item = m.connections[i] as UsageInit;
      const end = w.size();
      writeUsage(w, item);
      w.uint(w.size() - end);
      w.byte(58);
    }
  }
  if (m.clients !== undefined) {
    for (let i = m.clients.length - 1; i >= 0; i--) {
      const item = m.clients[i] as UsageInit;
      const end = w.size();
      writeUsage(w, item);
      w.uint(w.size() - end);
      w.byte(50);
    }
  }
  if (m.users !== undefined) {
    for (let i = m.users.length - 1; i >= 0; i--) {
      const item = m.users[i] as UsageInit;
      const end = w.size();
      writeUsage(w, item);
      w.uint(w.size() - end);
      w.byte(42);
    }
  }
  if (m.total !== undefined) {
    const end = w.size();
    writeUsage(w, m.total);
    w.uint(w.size() - end);
    w.byte(34);
  }
  if (m.windowMs !== undefined && m.windowMs !== 0) {
    w.int(m.windowMs); w.byte(24);
  }
  if (m.member !== undefined && m.member !== '') {
    w.string(m.member); w.byte(18);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

/** What one client took of a shared resource, and how it fared in the queue for it. */
export interface Share {
  readonly name: string;
  /** time, memory, writes or logins */
  readonly resource: string;
  readonly usedMs: number;
  readonly waitedMs: number;
  readonly longestWaitMs: number;
  readonly refused: number;
}
export type ShareInit = {
  readonly name?: string | undefined;
  readonly resource?: string | undefined;
  readonly usedMs?: number | undefined;
  readonly waitedMs?: number | undefined;
  readonly longestWaitMs?: number | undefined;
  readonly refused?: number | undefined;
};

export function encodeShare(m: ShareInit): Uint8Array {
  return encodeWith(writeShare, m);
}
export function decodeShare(bytes: Uint8Array): Share {
  return readShare(new Reader(bytes), undefined);
}

function newShare(): Draft<Share> {
  return {
    name: '',
    resource: '',
    usedMs: 0,
    waitedMs: 0,
    longestWaitMs: 0,
    refused: 0,
  };
}

export function readShare(r: Reader, into: Share | undefined): Share {
  const m = (into as Draft<Share> | undefined) ?? newShare();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.name = r.string();
        break;
      }
      case 18: {
        m.resource = r.string();
        break;
      }
      case 24: {
        m.usedMs = r.int64Clamped();
        break;
      }
      case 32: {
        m.waitedMs = r.int64Clamped();
        break;
      }
      case 40: {
        m.longestWaitMs = r.int64Clamped();
        break;
      }
      case 48: {
        m.refused = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeShare(w: Writer, m: ShareInit): void {
  if (m.refused !== undefined && m.refused !== 0) {
    w.int(m.refused); w.byte(48);
  }
  if (m.longestWaitMs !== undefined && m.longestWaitMs !== 0) {
    w.int(m.longestWaitMs); w.byte(40);
  }
  if (m.waitedMs !== undefined && m.waitedMs !== 0) {
    w.int(m.waitedMs); w.byte(32);
  }
  if (m.usedMs !== undefined && m.usedMs !== 0) {
    w.int(m.usedMs); w.byte(24);
  }
  if (m.resource !== undefined && m.resource !== '') {
    w.string(m.resource); w.byte(18);
  }
  if (m.name !== undefined && m.name !== '') {
    w.string(m.name); w.byte(10);
  }
}

export interface Usage {
  readonly name: string;
  /** The client of the latest request. */
  readonly client: string;
  readonly requests: number;
  readonly writes: number;
  readonly errors: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** From arrival to answer, summed. */
  readonly micros: number;
}
export type UsageInit = {
  readonly name?: string | undefined;
  readonly client?: string | undefined;
  readonly requests?: number | undefined;
  readonly writes?: number | undefined;
  readonly errors?: number | undefined;
  readonly bytesIn?: number | undefined;
  readonly bytesOut?: number | undefined;
  readonly micros?: number | undefined;
};

export function encodeUsage(m: UsageInit): Uint8Array {
  return encodeWith(writeUsage, m);
}
export function decodeUsage(bytes: Uint8Array): Usage {
  return readUsage(new Reader(bytes), undefined);
}

function newUsage(): Draft<Usage> {
  return {
    name: '',
    client: '',
    requests: 0,
    writes: 0,
    errors: 0,
    bytesIn: 0,
    bytesOut: 0,
    micros: 0,
  };
}

export function readUsage(r: Reader, into: Usage | undefined): Usage {
  const m = (into as Draft<Usage> | undefined) ?? newUsage();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.name = r.string();
        break;
      }
      case 18: {
        m.client = r.string();
        break;
      }
      case 24: {
        m.requests = r.int64Clamped();
        break;
      }
      case 32: {
        m.writes = r.int64Clamped();
        break;
      }
      case 40: {
        m.errors = r.int64Clamped();
        break;
      }
      case 48: {
        m.bytesIn = r.int64Clamped();
        break;
      }
      case 56: {
        m.bytesOut = r.int64Clamped();
        break;
      }
      case 64: {
        m.micros = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeUsage(w: Writer, m: UsageInit): void {
  if (m.micros !== undefined && m.micros !== 0) {
    w.int(m.micros); w.byte(64);
  }
  if (m.bytesOut !== undefined && m.bytesOut !== 0) {
    w.int(m.bytesOut); w.byte(56);
  }
  if (m.bytesIn !== undefined && m.bytesIn !== 0) {
    w.int(m.bytesIn); w.byte(48);
  }
  if (m.errors !== undefined && m.errors !== 0) {
    w.int(m.errors); w.byte(40);
  }
  if (m.writes !== undefined && m.writes !== 0) {
    w.int(m.writes); w.byte(32);
  }
  if (m.requests !== undefined && m.requests !== 0) {
    w.int(m.requests); w.byte(24);
  }
  if (m.client !== undefined && m.client !== '') {
    w.string(m.client); w.byte(18);
  }
  if (m.name !== undefined && m.name !== '') {
    w.string(m.name); w.byte(10);
  }
}

/** The watchers and leases of one client. */
export interface Holder {
  readonly name: string;
  readonly watchers: number;
  readonly slowWatchers: number;
  /** Of the slowest watcher. */
  readonly revisionsBehind: number;
  readonly heldLeases: number;
  readonly lateLeases: number;
}
export type HolderInit = {
  readonly name?: string | undefined;
  readonly watchers?: number | undefined;
  readonly slowWatchers?: number | undefined;
  readonly revisionsBehind?: number | undefined;
  readonly heldLeases?: number | undefined;
  readonly lateLeases?: number | undefined;
};

export function encodeHolder(m: HolderInit): Uint8Array {
  return encodeWith(writeHolder, m);
}
export function decodeHolder(bytes: Uint8Array): Holder {
  return readHolder(new Reader(bytes), undefined);
}

function newHolder(): Draft<Holder> {
  return {
    name: '',
    watchers: 0,
    slowWatchers: 0,
    revisionsBehind: 0,
    heldLeases: 0,
    lateLeases: 0,
  };
}

export function readHolder(r: Reader, into: Holder | undefined): Holder {
  const m = (into as Draft<Holder> | undefined) ?? newHolder();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.name = r.string();
        break;
      }
      case 16: {
        m.watchers = r.int64Clamped();
        break;
      }
      case 24: {
        m.slowWatchers = r.int64Clamped();
        break;
      }
      case 32: {
        m.revisionsBehind = r.int64Clamped();
        break;
      }
      case 40: {
        m.heldLeases = r.int64Clamped();
        break;
      }
      case 48: {
        m.lateLeases = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeHolder(w: Writer, m: HolderInit): void {
  if (m.lateLeases !== undefined && m.lateLeases !== 0) {
    w.int(m.lateLeases); w.byte(48);
  }
  if (m.heldLeases !== undefined && m.heldLeases !== 0) {
    w.int(m.heldLeases); w.byte(40);
  }
  if (m.revisionsBehind !== undefined && m.revisionsBehind !== 0) {
    w.int(m.revisionsBehind); w.byte(32);
  }
  if (m.slowWatchers !== undefined && m.slowWatchers !== 0) {
    w.int(m.slowWatchers); w.byte(24);
  }
  if (m.watchers !== undefined && m.watchers !== 0) {
    w.int(m.watchers); w.byte(16);
  }
  if (m.name !== undefined && m.name !== '') {
    w.string(m.name); w.byte(10);
  }
}

export interface SpaceRequest {
  readonly prefix: Uint8Array;
  /** Levels of prefixes below `prefix`; 0 means 3. */
  readonly depth: number;
  /** Scans again if the store has changed, however recent the last scan is. */
  readonly fresh: boolean;
}
export type SpaceRequestInit = {
  readonly prefix?: Uint8Array | undefined;
  readonly depth?: number | undefined;
  readonly fresh?: boolean | undefined;
};

export function encodeSpaceRequest(m: SpaceRequestInit): Uint8Array {
  return encodeWith(writeSpaceRequest, m);
}
export function decodeSpaceRequest(bytes: Uint8Array): SpaceRequest {
  return readSpaceRequest(new Reader(bytes), undefined);
}

function newSpaceRequest(): Draft<SpaceRequest> {
  return {
    prefix: emptyBytes,
    depth: 0,
    fresh: false,
  };
}

export function readSpaceRequest(r: Reader, into: SpaceRequest | undefined): SpaceRequest {
  const m = (into as Draft<SpaceRequest> | undefined) ?? newSpaceRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.prefix = r.bytes();
        break;
      }
      case 16: {
        m.depth = r.uint32();
        break;
      }
      case 24: {
        m.fresh = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeSpaceRequest(w: Writer, m: SpaceRequestInit): void {
  if (m.fresh !== undefined && m.fresh !== false) {
    w.bool(m.fresh); w.byte(24);
  }
  if (m.depth !== undefined && m.depth !== 0) {
    w.uint(m.depth); w.byte(16);
  }
  if (m.prefix !== undefined && m.prefix.length !== 0) {
    w.bytes(m.prefix); w.byte(10);
  }
}

export interface SpaceResponse {
  readonly header: ResponseHeader | undefined;
  readonly isScanning: boolean;
  readonly scannedKeys: number;
  /** Absent until the first scan has ended. */
  readonly report: SpaceReport | undefined;
}
export type SpaceResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly isScanning?: boolean | undefined;
  readonly scannedKeys?: number | undefined;
  readonly report?: SpaceReportInit | undefined;
};

export function encodeSpaceResponse(m: SpaceResponseInit): Uint8Array {
  return encodeWith(writeSpaceResponse, m);
}
export function decodeSpaceResponse(bytes: Uint8Array): SpaceResponse {
  return readSpaceResponse(new Reader(bytes), undefined);
}

function newSpaceResponse(): Draft<SpaceResponse> {
  return {
    header: undefined,
    isScanning: false,
    scannedKeys: 0,
    report: undefined,
  };
}

export function readSpaceResponse(r: Reader, into: SpaceResponse | undefined): SpaceResponse {
  const m = (into as Draft<SpaceResponse> | undefined) ?? newSpaceResponse();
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
        m.isScanning = r.bool();
        break;
      }
      case 24: {
        m.scannedKeys = r.int64Clamped();
        break;
      }
      case 34: {
        const outer = r.enter();
        m.report = readSpaceReport(r, m.report);
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeSpaceResponse(w: Writer, m: SpaceResponseInit): void {
  if (m.report !== undefined) {
    const end = w.size();
    writeSpaceReport(w, m.report);
    w.uint(w.size() - end);
    w.byte(34);
  }
  if (m.scannedKeys !== undefined && m.scannedKeys !== 0) {
    w.int(m.scannedKeys); w.byte(24);
  }
  if (m.isScanning !== undefined && m.isScanning !== false) {
    w.bool(m.isScanning); w.byte(16);
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface SpaceReport {
  /** Each key was measured at some revision from this one to `last_revision`. */
  readonly firstRevision: number;
  readonly lastRevision: number;
  readonly total: SpaceUsage | undefined;
  readonly prefixes: readonly SpaceUsage[];
  readonly keys: readonly SpaceUsage[];
}
export type SpaceReportInit = {
  readonly firstRevision?: number | undefined;
  readonly lastRevision?: number | undefined;
  readonly total?: SpaceUsageInit | undefined;
  readonly prefixes?: readonly SpaceUsageInit[] | undefined;
  readonly keys?: readonly SpaceUsageInit[] | undefined;
};

export function encodeSpaceReport(m: SpaceReportInit): Uint8Array {
  return encodeWith(writeSpaceReport, m);
}
export function decodeSpaceReport(bytes: Uint8Array): SpaceReport {
  return readSpaceReport(new Reader(bytes), undefined);
}

function newSpaceReport(): Draft<SpaceReport> {
  return {
    firstRevision: 0,
    lastRevision: 0,
    total: undefined,
    prefixes: [],
    keys: [],
  };
}

export function readSpaceReport(r: Reader, into: SpaceReport | undefined): SpaceReport {
  const m = (into as Draft<SpaceReport> | undefined) ?? newSpaceReport();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 8: {
        m.firstRevision = r.int64Clamped();
        break;
      }
      case 16: {
        m.lastRevision = r.int64Clamped();
        break;
      }
      case 26: {
        const outer = r.enter();
        m.total = readSpaceUsage(r, m.total);
        r.leave(outer);
        break;
      }
      case 34: {
        const outer = r.enter();
        m.prefixes.push(readSpaceUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 42: {
        const outer = r.enter();
        m.keys.push(readSpaceUsage(r, undefined));
        r.leave(outer);
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeSpaceReport(w: Writer, m: SpaceReportInit): void {
  if (m.keys !== undefined) {
    for (let i = m.keys.length - 1; i >= 0; i--) {
      const item = m.keys[i] as SpaceUsageInit;
      const end = w.size();
      writeSpaceUsage(w, item);
      w.uint(w.size() - end);
      w.byte(42);
    }
  }
  if (m.prefixes !== undefined) {
    for (let i = m.prefixes.length - 1; i >= 0; i--) {
      const item = m.prefixes[i] as SpaceUsageInit;
      const end = w.size();
      writeSpaceUsage(w, item);
      w.uint(w.size() - end);
      w.byte(34);
    }
  }
  if (m.total !== undefined) {
    const end = w.size();
    writeSpaceUsage(w, m.total);
    w.uint(w.size() - end);
    w.byte(26);
  }
  if (m.lastRevision !== undefined && m.lastRevision !== 0) {
    w.int(m.lastRevision); w.byte(16);
  }
  if (m.firstRevision !== undefined && m.firstRevision !== 0) {
    w.int(m.firstRevision); w.byte(8);
  }
}

export interface SpaceUsage {
  readonly name: string;
  readonly liveKeys: number;
  readonly liveBytes: number;
  /** Replaced versions and deletions, which a compaction would remove. */
  readonly historyVersions: number;
  readonly historyBytes: number;
}
export type SpaceUsageInit = {
  readonly name?: string | undefined;
  readonly liveKeys?: number | undefined;
  readonly liveBytes?: number | undefined;
  readonly historyVersions?: number | undefined;
  readonly historyBytes?: number | undefined;
};

export function encodeSpaceUsage(m: SpaceUsageInit): Uint8Array {
  return encodeWith(writeSpaceUsage, m);
}
export function decodeSpaceUsage(bytes: Uint8Array): SpaceUsage {
  return readSpaceUsage(new Reader(bytes), undefined);
}

function newSpaceUsage(): Draft<SpaceUsage> {
  return {
    name: '',
    liveKeys: 0,
    liveBytes: 0,
    historyVersions: 0,
    historyBytes: 0,
  };
}

export function readSpaceUsage(r: Reader, into: SpaceUsage | undefined): SpaceUsage {
  const m = (into as Draft<SpaceUsage> | undefined) ?? newSpaceUsage();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.name = r.string();
        break;
      }
      case 16: {
        m.liveKeys = r.int64Clamped();
        break;
      }
      case 24: {
        m.liveBytes = r.int64Clamped();
        break;
      }
      case 32: {
        m.historyVersions = r.int64Clamped();
        break;
      }
      case 40: {
        m.historyBytes = r.int64Clamped();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeSpaceUsage(w: Writer, m: SpaceUsageInit): void {
  if (m.historyBytes !== undefined && m.historyBytes !== 0) {
    w.int(m.historyBytes); w.byte(40);
  }
  if (m.historyVersions !== undefined && m.historyVersions !== 0) {
    w.int(m.historyVersions); w.byte(32);
  }
  if (m.liveBytes !== undefined && m.liveBytes !== 0) {
    w.int(m.liveBytes); w.byte(24);
  }
  if (m.liveKeys !== undefined && m.liveKeys !== 0) {
    w.int(m.liveKeys); w.byte(16);
  }
  if (m.name !== undefined && m.name !== '') {
    w.string(m.name); w.byte(10);
  }
}

export type QuotasRequest = object;
export type QuotasRequestInit = object;

export function encodeQuotasRequest(m: QuotasRequestInit): Uint8Array {
  return encodeWith(writeQuotasRequest, m);
}
export function decodeQuotasRequest(bytes: Uint8Array): QuotasRequest {
  return readQuotasRequest(new Reader(bytes), undefined);
}

function newQuotasRequest(): Draft<QuotasRequest> {
  return {};
}

export function readQuotasRequest(r: Reader, into: QuotasRequest | undefined): QuotasRequest {
  const m = (into as Draft<QuotasRequest> | undefined) ?? newQuotasRequest();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeQuotasRequest(_w: Writer, _m: QuotasRequestInit): void {
}

export interface QuotasResponse {
  readonly header: ResponseHeader | undefined;
  /** In the order of the keys. */
  readonly quotas: readonly QuotaUsage[];
  /** Why the member has kept the last good file; empty if it has not. */
  readonly fileError: string;
}
export type QuotasResponseInit = {
  readonly header?: ResponseHeaderInit | undefined;
  readonly quotas?: readonly QuotaUsageInit[] | undefined;
  readonly fileError?: string | undefined;
};

export function encodeQuotasResponse(m: QuotasResponseInit): Uint8Array {
  return encodeWith(writeQuotasResponse, m);
}
export function decodeQuotasResponse(bytes: Uint8Array): QuotasResponse {
  return readQuotasResponse(new Reader(bytes), undefined);
}

function newQuotasResponse(): Draft<QuotasResponse> {
  return {
    header: undefined,
    quotas: [],
    fileError: '',
  };
}

export function readQuotasResponse(r: Reader, into: QuotasResponse | undefined): QuotasResponse {
  const m = (into as Draft<QuotasResponse> | undefined) ?? newQuotasResponse();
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
        const outer = r.enter();
        m.quotas.push(readQuotaUsage(r, undefined));
        r.leave(outer);
        break;
      }
      case 26: {
        m.fileError = r.string();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeQuotasResponse(w: Writer, m: QuotasResponseInit): void {
  if (m.fileError !== undefined && m.fileError !== '') {
    w.string(m.fileError); w.byte(26);
  }
  if (m.quotas !== undefined) {
    for (let i = m.quotas.length - 1; i >= 0; i--) {
      const item = m.quotas[i] as QuotaUsageInit;
      const end = w.size();
      writeQuotaUsage(w, item);
      w.uint(w.size() - end);
      w.byte(18);
    }
  }
  if (m.header !== undefined) {
    const end = w.size();
    writeResponseHeader(w, m.header);
    w.uint(w.size() - end);
    w.byte(10);
  }
}

export interface QuotaUsage {
  /** As declared, without escapes. */
  readonly prefix: string;
  readonly sizeBytes: number;
  /** False in the mode Warn. */
  readonly isEnforced: boolean;
  /** False during a scan, in which the counts are lower bounds. */
  readonly isCounted: boolean;
  readonly liveKeys: number;
  /** What the size limits: the live bytes, and a fixed amount for each key. */
  readonly usedBytes: number;
  readonly historyBytes: number;
  /** Since the member's start. */
  readonly refusals: number;
  /** Whether writes are refused until a compaction removes the prefix's history. */
  readonly isHistoryLimited: boolean;
}
export type QuotaUsageInit = {
  readonly prefix?: string | undefined;
  readonly sizeBytes?: number | undefined;
  readonly isEnforced?: boolean | undefined;
  readonly isCounted?: boolean | undefined;
  readonly liveKeys?: number | undefined;
  readonly usedBytes?: number | undefined;
  readonly historyBytes?: number | undefined;
  readonly refusals?: number | undefined;
  readonly isHistoryLimited?: boolean | undefined;
};

export function encodeQuotaUsage(m: QuotaUsageInit): Uint8Array {
  return encodeWith(writeQuotaUsage, m);
}
export function decodeQuotaUsage(bytes: Uint8Array): QuotaUsage {
  return readQuotaUsage(new Reader(bytes), undefined);
}

function newQuotaUsage(): Draft<QuotaUsage> {
  return {
    prefix: '',
    sizeBytes: 0,
    isEnforced: false,
    isCounted: false,
    liveKeys: 0,
    usedBytes: 0,
    historyBytes: 0,
    refusals: 0,
    isHistoryLimited: false,
  };
}

export function readQuotaUsage(r: Reader, into: QuotaUsage | undefined): QuotaUsage {
  const m = (into as Draft<QuotaUsage> | undefined) ?? newQuotaUsage();
  while (r.pos < r.end) {
    const tag = r.tag();
    switch (tag) {
      case 10: {
        m.prefix = r.string();
        break;
      }
      case 16: {
        m.sizeBytes = r.int64Clamped();
        break;
      }
      case 24: {
        m.isEnforced = r.bool();
        break;
      }
      case 32: {
        m.isCounted = r.bool();
        break;
      }
      case 40: {
        m.liveKeys = r.int64Clamped();
        break;
      }
      case 48: {
        m.usedBytes = r.int64Clamped();
        break;
      }
      case 56: {
        m.historyBytes = r.int64Clamped();
        break;
      }
      case 64: {
        m.refusals = r.int64Clamped();
        break;
      }
      case 72: {
        m.isHistoryLimited = r.bool();
        break;
      }
      default:
        r.skip(tag);
    }
  }
  return m;
}

export function writeQuotaUsage(w: Writer, m: QuotaUsageInit): void {
  if (m.isHistoryLimited !== undefined && m.isHistoryLimited !== false) {
    w.bool(m.isHistoryLimited); w.byte(72);
  }
  if (m.refusals !== undefined && m.refusals !== 0) {
    w.int(m.refusals); w.byte(64);
  }
  if (m.historyBytes !== undefined && m.historyBytes !== 0) {
    w.int(m.historyBytes); w.byte(56);
  }
  if (m.usedBytes !== undefined && m.usedBytes !== 0) {
    w.int(m.usedBytes); w.byte(48);
  }
  if (m.liveKeys !== undefined && m.liveKeys !== 0) {
    w.int(m.liveKeys); w.byte(40);
  }
  if (m.isCounted !== undefined && m.isCounted !== false) {
    w.bool(m.isCounted); w.byte(32);
  }
  if (m.isEnforced !== undefined && m.isEnforced !== false) {
    w.bool(m.isEnforced); w.byte(24);
  }
  if (m.sizeBytes !== undefined && m.sizeBytes !== 0) {
    w.int(m.sizeBytes); w.byte(16);
  }
  if (m.prefix !== undefined && m.prefix !== '') {
    w.string(m.prefix); w.byte(10);
  }
}
