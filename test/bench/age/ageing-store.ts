/** One server's store, which a seeded population ages a period at a time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { closeSync, globSync, openSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { buckets } from '../../../src/etcd/storage/backend/backend.ts';
import { FileTables } from '../../../src/etcd/storage/backend/lmdb/file-cursor.ts';
import { newestMeta } from '../../../src/etcd/storage/backend/lmdb/lmdb-page.ts';
import { metaBytes, pageBytes } from '../../../src/etcd/storage/backend/lmdb/prepare-file.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { PlainConnection } from '../bystander/plain-connection.ts';
import type { Target } from '../target.ts';
import { type Change, operationOf, Population, seasons } from './population.ts';

const { KV, Lease, Maintenance } = methods;

export type Plan = {
  readonly seed: number;
  readonly objects: number;
  readonly changesEach: number;
};

/** A store at the end of a period. */
export type Age = {
  readonly changes: number;
  /** Revision, compacted revision and HashKV. */
  readonly state: string;
  readonly fileBytes: number;
  /** As the server reports it. */
  readonly inUseBytes: number;
  /** Half-empty pages count in full, as they do in Go etcd's `inUseBytes`. */
  readonly pagesBytes: number;
  /** Since the objects were created, without the hashes. */
  readonly cpuSeconds: number;
};

/** Each has one season, so each third of a run has every season twice. */
export const periods = 6 * seasons.length;
const thinnedPeriod = 2 * seasons.length + 2;
/** One writer gives every server the same revisions, and needs large transactions to be quick. */
const changesPerTransaction = 32;
const changesPerCompaction = 15_000;
const changesPerLease = 1_000;
const leasesKept = 30;

export class AgeingStore {
  readonly target: Target;
  readonly ages: Age[] = [];
  readonly #plan: Plan;
  readonly #population: Population;
  readonly #connection: PlainConnection;
  #changes = 0;
  #revision = 0;
  /** kube-apiserver compacts to the revision that it saw at its last compaction. */
  #nextCompaction = 0;
  #lease = 0n;
  #uncountedSeconds = 0;

  constructor(target: Target, plan: Plan) {
    this.target = target;
    this.#plan = plan;
    this.#population = new Population(plan.seed, plan.objects, '/registry/');
    this.#connection = new PlainConnection(target.endpoint);
  }

  async create(): Promise<void> {
    for (const changes of this.#population.creation()) await this.#write(changes);
    this.#nextCompaction = this.#revision;
    this.#uncountedSeconds = this.target.cpuSeconds();
  }

  async livePeriod(): Promise<void> {
    const period = this.ages.length;
    const length = (this.#plan.objects * this.#plan.changesEach) / periods;
    const rounds = Math.max(1, Math.round(length / changesPerCompaction));
    this.#population.season = period;
    if (period === thinnedPeriod) {
      for (const changes of this.#population.thinning()) await this.#write(changes);
    }
    for (let round = 1; round <= rounds; round++) {
      const isRead = round === 1 && period % seasons.length === 0;
      const finishSnapshot = isRead ? await this.#stallSnapshot() : undefined;
      await this.#churnUntil(Math.round((period + round / rounds) * length));
      await finishSnapshot?.();
      const request = { revision: this.#nextCompaction, physical: round === rounds };
      await this.#connection.call(KV.Compact, request);
      this.#nextCompaction = this.#revision;
    }
    this.ages.push(await this.#measure());
  }

  close(): void {
    this.#connection.close();
  }

  async #churnUntil(end: number): Promise<void> {
    while (this.#changes < end) {
      if (this.#changes >= Number(this.#lease) * changesPerLease) await this.#nextLease();
      const changes = this.#population.transaction(
        Math.min(changesPerTransaction, end - this.#changes),
      );
      await this.#write(changes);
      this.#changes += changes.length;
    }
  }

  /** Leases are revoked, because an expiry would get another revision in each run. */
  async #nextLease(): Promise<void> {
    this.#lease += 1n;
    await this.#connection.call(Lease.LeaseGrant, { ID: this.#lease, TTL: 86_400 });
    const ID = this.#lease - BigInt(leasesKept);
    if (ID > 0n) await this.#connection.call(Lease.LeaseRevoke, { ID });
  }

  async #write(changes: readonly Change[]): Promise<void> {
    const success = changes.map((change) => operationOf(change, this.#lease));
    const { header } = await this.#connection.ask(KV.Txn, { success });
    this.#revision = header?.revision ?? 0;
  }

  /** Begins a snapshot, and reads the rest only when the result is called. */
  async #stallSnapshot(): Promise<() => Promise<void>> {
    const connection = new PlainConnection(this.target.endpoint);
    const stream = connection.open(Maintenance.Snapshot, [{}]).end();
    let status: unknown;
    stream.on('trailers', (fields) => (status = fields['grpc-status']));
    const closed = new Promise((resolve) => stream.once('close', resolve));
    await once(stream, 'readable');
    return async () => {
      stream.on('data', () => {}).resume();
      await closed;
      connection.close();
      assert.equal(status, '0', 'a slow snapshot failed');
    };
  }

  async #measure(): Promise<Age> {
    const { target } = this;
    const { dbSizeInUse } = await this.#connection.ask(Maintenance.Status, {});
    const beforeSeconds = target.cpuSeconds();
    const cpuSeconds = beforeSeconds - this.#uncountedSeconds;
    const { header, compactRevision, hash } = await this.#connection.ask(Maintenance.HashKV, {});
    this.#uncountedSeconds += target.cpuSeconds() - beforeSeconds;
    await target.pause();
    const [lmdb] = globSync(join(target.folder, 'm1/member/state/*/state.lmdb'));
    return {
      changes: this.#changes,
      state: `${header?.revision}/${compactRevision}/${hash}`,
      fileBytes: statSync(lmdb ?? join(target.folder, 'm1/member/snap/db')).size,
      inUseBytes: dbSizeInUse,
      pagesBytes: lmdb === undefined ? dbSizeInUse : pagesBytesOf(lmdb),
      cpuSeconds,
    };
  }
}

/** The member must be paused. */
function pagesBytesOf(path: string): number {
  const fd = openSync(path, 'r');
  try {
    const metaPages = Buffer.alloc(metaBytes);
    readSync(fd, metaPages, 0, metaBytes, 0);
    const tables = new FileTables(newestMeta(metaPages), (...where) => readSync(fd, ...where));
    const roots = buckets.map((bucket) => tables.rootOf(bucket));
    const pages = roots.map((root) => root.branchPages + root.leafPages + root.overflowPages);
    return pageBytes * pages.reduce((sum, count) => sum + count);
  } finally {
    closeSync(fd);
  }
}
