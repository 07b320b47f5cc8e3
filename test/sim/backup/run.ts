/**
 * One seed of backups: a story of writes, saves, streams, losses and restores, then every check.
 *
 * A run checks that:
 * - each restore gives the model's keys and leases or refuses, and never chooses among different
 *   data,
 * - its users are ones that the cluster had, never older than its keys unless a fault or a missing
 *   right kept the stream from them, and no user has the password of a deleted one of that name,
 * - `verify` passes exactly when all that `list` shows restores,
 * - retention leaves each history's last good backup, and writers need no private key,
 * - afterwards a stream recovers, and is nearly silent while the cluster is idle.
 * Snapshots are real bbolt files; lmdb, S3, age and the files of 0.2.0 are left to other tests. The
 * model of Go etcd never passes its predecessor in both term and index.
 */
import { currentOf } from '../../../src/backup/history/lines.ts';
import { reachOf } from '../../../src/backup/history/reach.ts';
import { ReportFile } from '../../../src/backup/save/report-file.ts';
import { runSave } from '../../../src/backup/save/save.ts';
import type { StatusServer } from '../../../src/backup/stream/status-server.ts';
import { keepStreaming } from '../../../src/backup/stream/stream.ts';
import { noOrigin } from '../../../src/etcd/storage/data-dir/origin.ts';
import { World } from '../event-queue.ts';
import { bumped, type Change, type Line, noData } from './line.ts';
import { hasQuorum, type Member } from './members.ts';
import {
  type ClockSpan,
  checkRetention,
  checkSelections,
  checkVerify,
  historiesIn,
  restore,
  timedBump,
} from './promises.ts';
import { type Program, Site } from './site.ts';
import { checkCalmUsers } from './user-promises.ts';
import { changedUsers } from './users.ts';

type Stream = Pick<StatusServer, 'stream'> & {
  readonly program: Program;
  readonly ended: Promise<void>;
  isOver: boolean;
};

export async function simulate(seed: number): Promise<World> {
  const world = new World(seed);
  const plan = {
    isGo: world.chance(0.3),
    hasWrongClocks: world.chance(0.4),
    losesFiles: world.chance(0.35),
    encrypts: world.chance(0.3),
  };
  world.tell('plan', `seed ${seed}`, plan);
  await world.run(() => new Story(new Site(world, plan)).tell());
  return world;
}

class Story {
  readonly #site: Site;
  readonly #world: World;
  readonly #clocks: ClockSpan[] = [];
  /** The lines that were saved from a member without a quorum. */
  readonly #straggled = new Set<Line>();
  #stream: Stream | undefined;
  #writes = 0;
  #isQuiet = false;

  constructor(site: Site) {
    this.#site = site;
    this.#world = site.world;
  }

  async tell(): Promise<void> {
    const world = this.#world;
    const { plan } = this.#site;
    const steps = [
      ...[1, 2, 3].flatMap(() => [() => this.#save(), () => this.#startStream()]),
      () => this.#endStream(world.chance(0.5)),
      () => this.#failMembers(),
      () => this.#failStore(),
      () => this.#check(),
      ...(plan.hasWrongClocks ? [() => this.#setClock()] : []),
      ...(plan.losesFiles ? [() => this.#loseFile()] : []),
      ...(world.chance(0.8) ? [() => this.#replace(), () => this.#replace()] : []),
    ];
    void this.#work(world.pick([1_500, 6_000, 30_000]));
    if (world.chance(0.7)) void this.#administer(world.pick([5_000, 40_000]));
    for (let step = world.between(8, 24); step > 0; step -= 1) {
      await world.pick(steps)();
      await world.sleep(world.pick([100, 5_000, 40_000]) * world.between(0.2, 1));
    }
    await this.#check();
    await this.#recover();
  }

  /** Clients write, use leases and compact whenever there is a quorum. */
  async #work(pauseMs: number): Promise<void> {
    const world = this.#world;
    const { members, plan } = this.#site;
    for (; !this.#isQuiet; await world.sleep(pauseMs * world.between(0.01, 2))) {
      const { line } = members;
      const { leases, revision, compactRevision } = line.data;
      const dice = hasQuorum(members) ? world.below(100) : -1;
      const lease = world.pick([0n, ...leases.keys()]);
      this.#writes += 1;
      if (dice >= 92 && revision > compactRevision) {
        const to = Math.max(compactRevision + 1, 1, revision - world.pick([0, 0, 1, 5]));
        line.compact(to, !plan.isGo);
      } else if (dice >= 86) line.revoke(lease || -1n, world.nowMs);
      else if (dice >= 78)
        line.change({ leases: new Map([...leases, [BigInt(this.#writes), 600]]) });
      else if (dice >= 0) {
        const keys = ['a', 'b', 'c', 'd', 'e'].filter(() => world.chance(0.3));
        const changeOf = (key: string): Change =>
          world.chance(0.25) ? { key } : { key, value: `v${this.#writes}`, lease };
        line.write(keys.map(changeOf), world.nowMs);
      }
    }
  }

  /** The pauses are longer than a listing takes, so that its second try is of one moment. */
  async #administer(pauseMs: number): Promise<void> {
    const [{ members }, world] = [this.#site, this.#world];
    for (; !this.#isQuiet; await world.sleep(1_500 + pauseMs * world.between(0, 2))) {
      const { line } = members;
      this.#writes += 1;
      if (!hasQuorum(members)) continue;
      line.changeUsers(changedUsers(world, line.data.users, this.#writes), world.nowMs);
    }
  }

  async #save(isCalm = false): Promise<boolean> {
    const [site, world] = [this.#site, this.#world];
    const program = site.start('save');
    const keep = world.chance(0.6)
      ? { keep: world.below(3), keepWithinMs: world.pick([0, 60_000]) }
      : undefined;
    const before = await this.#calmly(() => historiesIn(site));
    const request = { verifies: world.chance(0.3), keep, request: '', report: new ReportFile('') };
    const saving = runSave(program.work, program.source, request).catch((error: unknown) => {
      site.expected('save', error);
    });
    const killed = world.sleep(!isCalm && world.chance(0.25) ? world.between(0, 1_500) : 600_000);
    const saved = await Promise.race([saving, killed]);
    program.process.isDead = true;
    world.count(saved ? 'save' : 'save failed or killed');
    if (saved?.metadata.isBehind) world.count('save of a lagging member');
    await this.#calmly(() => checkRetention(site, before));
    if (saved && !site.place.files.has(`${saved.name}.json`))
      world.violate('the new backup is gone');
    return saved !== undefined;
  }

  async #calmly<T>(run: () => Promise<T>): Promise<T> {
    const { place } = this.#site;
    const { failing } = place;
    place.failing = 0;
    const result = await run();
    place.failing = failing;
    return result;
  }

  #startStream(mayLackRoot = true): Stream {
    const [site, world] = [this.#site, this.#world];
    if (this.#stream?.isOver === false) return this.#stream;
    const program = site.start('stream');
    const { work, source } = program;
    program.isRoot = !mayLackRoot || world.chance(0.9);
    this.#clocks.push({
      fromMs: world.nowMs,
      toMs: Infinity,
      skewMs: work.clock.wallMs() - Math.floor(world.nowMs),
    });
    const status = { program, stream: undefined, isOver: false };
    const ended = keepStreaming(
      work,
      source,
      {
        lagMs: world.pick([1_000, 10_000]),
        frozenMs: 3_000,
        mergeEveryFiles: world.pick([3, 6, 64]),
      },
      status,
    )
      .catch((error: unknown) => site.expected('stream', error))
      .finally(() => (status.isOver = true));
    this.#stream = Object.assign(status, { ended });
    return this.#stream;
  }

  async #endStream(isKilled: boolean): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return;
    if (!isKilled) {
      stream.program.stop();
      await Promise.race([stream.ended, this.#world.sleep(20_000)]);
    }
    this.#world.count(isKilled ? 'stream killed' : 'stream stopped');
    stream.program.process.isDead = true;
    (this.#clocks.at(-1) as ClockSpan).toMs = this.#world.nowMs;
    this.#stream = undefined;
  }

  #setClock(): void {
    const world = this.#world;
    const [clock, span] = [this.#stream?.program.work.clock, this.#clocks.at(-1)];
    if (clock === undefined || span === undefined) return;
    const skewMs = span.skewMs + world.pick([-120_000, -20_000, -500, 60_000]);
    span.toMs = world.nowMs;
    this.#clocks.push({ fromMs: world.nowMs, toMs: Infinity, skewMs });
    clock.wallMs = () => Math.floor(world.nowMs) + skewMs;
    world.count('clock set');
  }

  #setUp(member: Member, isUp: boolean): void {
    const { members } = this.#site;
    if (!isUp) member.stale ??= members.line.data;
    member.isUp = isUp;
    member.life += 1;
    this.#site.disturb();
    if (!isUp) this.#site.place.disturbedMs = Infinity;
    for (const one of hasQuorum(members) ? members.all : []) if (one.isUp) one.stale = undefined;
  }

  /** A member stops and falls behind. Then perhaps the others end, and only it comes back. */
  async #failMembers(): Promise<void> {
    const [site, world] = [this.#site, this.#world];
    const { all, line } = site.members;
    const lagging = world.pick(all);
    this.#setUp(lagging, false);
    await world.sleep(world.between(0, 20_000));
    if (world.chance(0.4)) await this.#save();
    if (world.chance(0.6)) {
      for (const member of all) this.#setUp(member, false);
      this.#setUp(lagging, true);
      this.#straggled.add(line);
      await this.#save();
      if (lagging.origin !== undefined && world.chance(0.4)) {
        const left = lagging.stale ?? line.data;
        // This takes no draw, so that the fixed seeds keep their stories.
        const data = left.index % 3 === 0 ? left : bumped(left, 1_000);
        const origin = {
          ...noOrigin,
          source: lagging.origin.id,
          revision: left.revision - world.below(2),
          bumpedRevision: data === left ? 0 : data.revision,
        };
        const states = statesUpTo(line, left.revision);
        return site.begin({ clusterId: line.clusterId, began: 'forced', data, states }, origin, 1);
      }
    }
    for (const member of all) this.#setUp(member, true);
    site.members.term += 1;
  }

  async #failStore(): Promise<void> {
    const [{ place }, world] = [this.#site, this.#world];
    place.failing = world.pick([0.05, 0.3, 2]);
    place.disturbedMs = Infinity;
    await (world.chance(0.5) ? this.#save() : world.sleep(world.between(0, 40_000)));
    place.failing = 0;
    this.#site.disturb();
  }

  #loseFile(): void {
    const [{ place }, world] = [this.#site, this.#world];
    const name = world.pick([...place.files.keys()].filter((one) => !one.endsWith('.streaming')));
    const file = place.files.get(name);
    if (file === undefined) return;
    const how = /snapshot|jsonl/.test(name) ? world.pick(['lost', 'cut', 'altered']) : 'lost';
    if (how === 'lost') place.files.delete(name);
    else if (how === 'cut') file.bytes = file.bytes.subarray(0, -9);
    else file.bytes = Buffer.from(file.bytes.map((byte, at) => (at === 30 ? ~byte : byte)));
    if (how !== 'lost') place.altered.add(name);
    world.tell('site', `${name} is ${how}`);
    world.count(`file ${how}`);
  }

  /** All disks are lost, and the cluster starts empty or from some revision of some history. */
  async #replace(): Promise<void> {
    const [site, world] = [this.#site, this.#world];
    const history = world.chance(0.7) ? world.pick(await historiesIn(site)) : undefined;
    const span = history && world.pick(reachOf(history));
    const clusterId = site.members.line.clusterId + (world.chance(0.15) ? 1n : 0n);
    if (history === undefined || span === undefined) {
      return site.begin({ clusterId, began: 'founded', data: noData, states: new Map() }, noOrigin);
    }
    const revision = Math.max(span.first, span.last - world.pick([0, 0, 1, 4, 12]));
    const fixed = world.chance(0.3) ? 1_000 : 0;
    // This takes no draw, so that the fixed seeds keep their stories.
    const bump = fixed > 0 && revision % 3 > 0 ? await timedBump(site, revision) : fixed;
    const point = { kind: 'revision', revision } as const;
    const result = await restore(site, { point, history: history.id }, bump);
    if (result instanceof Error) return;
    const { data } = result;
    const states = statesUpTo(site.place.lines.get(history.id) as Line, revision);
    // etcdutl does not know the history.
    const source = world.chance(0.8) ? history.id : '';
    const origin = { ...noOrigin, source, revision, bumpedRevision: bump && data.revision };
    site.begin({ clusterId, began: 'restored', data, states }, origin);
  }

  async #check(): Promise<boolean> {
    const site = this.#site;
    await this.#endStream(this.#world.chance(0.5));
    await checkSelections(site, this.#clocks);
    return await checkVerify(site);
  }

  /** After the faults a stream and a save make the present restorable, and an idle stream rests. */
  async #recover(): Promise<void> {
    const [site, world] = [this.#site, this.#world];
    const stream = this.#startStream(false);
    await world.sleep(60_000);
    const calmMs = world.nowMs;
    if (!(await this.#save(true))) world.violate('a save fails without a fault');
    await world.sleep(10_000);
    this.#isQuiet = true;
    await world.sleep(30_000);
    const { isStarting, stall } = stream.stream ?? {};
    if (isStarting !== false || stall)
      world.violate(`the stream does not recover: ${stall?.message}`);
    if (world.chance(0.02)) {
      const { versions } = site.place;
      await world.sleep(3_600_000);
      world.count('idle hour');
      if (site.place.versions - versions > 12) world.violate('an idle stream keeps writing');
    }
    await this.#endStream(false);
    const { line } = site.members;
    const histories = await historiesIn(site);
    const own = histories.filter(({ id }) => site.place.lines.get(id) === line);
    const history = own.toSorted((a, b) => a.end - b.end).at(-1)?.id;
    const result = await restore(site, { point: { kind: 'latest' }, history });
    const isLost = result instanceof Error || result.data.revision !== line.data.revision;
    if (isLost && !site.plan.losesFiles) world.violate('the last revision cannot be restored');
    if (!site.plan.losesFiles) await checkCalmUsers(site, history, calmMs);
    const maySplit = site.plan.losesFiles || this.#straggled.has(line);
    if (own.length > 1 && !maySplit) world.violate('one cluster is in several histories');
    if (currentOf(histories).length > 1) world.count('a choice of histories');
    if (histories.some(({ parent }) => parent)) world.count('a history with a parent');
    await this.#check();
  }
}

function statesUpTo({ states }: Line, revision: number): Line['states'] {
  return new Map([...states].filter(([at]) => at <= revision));
}
