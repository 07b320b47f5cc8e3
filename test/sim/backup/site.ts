/** A cluster with its place for backups, and the programs that run there. */

import type { Backup } from '../../../src/backup/destination/backups.ts';
import { readCatalog } from '../../../src/backup/history/catalog.ts';
import type { Choice, Wanted } from '../../../src/backup/history/select.ts';
import { restoreWanted } from '../../../src/backup/restore/restore.ts';
import type { Source } from '../../../src/backup/source/source.ts';
import type { Work } from '../../../src/backup/work/work.ts';
import { noProgress } from '../../../src/base/progress.ts';
import { grantLeases } from '../../../src/etcd/db/restore/later-history.ts';
import { RestoredBuckets } from '../../../src/etcd/db/restore/restore.ts';
import { importBuckets } from '../../../src/etcd/state/apply/state-import.ts';
import { parseEtcdRevisionKey } from '../../../src/etcd/state/mvcc/revision.ts';
import { noOrigin, type Origin } from '../../../src/etcd/storage/data-dir/origin.ts';
import { decodeLease } from '../../../src/proto/generated/leasepb.ts';
import { MemoryBackend } from '../../support/storage/memory-backend.ts';
import { Process, type World } from '../event-queue.ts';
import { type Data, Line, noData } from './line.ts';
import { type Caller, type Members, sessionFor } from './members.ts';
import { keys, memoryScratch, Place } from './place.ts';
import { restoredUsers } from './users.ts';

export type Plan = {
  /** Go etcd does not tell how its data began. */
  readonly isGo: boolean;
  readonly hasWrongClocks: boolean;
  readonly losesFiles: boolean;
  readonly encrypts: boolean;
};

export type Program = Caller & { readonly work: Work; readonly source: Source; stop(): void };

export type Restored = {
  readonly choice: Choice;
  readonly backup: Backup;
  readonly data: Data;
  /** About users. */
  readonly warnings: readonly string[];
};

export class Site {
  readonly world: World;
  readonly plan: Plan;
  readonly place: Place;
  readonly members: Members;
  readonly lines: Line[] = [];
  #count = 0;

  constructor(world: World, plan: Plan) {
    this.world = world;
    this.plan = plan;
    this.place = new Place(world);
    this.members = { snapshots: 0 } as Members;
    this.begin({ clusterId: 1n, began: 'founded', data: noData, states: new Map() }, noOrigin);
  }

  /** Replaces the cluster. The members have the same ids as before, and new data directories. */
  begin(
    about: Pick<Line, 'clusterId' | 'began' | 'data' | 'states'>,
    origin: Origin,
    size = 3,
  ): void {
    const { world, plan, members, lines } = this;
    const number = lines.length + 1;
    const before = lines.at(-1);
    if (before !== undefined) before.endedMs = world.nowMs;
    if (before !== undefined) this.disturb();
    // A Go etcd is told from its predecessor only while its term or its index is still behind. The
    // model keeps one of them so, and lets everything of ours overtake.
    const [isTermBehind, step] = [about.clusterId % 2n === 0n, 1_000 * number];
    const termStep = plan.isGo && isTermBehind ? -step : step;
    const indexStep = plan.isGo && !isTermBehind ? -step : step;
    const data = { ...about.data, index: about.data.revision + 10 ** 6 + indexStep };
    members.line = new Line({ ...about, number, data }, world.nowMs);
    members.term = 10 ** 6 + termStep;
    members.all = Array.from({ length: size }, (_, at) => ({
      id: BigInt(at + 1),
      origin: plan.isGo ? undefined : { ...origin, kind: about.began, id: `${number}-${at}` },
      isUp: true,
      stale: undefined,
      life: 0,
    }));
    lines.push(members.line);
    world.tell('site', `line ${number} is ${about.began}`, { revision: data.revision });
    world.count(`cluster ${about.began}`);
  }

  /** What a right clock shows at this time of the simulation. */
  wallMs(atMs = this.world.nowMs): number {
    return new Process(this.world, 0).clock.wallMs() + Math.round(atMs - this.world.nowMs);
  }

  /** A stream needs at most this long to get over a fault. */
  disturb(): void {
    this.place.disturbedMs = this.world.nowMs + 20_000;
  }

  /** A reader has the private keys, and a right clock. */
  start(name: string, isReader = false): Program {
    const { world, plan } = this;
    this.#count += 1;
    const who = `${name}-${this.#count}`;
    const isWrong = plan.hasWrongClocks && !isReader && world.chance(0.5);
    const process = new Process(world, isWrong ? Math.round(world.between(-600, 600)) * 1_000 : 0);
    const caller: Caller = { process, line: undefined, isRoot: true };
    const stop = new AbortController();
    const recipients = plan.encrypts ? world.pick([[], ['a'], ['a'], ['a', 'b']]) : [];
    const say = (line: string): void => {
      world.tell(who, line);
      if (line.includes(' differs from that of ')) world.violate(`${who} doubts a sound member`);
    };
    const work: Work = {
      store: this.place.storeFor(caller),
      encryption: keys(world, recipients, isReader),
      scratch: memoryScratch(),
      clock: { ...process.clock },
      machine: who,
      stop: stop.signal,
      progress: noProgress,
      say,
      print: say,
    };
    const source = { session: sessionFor(world, this.members, caller), answerMs: 5_000 };
    return Object.assign(caller, { work, source, stop: () => stop.abort(new Error('stopped')) });
  }

  /** Restores as `backup restore` does, into memory. Returns the error if it refuses. */
  async restore(wanted: Wanted, bump = 0): Promise<Restored | Error> {
    const { work } = this.start('restore', true);
    this.world.tell('site', 'restore', wanted);
    let data = noData;
    try {
      const {
        choice,
        plan,
        access: { warnings },
      } = await restoreWanted(
        work,
        await readCatalog(work.store),
        wanted,
        async (path, history, { choice: chosen, access }) => {
          const file = await work.scratch.withSnapshot(path, (opened) => opened);
          const from = { historyId: chosen.history.id, revision: chosen.revision, history };
          const source = new RestoredBuckets(file, { bump, from });
          const copy = (bytes: Uint8Array): Uint8Array => Uint8Array.from(bytes);
          const entries = Array.from(
            source.entries('key'),
            ([k, v]) => [copy(k), copy(v)] as const,
          );
          const backend = new MemoryBackend();
          const of = (name: string) => (name === 'key' ? entries : file.entries(name));
          const buckets = {
            buckets: () => ['auth', 'authRoles', 'authUsers', 'key', 'lease'],
            entries: of,
          };
          await importBuckets(backend, buckets, () => Promise.resolve());
          if (history !== undefined) backend.write((txn) => grantLeases(txn, history.leaseTtls));
          const users = restoredUsers(backend, access.state, bump);
          const granted = backend.read((txn) =>
            Array.from(txn.range('lease', Uint8Array.of(0), undefined), ([, value]) =>
              decodeLease(value),
            ),
          );
          const [, compacted] = file.last('meta') ?? [];
          const compactRevision = compacted ? parseEtcdRevisionKey(compacted).main : -1;
          data = {
            entries,
            revision: source.latest,
            index: 0,
            users,
            leases: new Map(granted.map(({ ID, TTL }) => [ID, TTL])),
            compactRevision: bump > 0 ? source.latest : compactRevision,
          };
        },
      );
      return { choice, backup: plan.backup, data, warnings };
    } catch (error) {
      this.expected('restore', error);
      return error as Error;
    }
  }

  /** A program may fail for a reason, but not by a fault of its code. */
  expected(who: string, error: unknown): void {
    const isFault = error instanceof TypeError || error instanceof RangeError;
    if (isFault) this.world.violate(`${who}: ${error.stack}`);
    this.world.tell(who, 'ends', { error });
  }
}
