import type { Clock } from '../../base/clock.ts';
import { Pace } from '../../base/pace.ts';
import { limits } from '../config/limits.ts';
import { type Job, unrefusableJob } from '../scheduling/job.ts';
import { planBboltInTurns, streamBbolt } from '../storage/snap/bbolt-writer.ts';
import { hashBucketsInTurns } from '../storage/snap/bucket-hash.ts';
import { encodeStoreV2 } from '../storage/snap/store-v2.ts';
import type { Client } from '../telemetry/calls/client.ts';
import { exportWithCursors } from './apply/state-transfer.ts';
import type { HashKvAnswer } from './mvcc/store.ts';
import {
  type AppliedPosition,
  type OpenState,
  positionOf,
  type StateSettings,
} from './open-state.ts';

export type SnapshotDatabase = {
  readonly sizeBytes: number;
  readonly chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  close(): void;
};

/** This member's whole state as of `position`, about to be streamed as a bbolt file. */
export type OpenedDatabase = SnapshotDatabase & {
  readonly position: AppliedPosition;
  /** The membership in etcd's older form: members up to 3.6 read it. */
  readonly storeV2: Uint8Array;
};

type Reader = { readonly close: (reason?: Error) => void; readonly assertOpen: () => void };

const ROOM_CHECK_MS = 1_000;

/**
 * Snapshots and hashes of a whole state. Each reads from a pin (a read transaction that stays
 * open), so writes and compactions go on. The store cannot reuse pages meanwhile and grows, so a
 * reader is cut off before the volume fills.
 */
export class StateReaders {
  readonly #settings: StateSettings;
  readonly #readers = new Set<Reader>();

  constructor(settings: StateSettings) {
    this.#settings = settings;
  }

  /**
   * A client's stream is paced to favour writes. A member's stream is not, because it must outrun
   * the growing log. Once `signal` aborts, a client's stream fails at its next step, even while the
   * file is still being planned.
   */
  async openDatabase(
    state: OpenState,
    reader: 'member' | 'client',
    client?: Client,
    signal?: AbortSignal,
  ): Promise<OpenedDatabase> {
    const { backend, membership } = state;
    const { clock, turns, meter } = this.#settings;
    const position = positionOf(state);
    const storeV2 = encodeStoreV2(
      membership.members(),
      membership.removedIds(),
      membership.clusterVersion,
    );
    const pin = backend.pin();
    const sent = meter?.snapshotStarted();
    const { close, assertOpen } = this.#begin(state, () => {
      pin.close();
      sent?.();
    });
    try {
      const source = await exportWithCursors(pin, reader === 'member');
      assertOpen();
      const job = unrefusableJob('Snapshot', client).until(signal);
      const turn = reader === 'client' ? this.#turnsBetweenWrites(state, job) : turns.yieldToLoop;
      const { nextTurn, isLate } = shortTurns(clock, async () => {
        await turn();
        assertOpen();
      });
      const plan = await planBboltInTurns(source, nextTurn, isLate);
      const chunks = {
        [Symbol.asyncIterator]: () =>
          inTurns(streamBbolt(source, plan, isLate), nextTurn, assertOpen),
      };
      return { position, storeV2, sizeBytes: plan.sizeBytes, chunks, close: () => close() };
    } catch (error) {
      close();
      throw error;
    }
  }

  async hash(
    state: OpenState,
    signal?: AbortSignal,
    client?: Client,
  ): Promise<{ hash: number; revision: number }> {
    const { clock, meter } = this.#settings;
    const job = unrefusableJob('Hash', client).until(signal);
    const startMs = clock.monotonicMs();
    const revision = state.store.currentRevision;
    const pin = state.backend.pin();
    const { close, assertOpen } = this.#begin(state, () => pin.close());
    try {
      const { nextTurn, isLate } = shortTurns(clock, async () => {
        await state.store.sharing.scheduler.turn(job);
        assertOpen();
      });
      const source = await exportWithCursors(pin);
      assertOpen();
      const hash = await hashBucketsInTurns(source, nextTurn, isLate);
      meter?.hashedWhole((clock.monotonicMs() - startMs) / 1_000);
      return { hash, revision };
    } finally {
      close();
    }
  }

  /**
   * HashKV for a comparison of members. All members hash at once, so a hash is cut off before it
   * can fill the volumes.
   */
  async hashKv(state: OpenState, revision: number, signal: AbortSignal): Promise<HashKvAnswer> {
    const cutOff = new AbortController();
    const { close } = this.#begin(state, () => cutOff.abort());
    try {
      return await state.store.hashKv(revision, AbortSignal.any([signal, cutOff.signal]));
    } finally {
      close();
    }
  }

  /** Each reader fails at its next step. */
  closeAll(): void {
    for (const reader of Array.from(this.#readers)) reader.close();
  }

  /**
   * Yields to the event loop after every step and, while clients write, also rests at intervals.
   */
  #turnsBetweenWrites({ store }: OpenState, job: Job): () => Promise<void> {
    const { clock } = this.#settings;
    const yieldToLoop = (): Promise<void> => store.sharing.scheduler.turn(job);
    const writes = (): number => store.currentRevision;
    const { sliceMs, ...rests } = limits.snapshotPace;
    const pace = new Pace({ clock, yieldToLoop, writes, ...rests });
    let restedMs = clock.monotonicMs();
    return async () => {
      if (clock.monotonicMs() - restedMs < sliceMs) return await yieldToLoop();
      await pace.rest();
      restedMs = clock.monotonicMs();
    };
  }

  /** `release` runs once: when the reader is done, or earlier when it is cut off. */
  #begin({ backend }: OpenState, release: () => void): Reader {
    const { clock, stores, dir, log } = this.#settings;
    const beganBytes = backend.sizeBytes();
    let ended: Error | undefined;
    const checkRoom = async (): Promise<void> => {
      const grownBytes = backend.sizeBytes() - beganBytes;
      const freeBytes = await stores.freeBytes(dir.state);
      if (ended !== undefined || grownBytes <= freeBytes) return;
      const message = 'ended a snapshot that was read too slowly for the room on the volume';
      log.warn(message, { 'grown-bytes': grownBytes, 'free-bytes': freeBytes });
      reader.close(new Error(message));
    };
    // Errors are ignored, because the next write reports them.
    const stopChecks = clock.every(ROOM_CHECK_MS, () => void checkRoom().catch(() => {}));
    const reader: Reader = {
      close: (reason = new Error('the state that was being read has been replaced or closed')) => {
        if (ended !== undefined) return;
        ended = reason;
        this.#readers.delete(reader);
        stopChecks();
        release();
      },
      assertOpen: () => {
        if (ended !== undefined) throw ended;
      },
    };
    this.#readers.add(reader);
    return reader;
  }
}

/** `isLate` is true once the work since the last `nextTurn` has taken too long. */
function shortTurns(
  clock: Clock,
  turn: () => Promise<void>,
): { nextTurn: () => Promise<void>; isLate: () => boolean } {
  let beganMs = clock.monotonicMs();
  return {
    nextTurn: async () => {
      await turn();
      beganMs = clock.monotonicMs();
    },
    isLate: () => clock.monotonicMs() - beganMs > limits.bboltTurnMs,
  };
}

async function* inTurns(
  chunks: Iterable<Uint8Array>,
  nextTurn: () => Promise<void>,
  assertOpen: () => void,
): AsyncGenerator<Uint8Array> {
  assertOpen();
  for (const chunk of chunks) {
    yield chunk;
    await nextTurn();
    assertOpen();
  }
}
