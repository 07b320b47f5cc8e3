import assert from 'node:assert/strict';
import test from 'node:test';
import { foundingLog, type KeptLog, LoopCluster } from '../../../test/support/raft/loop-cluster.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { seededRandom } from '../../base/random.ts';
import { MessageType } from '../../proto/generated/raftpb.ts';
import { type OpenedWal, Wal } from '../storage/wal/wal.ts';

const DIR = '/m/wal';
/** Segments are small so that a run fills several. */
const options = { segmentBytes: 2_048 };
const ids = [1n, 2n, 3n];

/** Three members with real logs on disks of their own. The state machines are in memory. */
class World {
  readonly acknowledged: string[] = [];
  readonly #disks = ids.map(() => new MemoryDisk());
  #cluster: LoopCluster | undefined;
  /** The candidate voted for, keyed by `member-term`. */
  readonly #votes = new Map<string, bigint>();
  #restarts = 0;

  get cluster(): LoopCluster {
    assert.ok(this.#cluster);
    return this.#cluster;
  }

  get restarts(): number {
    return this.#restarts;
  }

  async start(): Promise<void> {
    const logs: KeptLog[] = [];
    for (const disk of this.#disks) {
      await disk.makeDir('/m');
      await disk.syncDir('/');
      const wal = await Wal.create(DIR, new Uint8Array([8, 1]), disk, options);
      const { entries, hardState } = foundingLog(ids);
      await wal.append(entries, hardState, true);
      logs.push({ wal, entries, hardState });
    }
    this.#cluster = new LoopCluster(ids.length, logs);
    this.cluster.onSend = (from, { type, term, to, reject }) => {
      if (type === MessageType.MsgVote) this.#vote(from, term, from);
      if (type === MessageType.MsgVoteResp && !reject) this.#vote(from, term, to);
    };
    await this.cluster.elect(1n);
  }

  async putWithout3(): Promise<void> {
    this.cluster.cut(3n);
    for (let i = 0; i < 12; i += 1) await this.put(`k${i}`);
  }

  disk(id: bigint): MemoryDisk {
    return this.#disks[Number(id) - 1] as MemoryDisk;
  }

  /** Puts a key and waits for the answer, across failures and elections. */
  async put(key: string): Promise<void> {
    for (let attempt = 0; attempt < 60; attempt += 1) {
      const leader = this.#leader();
      let isAnswered = false;
      leader?.loop.propose({ put: { key: utf8Bytes(key), value: Buffer.alloc(150) } }).then(
        () => {
          isAnswered = true;
        },
        () => {},
      );
      for (let beat = 0; beat < 4 && !isAnswered; beat += 1) {
        await this.cluster.beats(1);
        await this.#restartFailed();
      }
      if (!isAnswered) continue;
      this.acknowledged.push(key);
      return;
    }
    assert.fail(`no answer for ${key}`);
  }

  /** Ends the process of a member, does something to its disk, and starts it again. */
  async restart(id: bigint, during: (disk: MemoryDisk) => void = () => {}): Promise<void> {
    this.#restarts += 1;
    const disk = this.disk(id);
    const ended = this.cluster.of(id).loop.stop();
    disk.kill();
    await ended.catch(() => {});
    during(disk);
    const open = (): Promise<OpenedWal> =>
      Wal.open(DIR, { index: 0, term: 0 }, disk, silentLog, options);
    const log = await open().catch((error: { code?: unknown }) => {
      assert.equal(error.code, 'EIO', String(error));
      disk.kill();
      return open();
    });
    this.cluster.restart(id, log);
  }

  /** Asserts that the leader of the other two members has every acknowledged write. */
  async assertKeptWithout(absent: bigint, note: string): Promise<void> {
    this.cluster.heal();
    this.cluster.cut(absent);
    await this.put('last');
    const present = this.cluster.others(absent).find(({ raft }) => raft.role === 'leader');
    const keys = new Set(present?.keys());
    const lost = this.acknowledged.filter((key) => !keys.has(key));
    assert.deepEqual(lost, [], `${note}: acknowledged, and lost without member ${absent}`);
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
  }

  #leader(): LoopCluster['members'][number] | undefined {
    const leaders = this.cluster.members.filter(({ raft }) => raft.role === 'leader');
    return leaders.toSorted((a, b) => b.raft.term - a.raft.term)[0];
  }

  /** Restarts failed members without a reboot, as a supervisor does. */
  async #restartFailed(): Promise<void> {
    for (const { id, fatal } of this.cluster.members) if (fatal.length > 0) await this.restart(id);
  }

  #vote(voter: bigint, term: number, candidate: bigint): void {
    const vote = `${voter}-${term}`;
    const before = this.#votes.get(vote) ?? candidate;
    assert.equal(candidate, before, `member ${voter} voted twice in term ${term}`);
    this.#votes.set(vote, candidate);
  }
}

/**
 * The worst that one lying disk can do: member 3 is away, so 1 and 2 alone acknowledge; then the
 * one that lied loses its cache, and has to make up a quorum with 3.
 */
async function run(liar: bigint, failing: number, seed: number): Promise<World> {
  const random = seed === 0 ? undefined : seededRandom(seed);
  const world = new World();
  await world.start();
  world.disk(liar).failSync(failing, random);
  await world.putWithout3();
  await world.restart(liar, (disk) => (random === undefined ? disk.remount() : disk.crash(random)));
  await world.assertKeptWithout(liar === 1n ? 2n : 1n, `member ${liar}, sync ${failing}`);
  return world;
}

async function countSyncs(liar: bigint): Promise<number> {
  const world = new World();
  await world.start();
  const { syncs } = world.disk(liar);
  await world.putWithout3();
  await world.stop();
  return world.disk(liar).syncs - syncs;
}

for (const liar of [1n, 2n]) {
  test(`the disk of the ${liar === 1n ? 'leader' : 'follower'} lies after any failed sync: the cluster loses nothing, and votes once`, async () => {
    const syncs = await countSyncs(liar);
    let restarts = 0;
    for (let seed = 0; seed < rounds(1); seed += 1) {
      for (let failing = 1; failing <= syncs; failing += 1) {
        const world = await run(liar, failing, seed);
        restarts += world.restarts - 1;
        await world.stop();
      }
    }
    assert.ok(restarts > 5, `only ${restarts} failures ended a member`);
  });
}
