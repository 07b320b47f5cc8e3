/**
 * Many clients use one account at random, while a plain list of what they hold checks its rules.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { testSeed } from '../../../test/support/seed.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import { limits } from '../config/limits.ts';
import { type Client, clientOf } from '../telemetry/calls/client.ts';
import { unrefusableJob } from './job.ts';
import { unshared } from './sharing.ts';

const MIB = 2 ** 20;
const [capacity, reserve] = [64 * MIB, 16 * MIB];

type Kind = 'open' | 'requests' | 'responses';
type Held = { kind: Kind; client: Client; bytes: number; release: () => void };

class World {
  readonly clock = new ManualClock();
  readonly memory = unshared({
    clock: this.clock,
    capacityBytes: capacity,
    responseMemoryGuard: () => {},
  }).memory;
  readonly held = new Set<Held>();
  /** The responses that have been asked for and not yet sent. */
  readonly waiting = new Set<{ readonly client: Client; readonly bytes: number }>();
  /** What closed connections release in the next turn. */
  readonly #closing: Held[] = [];
  readonly #random: Random;
  readonly #seen: Set<string>;
  #builds = 0;
  #askedKind: Kind = 'responses';

  constructor(random: Random, seen: Set<string>) {
    this.#random = random;
    this.#seen = seen;
    this.memory.closeConnection = (client) => {
      const hosts = this.#byHost(this.#askedKind);
      assert.equal(hosts.get(client.name), Math.max(...hosts.values()), 'the largest is shed');
      seen.add(`shed ${this.#askedKind}`);
      for (const held of this.held) {
        if (held.client.address !== client.address || held.kind !== this.#askedKind) continue;
        this.held.delete(held);
        this.#closing.push(held);
      }
    };
  }

  /** Asks for memory that cannot wait. */
  take(kind: 'open' | 'requests', client: Client, bytes: number): boolean {
    const { memory } = this;
    const hosts = this.#byHost(kind);
    const [own, most] = [hosts.get(client.name) ?? 0, Math.max(0, ...hosts.values())];
    const isDue =
      memory.heldBytes + bytes <= capacity - reserve ||
      this.#isFair(kind, client, bytes) ||
      4 * (own + bytes) <= most;
    const arrivals = memory.arrivals(client);
    this.#askedKind = kind;
    const isGiven = kind === 'open' ? memory.open(client, bytes) : arrivals.add(bytes);
    this.#askedKind = 'responses';
    const release = () => (kind === 'open' ? memory.close(client, bytes) : arrivals.add(-bytes));
    if (isGiven) this.held.add({ kind, client, bytes, release });
    else this.#seen.add(`refused ${kind}`);
    const isClosed = this.#closing.some((held) => held.client.address === client.address);
    assert.ok(isGiven || !isDue || isClosed, `${client.name} was refused with ${own} of ${most}`);
    assert.ok(this.#sum(kind) <= capacity, `${kind} outgrew the capacity`);
    return isGiven;
  }

  /** Builds a response as a list does, which does not know its size, and leaves it unread. */
  async list(client: Client, bytes: number): Promise<void> {
    const [job, wish] = [unrefusableJob('a list', client), { client, bytes }];
    this.waiting.add(wish);
    for (let reached = Math.min(bytes, MIB), fits = false; !fits; ) {
      const build = await this.memory.build(job, reached);
      for (fits = build.growTo(reached); fits && reached < bytes; fits = build.growTo(reached)) {
        await Promise.resolve();
        reached = Math.min(bytes, reached + MIB);
      }
      build.release();
      this.#builds += 1;
      if (!fits) this.#seen.add('started over');
    }
    this.waiting.delete(wish);
    this.send(client, bytes);
  }

  send(client: Client, bytes: number): void {
    const isStalled = this.#random.below(4) === 0;
    const shed = (): void => {
      assert.ok(isStalled && !this.#isFair('responses', client, 0), 'a good reader was reset');
      this.#seen.add('reset');
      this.release(held);
    };
    const hold = this.memory.backlog(client, { stalledBytes: () => (isStalled ? bytes : 0), shed });
    const held: Held = { kind: 'responses', client, bytes, release: () => hold.set(0) };
    this.held.add(held);
    hold.set(bytes);
  }

  release(held: Held): void {
    if (this.held.delete(held)) held.release();
  }

  /** Lets all work run that can, and checks what is left. No client reads meanwhile. */
  async settle(): Promise<void> {
    for (let before = -1; before !== this.#builds || this.#closing.length > 0; ) {
      before = this.#builds;
      for (const held of this.#closing.splice(0)) held.release();
      await turns(3);
    }
    const unsent = this.#sum('responses');
    const all = unsent + this.#sum('open') + this.#sum('requests');
    assert.equal(this.memory.heldBytes, all, 'work that waits holds nothing');
    const most = Math.max(0, ...this.#byHost('responses').values());
    assert.ok(unsent <= Math.max(capacity, most + 2 * reserve), `${unsent} bytes are unsent`);
    for (const { client, bytes } of this.waiting) {
      assert.ok(!this.#isFair('responses', client, bytes), `${client.name} waits within its share`);
      assert.ok(unsent > reserve, 'a response waits although few are unsent');
    }
  }

  #isFair(kind: Kind, { name }: Client, bytes: number): boolean {
    const hosts = this.#byHost(kind);
    return (hosts.get(name) ?? 0) + bytes <= reserve / new Set([name, ...hosts.keys()]).size;
  }

  #byHost(wanted: Kind): Map<string, number> {
    const hosts = new Map<string, number>();
    for (const { kind, client, bytes } of this.held)
      if (kind === wanted) hosts.set(client.name, (hosts.get(client.name) ?? 0) + bytes);
    return hosts;
  }

  #sum(kind: Kind): number {
    return [...this.#byHost(kind).values()].reduce((sum, bytes) => sum + bytes, 0);
  }
}

async function run(seed: number, seen: Set<string>): Promise<void> {
  const random = seededRandom(seed);
  const world = new World(random, seen);
  const hosts = 2 + random.below(60);
  const kinds = ['open', 'requests', 'responses'] as const;
  for (let step = 0; step < 120; step += 1) {
    const client = clientOf('', `host-${random.below(hosts)}:${random.below(3)}`);
    // Each seed begins with one kind, which would otherwise seldom have all the memory.
    const kind = kinds[step < 40 ? seed % 3 : random.below(3)] as Kind;
    const bytes = 1 + random.below(2 ** (16 + random.below(8)));
    const dice = random.below(20);
    if (dice === 0) {
      world.clock.advance(limits.sharing.stalledMs);
    } else if (dice < 3) {
      for (const held of world.held) if (random.below(8) === 0) world.release(held);
    } else if (kind !== 'responses') {
      for (let left = dice < 12 ? 12 : 1; left > 0 && world.take(kind, client, bytes); ) left -= 1;
    } else if (dice < 6) {
      // The response of a write does not ask.
      world.send(client, 4 * bytes);
    } else {
      for (let left = 1 + random.below(3); left > 0; left -= 1) void world.list(client, 12 * bytes);
    }
    await world.settle();
  }
  // All responses get sent, although the leaks stay.
  while (world.waiting.size > 0) {
    for (const held of world.held) if (held.kind === 'responses') world.release(held);
    await world.settle();
  }
  for (const held of world.held) world.release(held);
  assert.equal(world.memory.heldBytes, 0);
}

test('the account keeps its rules among many clients', async (t) => {
  const first = testSeed();
  t.diagnostic(`SEED=${first}`);
  for (let seed = first; seed < first + rounds(6); seed += 1) await run(seed, new Set());
});

test('the model reaches every way in which the account says no', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 30 && seen.size < 7; seed += 1) await run(seed, seen);
  const shed = ['shed open', 'shed requests', 'shed responses'];
  const refused = ['refused open', 'refused requests'];
  assert.deepEqual(seen, new Set([...shed, ...refused, 'reset', 'started over']));
});
