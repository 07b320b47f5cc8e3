/** What people ask of a replica, and what happens to its source and its follower. */
import type { Random } from '../../../src/base/random.ts';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';
import { oldImage } from './updates.ts';

/** Returns false if it cannot happen now. `ms` is how long a fault lasts. */
type ReplicaEvent = (world: World, ms: number) => unknown;

export const replicaSpec = { source: { endpoints: ['http://source.example:2379'] } };

/** Sets one of `promote` and `reseeds`, and removes the other, as the plugin's commands do. */
function ask(world: World, fields: (clusterID: string) => object): boolean {
  const clusterID = world.cluster.status?.clusterID;
  return Boolean(clusterID) && world.set('replica', { ...replicaSpec, ...fields(`${clusterID}`) });
}

function promote(world: World, hasClients: boolean): boolean {
  world.replica.source.hasClients = hasClients;
  const attempt = world.nextId();
  return ask(world, (clusterID) => ({ promote: { clusterID, attempt } }));
}

function force(world: World, hasClients: boolean, more: object = {}): boolean {
  world.replica.source.hasClients = hasClients;
  return ask(world, (clusterID) => ({ promote: { clusterID, force: true, ...more } }));
}

export const replicaEvents = {
  promote: (world) => promote(world, false),
  'promote while clients write': (world) => promote(world, true),
  'promote by force': (world) => force(world, false),
  'promote by force while clients write': (world) => force(world, true),
  'promote by force and accept the loss': (world) => force(world, true, { acceptLoss: true }),
  reseed: (world) => ask(world, (reseeds) => ({ reseeds })),
  'reseed as a primary': (world) => ask(world, (id) => ({ reseeds: `${id}-primary` })),
  'the request is removed': (world) =>
    world.cluster.spec.replica !== undefined && world.set('replica', replicaSpec),
  'the field is removed': (world) => world.set('replica', undefined),
  'an image before 0.8': (world) =>
    world.cluster.status?.lastGoodTemplate !== undefined && world.set('image', oldImage),
  'the follower is down': ({ replica, clock }, ms) =>
    (replica.follower.downUntilMs = clock.wallMs() + ms),
  'the source is down': ({ replica, clock }, ms) =>
    (replica.source.downUntilMs = clock.wallMs() + ms),
  'the source compacts past the follower': ({ replica: { source } }) =>
    (source.compactRevision = source.revision += 2),
  'the source is restored': ({ replica }) => replica.isActive && (replica.source.isReplaced = true),
  "the source's users change": (world) =>
    (world.replica.source.users = String(world.nextId()).padStart(8, '0')),
} satisfies Record<string, ReplicaEvent>;

const forecastEvents = [
  'promote',
  'promote by force',
  'reseed',
  'reseed as a primary',
  'the field is removed',
] as const;

/** A fifth of the fresh seeds. The tests' fixed seeds, all small, ask for a replica if they want one. */
export function isReplicaSeed(seed: number): boolean {
  return seed >= 100_000 && Math.floor(seed / 10) % 5 === 0;
}

/** The events of one seed. They have their own random numbers, and so shift no other draw. */
export class ReplicaDraws {
  readonly #world: World;
  readonly #random: Random;
  /** Some seeds leave the replica alone, so that other operations run on it. */
  readonly #percent: number;
  /** The values that `spec.replica` has had. */
  readonly #values: unknown[] = [replicaSpec];

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#percent = pick(random, [1, 4, 12]);
    world.change({ replica: replicaSpec, bootstrap: undefined });
    world.hadBootstrap = false;
  }

  /** The change for the forecast; undefined leaves it to those of any cluster. */
  change(): ((world: World) => unknown) | undefined {
    const { source } = this.#world.replica;
    const name = pick(this.#random, forecastEvents);
    // A forecast assumes a source that is equal.
    source.users = this.#world.replica.stored?.seededUsers ?? source.users;
    return chance(this.#random, 50) ? replicaEvents[name] : undefined;
  }

  tick(): void {
    const [world, random] = [this.#world, this.#random];
    const { replica: value } = world.manifest as { readonly replica?: unknown };
    if (JSON.stringify(value) !== JSON.stringify(this.#values.at(-1))) this.#values.push(value);
    // What follows a request closely is most likely to meet it.
    const isOpen = world.cluster.status?.replica?.role === 'Promoting';
    if (!chance(random, isOpen ? 30 : this.#percent)) return;
    // The data of a cluster in memory has gone with its members, so no request is taken back then.
    if (world.isMemory() && world.cluster.status?.restoring) return;
    const { source } = world.replica;
    const all: Readonly<Record<string, ReplicaEvent>> = {
      ...replicaEvents,
      'an old value comes back': () => world.set('replica', pick(random, this.#values)),
      'the last value comes back': () => world.set('replica', this.#values.at(-2)),
      'the clients pause or return': () => void (source.hasClients = !source.hasClients),
      'the follower is deleted': () => world.replica.follower.delete(),
    };
    // Updates draw images, and only seeds with that trait keep the status which a rollback needs.
    const name = pick(
      random,
      Object.keys(all).filter((one) => one !== 'an image before 0.8'),
    );
    world.trace.push(`replica: ${name}`);
    all[name]?.(world, pick(random, [10_000, 60_000, 200_000]));
  }
}
