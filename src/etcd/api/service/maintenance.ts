import { createHash } from 'node:crypto';
import { emptyBytes } from '../../../base/bytes.ts';
import { outageReasons } from '../../../base/reports/outage.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { alarmName } from '../../../proto/alarm-name.ts';
import {
  Code,
  damagedMessage,
  EtcdError,
  etcdMessage,
  loadingMessage,
  outageMessage,
  StatusError,
} from '../../../proto/errors.ts';
import { FIELD_BYTES_MAX, writeFieldHead } from '../../../proto/fields.ts';
import {
  AlarmRequest_AlarmAction as Action,
  type AlarmMember,
  type AlarmRequest,
  encodeHashKVResponse,
  encodeHashResponse,
  encodeSnapshotResponse,
  encodeStatusResponse,
  type HashKVRequest,
  type HashRequest,
  type MoveLeaderRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Answer, Consensus } from '../../consensus/consensus.ts';
import type { Threads } from '../../scheduling/threads.ts';
import type { Member } from '../../state/membership/member.ts';
import type { Downgrade } from '../../state/membership/membership.ts';
import type { HashKvAnswer } from '../../state/mvcc/store.ts';
import type { StoreDamage } from '../../state/store-damage.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { ServiceCall } from './access.ts';
import { checksumTask, ThreadChecksum } from './snapshot-checksum.ts';

/** A database file about to be streamed: its size is known before the first byte. */
export type SnapshotSource = {
  readonly sizeBytes: number;
  /** Iterating a second time yields the same bytes. */
  readonly chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /** Releases the source's read transaction. It is called exactly once. */
  close(): void;
};

export type MaintenanceServiceOptions = {
  readonly consensus: Consensus;
  readonly store: () => {
    readonly currentRevision: number;
    readonly isLoading: boolean;
    hashKv(revision: number, signal?: AbortSignal, client?: Client): Promise<HashKvAnswer>;
  };
  readonly backend: () => { sizeBytes(): number; sizeInUseBytes(): number };
  readonly members: () => readonly Member[];
  readonly alarms: () => readonly Pick<AlarmMember, 'memberID' | 'alarm'>[];
  readonly damage: Pick<StoreDamage, 'finding'>;
  /** The version, without a leading `v`. */
  readonly version: string;
  readonly storageVersion: () => string | undefined;
  readonly downgrade: () => Downgrade;
  /** A negative value means no quota. */
  readonly quotaShownBytes: number;
  /** Makes the store's file as small as its contents; rejects when there is no room to do it. */
  readonly defragment: () => Promise<void>;
  /** Hashes the whole state, except for the parts that differ between members. */
  readonly hash: (
    signal?: AbortSignal,
    client?: Client,
  ) => Promise<{ readonly hash: number; readonly revision: number }>;
  /** The whole state as a bbolt file, as of now. */
  readonly openSnapshot: (
    client: Client,
    signal?: AbortSignal,
  ) => SnapshotSource | Promise<SnapshotSource>;
  readonly threads?: Threads | undefined;
};

/** etcd's blob size. */
const SNAPSHOT_BLOB_BYTES = 32 * 1024;

/** Serves the methods that concern this member rather than the keys. */
export class MaintenanceService {
  readonly #options: MaintenanceServiceOptions;

  constructor(options: MaintenanceServiceOptions) {
    this.#options = options;
  }

  /** Local: works without a leader and without a quorum. */
  status(): Answer {
    const { consensus, store, backend, version, quotaShownBytes } = this.#options;
    const status = consensus.status();
    const body = encodeStatusResponse({
      version,
      dbSize: backend().sizeBytes(),
      leader: status.leader,
      raftIndex: status.commitIndex,
      raftTerm: status.term,
      raftAppliedIndex: status.appliedIndex,
      errors: this.#errors(status.leader),
      dbSizeInUse: backend().sizeInUseBytes(),
      isLearner: status.isLearner,
      storageVersion: this.#options.storageVersion() ?? '',
      dbSizeQuota: quotaShownBytes,
      downgradeInfo: this.#options.downgrade(),
    });
    return { body, revision: store().currentRevision };
  }

  /** Reading the alarms goes through the log too, so the answer is linearizable. */
  async alarm(request: AlarmRequest, { signal }: ServiceCall): Promise<Answer> {
    // An entry with an unknown action would stop every Go member that applies it.
    if (request.action < 0 || request.action > Action.DEACTIVATE) {
      throw new StatusError(Code.invalidArgument, 'etcdserver: unknown alarm action');
    }
    return await this.#options.consensus.propose({ alarm: request }, signal);
  }

  async hashKv(request: HashKVRequest, { signal }: ServiceCall, client: Client): Promise<Answer> {
    const { revision, ...result } = await this.#options
      .store()
      .hashKv(request.revision, signal, client);
    return { body: encodeHashKVResponse(result), revision };
  }

  /** The response has no header. As in etcd, the work continues if the client disconnects. */
  async defragment(): Promise<Uint8Array> {
    try {
      await this.#options.defragment();
    } catch (error) {
      throw new StatusError(Code.unknown, messageOf(error));
    }
    return emptyBytes;
  }

  async hash(_request: HashRequest, { signal }: ServiceCall, client: Client): Promise<Answer> {
    const { hash, revision } = await this.#options.hash(signal, client);
    return { body: encodeHashResponse({ hash }), revision };
  }

  /** Only the leader moves its leadership, and only to a voter. */
  async moveLeader(request: MoveLeaderRequest, { signal }: ServiceCall): Promise<Uint8Array> {
    const { consensus, members } = this.#options;
    if (consensus.status().leader !== consensus.memberId) throw new EtcdError('NotLeader');
    const target = members().find((member) => member.id === request.targetID);
    if (target === undefined || target.isLearner) throw new EtcdError('BadLeaderTransferee');
    await consensus.transferLeadership(request.targetID, signal);
    return emptyBytes;
  }

  /**
   * Yields SnapshotResponses: the blobs, each with the number of bytes remaining, and then their
   * SHA-256, with which etcdctl and etcdutl verify the file.
   */
  async *snapshot(
    client: Client,
    signal?: AbortSignal,
  ): AsyncGenerator<SnapshotMessage, void, undefined> {
    const version = this.#options.storageVersion() ?? '';
    const source = await this.#options.openSnapshot(client, signal);
    const isLarge = source.sizeBytes >= limits.threads.snapshotBytesMin;
    const slot = isLarge ? this.#options.threads?.slot(checksumTask) : undefined;
    try {
      const hash = slot === undefined ? createHash('sha256') : new ThreadChecksum(slot);
      let remainingBytes = source.sizeBytes;
      for await (const blob of inBlobs(source.chunks, SNAPSHOT_BLOB_BYTES)) {
        await hash.update(blob);
        remainingBytes -= blob.length;
        if (remainingBytes < 0) throw new Error('the snapshot is larger than its announced size');
        yield snapshotMessage(remainingBytes, blob, version);
      }
      if (remainingBytes !== 0) throw new Error('the snapshot is smaller than its announced size');
      yield snapshotMessage(0, (await hash.digest()) ?? (await checksumOf(source)), version);
    } finally {
      slot?.leave();
      source.close();
    }
  }

  #errors(leader: bigint): string[] {
    const errors = leader === 0n ? [etcdMessage('NoLeader')] : [];
    const { outage } = this.#options.consensus.health;
    if (this.#options.store().isLoading) errors.push(loadingMessage);
    // A member without a leader already reports etcd's "no leader" error, and needs no second one.
    if (errors.length === 0 && outage !== undefined && outage.cause !== 'Damaged')
      errors.push(outageMessage(outageReasons[outage.cause]));
    if (this.#options.damage.finding !== undefined) errors.push(damagedMessage);
    for (const { memberID, alarm } of this.#options.alarms()) {
      // Go's text format omits a zero field.
      const raisedBy = memberID === 0n ? '' : `memberID:${memberID} `;
      errors.push(`${raisedBy}alarm:${alarmName(alarm, String(alarm))}`);
    }
    return errors;
  }
}

/**
 * Reads a snapshot again to hash it, after the thread that was computing its checksum has failed.
 */
async function checksumOf({ chunks }: SnapshotSource): Promise<Uint8Array> {
  const hash = createHash('sha256');
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest();
}

/** An encoded SnapshotResponse. The blob is its last field, so it is sent without a copy. */
type SnapshotMessage = { readonly head: Uint8Array; readonly blob: Uint8Array };

const BLOB_TAG = 0x1a;

function snapshotMessage(
  remainingBytes: number,
  blob: Uint8Array,
  version: string,
): SnapshotMessage {
  const fields = encodeSnapshotResponse({ remainingBytes, version });
  const head = Buffer.allocUnsafe(fields.length + FIELD_BYTES_MAX);
  head.set(fields);
  return {
    head: head.subarray(0, writeFieldHead(head, fields.length, BLOB_TAG, blob.length)),
    blob,
  };
}

/** Cuts chunks, which must never change, into blobs of one size; the last may be shorter. */
async function* inBlobs(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  blobBytes: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  let blob = Buffer.allocUnsafe(blobBytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.subarray(at, at + blobBytes - filled);
      at += part.length;
      if (part.length === blobBytes) {
        yield part;
        continue;
      }
      blob.set(part, filled);
      filled += part.length;
      if (filled < blobBytes) continue;
      yield blob;
      blob = Buffer.allocUnsafe(blobBytes);
      filled = 0;
    }
  }
  if (filled > 0) yield blob.subarray(0, filled);
}
