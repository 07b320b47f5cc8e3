/**
 * This cuts the power under the state machine. Each page written since the last sync
 * ends up in any of its states since then, regardless of write order. The store must recover at
 * least its last checkpoint, and after the log replay equal a store that never lost power.
 * POWER_LOSS_CUTS sets the number of cuts; SEED repeats them.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../src/base/clock.ts';
import { yieldToLoop } from '../../../src/base/end-of-turn.ts';
import { silentLog } from '../../../src/base/log.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { findNativeCalls } from '../../../src/base/system/c-library.ts';
import { exportBuckets } from '../../../src/etcd/state/apply/state-transfer.ts';
import type { Backend } from '../../../src/etcd/storage/backend/backend.ts';
import { LmdbBackend } from '../../../src/etcd/storage/backend/lmdb/lmdb-backend.ts';
import { ReplaceableBackend } from '../../../src/etcd/storage/backend/replaceable-backend.ts';
import { WriteBehindBackend } from '../../../src/etcd/storage/backend/write-behind/write-behind.ts';
import { nodeDisk } from '../../../src/etcd/storage/file-system/node-disk.ts';
import { canWriteBack } from '../../../src/etcd/storage/file-system/range-writeback.ts';
import type { InternalRaftRequestInit } from '../../../src/proto/generated/etcdserverpb.ts';
import type { Entry } from '../../../src/proto/generated/raftpb.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { requestEntry, StateMachine } from '../../support/member/state-machine.ts';
import { testSeed } from '../../support/seed.ts';
import { MemoryBackend } from '../../support/storage/memory-backend.ts';
import { slowShare } from '../../support/storage/slow-share.ts';

const cuts = Number(process.env['POWER_LOSS_CUTS'] ?? 10);
const seed = testSeed();
const pageBytes = 4_096;

/** Generates every kind of write, on overlapping keys. */
class Requests {
  readonly #random: Random;
  #revision = 1;
  #leases = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  next(): InternalRaftRequestInit {
    const random = this.#random;
    const kind = random.below(20);
    if (kind === 0) return { leaseGrant: { TTL: 60, ID: BigInt(++this.#leases) } };
    if (kind === 1) return { leaseRevoke: { ID: this.#lease() } };
    if (kind === 2) return { compaction: { revision: Math.max(1, this.#revision - 20) } };
    this.#revision += 1;
    const key = this.#key();
    if (kind < 5) return { deleteRange: { key, rangeEnd: this.#key() } };
    if (kind < 8) {
      const puts = Array.from({ length: 1 + random.below(8) }, () => this.#put());
      const keys = new Set<string>();
      const once = puts.filter((put) => keys.size < keys.add(String(put.key)).size);
      return { txn: { success: once.map((requestPut) => ({ requestPut })) } };
    }
    return { put: this.#put() };
  }

  #put() {
    const random = this.#random;
    // Some values are large enough to need overflow pages.
    const value = new Uint8Array(random.below(10) === 0 ? 9_000 : random.below(400));
    const lease = random.below(8) === 0 ? this.#lease() : 0n;
    return { key: this.#key(), value: value.fill(random.below(256)), lease };
  }

  #key(): Uint8Array {
    return Buffer.from(`key-${this.#random.below(80)}`);
  }

  #lease(): bigint {
    return BigInt(1 + this.#random.below(Math.max(1, this.#leases)));
  }
}

/** One folder of the store on a disk that loses power. */
type Folder = { durable: Buffer; readonly images: Buffer[]; checkpoint: Buffer };

/** Records every state of each page since it was last synced. */
class Pages {
  readonly #root: string;
  readonly #folders = new Map<string, Folder>();

  constructor(root: string) {
    this.#root = root;
  }

  look(): void {
    for (const name of readdirSync(this.#root)) {
      const dir = join(this.#root, name);
      const data = readIfThere(join(dir, 'state.lmdb'));
      const checkpoint = readIfThere(join(dir, 'checkpoint'));
      if (data === undefined || checkpoint === undefined) continue;
      const known = this.#folders.get(name);
      if (known === undefined) {
        this.#folders.set(name, { durable: data, images: [data], checkpoint });
        continue;
      }
      known.images.push(data);
    }
  }

  /** Call after a checkpoint with no later writes, when everything is durable. */
  synced(): void {
    this.look();
    for (const [name, folder] of this.#folders) {
      const checkpoint = readIfThere(join(this.#root, name, 'checkpoint'));
      if (checkpoint === undefined) {
        this.#folders.delete(name);
        continue;
      }
      folder.checkpoint = checkpoint;
      folder.durable = folder.images.at(-1) ?? folder.durable;
      folder.images.splice(0, folder.images.length, folder.durable);
    }
  }

  /**
   * Call it when a checkpoint has begun, with writes to follow. The returned function records its
   * end. It counts only the pages of this moment as durable, although the sync takes later ones
   * too.
   */
  checkpointBegan(): () => void {
    this.look();
    const counts = new Map(Array.from(this.#folders, ([name, one]) => [name, one.images.length]));
    return () => {
      for (const [name, folder] of this.#folders) {
        // A folder that a defragmentation has replaced may have been removed meanwhile.
        folder.checkpoint = readIfThere(join(this.#root, name, 'checkpoint')) ?? folder.checkpoint;
        folder.images.splice(0, (counts.get(name) as number) - 1);
        folder.durable = folder.images[0] as Buffer;
      }
    };
  }

  /** Returns the number of pages that lost their latest write. */
  cutInto(root: string, random: Random): number {
    let lost = 0;
    for (const [name, { durable, images, checkpoint }] of this.#folders) {
      const states = [durable, ...images];
      const last = states.at(-1) ?? durable;
      const longest = states[random.below(states.length)] ?? durable;
      const left = Buffer.alloc(Math.max(longest.length, durable.length));
      for (let at = 0; at < left.length; at += pageBytes) {
        const from = states[random.below(states.length)] ?? durable;
        if (at < from.length) from.copy(left, at, at, Math.min(at + pageBytes, from.length));
        const page = left.subarray(at, at + pageBytes);
        if (!page.equals(last.subarray(at, at + pageBytes))) lost += 1;
      }
      mkdirSync(join(root, name));
      writeFileSync(join(root, name, 'state.lmdb'), left);
      writeFileSync(join(root, name, 'checkpoint'), checkpoint);
    }
    return lost;
  }
}

function readIfThere(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}

/** A disk that counts as slow. Its clock stands still, so paced work waits until `rest`. */
class SlowDisk {
  readonly #clock = new ManualClock();
  readonly share = slowShare(this.#clock);
  /** The store that was opened last. */
  file: LmdbBackend | undefined;

  constructor() {
    this.rest();
  }

  /** The log goes quiet, which leaves the whole disk to the store. */
  rest(): void {
    this.#clock.advance(1_000);
  }
}

/** `isBehind` adds write-behind, as in a member; otherwise each batch is committed at once. */
async function openAt(
  root: string,
  isBehind: boolean,
  slow?: SlowDisk,
): Promise<ReplaceableBackend> {
  const name = readdirSync(root).sort().at(-1) ?? '0000';
  return await ReplaceableBackend.open(join(root, name), {
    disk: nodeDisk,
    log: silentLog,
    open: async (dir) => {
      const disk = slow ? { ...nodeDisk, share: slow.share } : nodeDisk;
      const backend = await LmdbBackend.open({ dir, disk, log: silentLog });
      if (slow) slow.file = backend;
      return isBehind ? new WriteBehindBackend(backend, systemClock) : backend;
    },
    yieldToLoop,
  });
}

function exported(backend: Backend): string {
  const pin = backend.pin();
  const lines = exportBuckets(pin).buckets.flatMap(({ name, entries }) =>
    [...entries()].map((entry) =>
      [name, ...entry.map((bytes) => Buffer.from(bytes).toString('hex'))].join(' '),
    ),
  );
  pin.close();
  return lines.join('\n');
}

/** Applies what the machine has not applied yet. */
async function applyAll(machine: StateMachine, log: readonly Entry[]): Promise<void> {
  const rest = log.slice(machine.applier.appliedIndex);
  for (let at = 0; at < rest.length; at += 25) {
    const applied = machine.applier.applyBatch(rest.slice(at, at + 25), () => true, 0);
    for (const { compaction } of applied) await compaction?.done;
  }
}

/** When the power is cut. Without `sync_file_range` no checkpoint is paced. */
const endings = ['at any time', 'during a paced checkpoint', 'after a paced checkpoint'] as const;
type Ending = (typeof endings)[number];

class Life {
  readonly #random: Random;
  readonly #requests: Requests;
  readonly #base: string;
  readonly log: Entry[] = [];
  lost = 0;
  replayed = 0;
  pacedCuts = 0;
  #root: string;
  #cuts = 0;

  constructor(base: string, random: Random) {
    this.#base = base;
    this.#random = random;
    this.#requests = new Requests(random);
    this.#root = this.#newRoot();
  }

  /** Runs the store from its start until a power cut in the middle of its work. */
  async liveAndDie(ending: Ending): Promise<void> {
    const random = this.#random;
    const slow = new SlowDisk();
    const backend = await openAt(this.#root, random.below(2) === 0, slow);
    const machine = new StateMachine(backend);
    await machine.state.store.resumeCompaction();
    await applyAll(machine, this.log);
    const pages = new Pages(this.#root);
    pages.look();
    await backend.checkpoint();
    pages.synced();
    let promised = machine.applier.appliedIndex;
    const steps = 5 + random.below(40);
    for (let step = 0; step < steps; step += 1) {
      const applying = this.#apply(machine, 1 + random.below(20));
      // The kernel may write back any page between batches, so record this state.
      pages.look();
      await applying;
      const chance = random.below(30);
      if (chance < 2) {
        pages.look();
        promised = machine.applier.appliedIndex;
        await backend.checkpoint();
        pages.synced();
      } else if (chance === 2) {
        await backend.defragment();
        pages.look();
        await backend.checkpoint();
        pages.synced();
        promised = machine.applier.appliedIndex;
      }
    }
    if (ending !== 'at any time' && canWriteBack()) {
      const { appliedIndex } = machine.applier;
      slow.share.logWriteEnded(1);
      const checkpoint = backend.checkpoint('routine');
      while (slow.file?.isPacing !== true) await yieldToLoop();
      const ended = pages.checkpointBegan();
      await this.#commitBesidePacing(machine, slow, pages);
      if (ending === 'after a paced checkpoint') {
        slow.rest();
        await checkpoint;
        ended();
        promised = appliedIndex;
      }
      this.pacedCuts += 1;
    }
    pages.look();
    const left = this.#newRoot();
    this.lost += pages.cutInto(left, random);
    slow.rest();
    await machine.state.store.stop();
    await backend.close();
    rmSync(this.#root, { recursive: true });
    this.#root = left;
    await this.#comesBack(promised);
  }

  /** Readers force such commits. They must reuse no page of the last checkpoint, or of the next. */
  async #commitBesidePacing(machine: StateMachine, slow: SlowDisk, pages: Pages): Promise<void> {
    for (let commits = 0; commits < 6; commits += 1) {
      await this.#apply(machine, 1 + this.#random.below(20));
      await machine.state.backend.drain();
      pages.look();
    }
    assert.ok(slow.file?.isPacing, 'the checkpoint is still being paced');
  }

  async #apply(machine: StateMachine, count: number): Promise<void> {
    const entries = Array.from({ length: count }, (_, i) => {
      const index = this.log.length + i + 1;
      return requestEntry(index, BigInt(index), this.#requests.next());
    });
    this.log.push(...entries);
    const applied = machine.applier.applyBatch(entries, () => true, 0);
    for (const { compaction } of applied) await compaction?.done;
  }

  async #comesBack(promised: number): Promise<void> {
    const backend = await openAt(this.#root, true);
    const machine = new StateMachine(backend);
    const { appliedIndex } = machine.applier;
    assert.ok(appliedIndex >= promised, `came back to ${appliedIndex}, promised was ${promised}`);
    this.replayed += this.log.length - appliedIndex;
    await machine.state.store.resumeCompaction();
    await applyAll(machine, this.log);
    const reference = new StateMachine(new MemoryBackend());
    await applyAll(reference, this.log);
    const isEqual = exported(backend) === exported(reference.state.backend);
    assert.ok(isEqual, `another state after entry ${this.log.length} in ${basename(this.#root)}`);
    await machine.state.store.stop();
    await backend.close();
  }

  #newRoot(): string {
    this.#cuts += 1;
    const root = join(this.#base, `life-${this.#cuts}`);
    mkdirSync(root);
    return root;
  }
}

test(`after ${cuts} power cuts the store and the log reproduce the lost state`, async (t) => {
  t.diagnostic(`SEED=${seed}`);
  await findNativeCalls();
  const base = mkdtempSync(join(tmpdir(), 'power-loss-'));
  try {
    let lost = 0;
    let replayed = 0;
    let paced = 0;
    // Short runs keep the log short, which the reference replays from its start.
    for (let done = 0; done < cuts; ) {
      const dir = join(base, `log-${done}`);
      mkdirSync(dir);
      const life = new Life(dir, seededRandom(seed + done));
      for (let i = 0; i < 5 && done < cuts; i += 1, done += 1) {
        await life.liveAndDie(endings[done % endings.length] as Ending);
      }
      lost += life.lost;
      replayed += life.replayed;
      paced += life.pacedCuts;
      rmSync(dir, { recursive: true });
    }
    assert.ok(lost > 0 && replayed > 0, `${lost} pages lost, ${replayed} entries replayed`);
    assert.ok(paced > 0 || cuts < 2 || process.platform !== 'linux', 'no checkpoint was paced');
    t.diagnostic(`${lost} pages lost, ${replayed} entries replayed, ${paced} checkpoints paced`);
  } finally {
    rmSync(base, { recursive: true, force: true });
  }
});
