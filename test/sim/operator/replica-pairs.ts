/**
 * A replica's own operations meet every request and fault at each of their phases. The operations
 * of any cluster run on a replica, and meet its requests and faults.
 */
import type { World } from './cluster-model.ts';
import { type Catalog, events, faultMs, type Pair, pairsOf, runPair, stories } from './pairs.ts';
import { replicaEvents, replicaSpec } from './replica-events.ts';

const own: Catalog['events'] = {
  ...Object.fromEntries(
    Object.entries(replicaEvents).map(([name, event]) => [
      name,
      (world: World) => event(world, faultMs),
    ]),
  ),
  'the only survivor lags': (world, ...rest) => {
    const volume = world.volumeOf(world.voters()[0]?.id ?? 0n);
    if (!volume || events['the quorum is lost']?.(world, ...rest) === false) return false;
    return (volume.index -= 2);
  },
};
const spec = { replica: replicaSpec };
const ownStories: Catalog['stories'] = {
  seed: { spec },
  'planned promotion': { spec, begin: (world) => replicaEvents.promote(world) },
  'refused promotion': {
    spec,
    begin: (world) => replicaEvents['promote while clients write'](world),
  },
  'forced promotion': { spec, begin: (world) => replicaEvents['promote by force'](world) },
  'promotion that accepts the loss': {
    spec,
    begin: (world) => replicaEvents['promote by force and accept the loss'](world),
  },
  'refused forced promotion': {
    spec,
    begin: (world) => replicaEvents['promote by force while clients write'](world),
  },
  'reseed of a replica': { spec, begin: (world) => replicaEvents.reseed(world) },
  'reseed of a primary': { begin: (world) => replicaEvents['reseed as a primary'](world) },
};

const { bootstrap: _, restore: __, ...allowed } = stories;

export const replicaStories: Catalog['stories'] = {
  ...ownStories,
  ...Object.fromEntries(
    Object.entries(allowed).map(([name, story]) => [
      `${name} of a replica`,
      { ...story, spec: { ...story.spec, ...spec } },
    ]),
  ),
};

function catalogOf(story: string): Catalog {
  return { stories: replicaStories, events: story in ownStories ? { ...events, ...own } : own };
}

export function replicaPairsOf(story: string): Promise<readonly Pair[]> {
  return pairsOf(story, catalogOf(story));
}

export function runReplicaPair(pair: Pair) {
  return runPair(pair, catalogOf(pair.story));
}
