/** Faults that may strike at any moment, also in the middle of an operation. */

import type { Operation } from '../../../src/operator/api/cluster/operation.ts';
import type { World } from './cluster-model.ts';
import { pick } from './draw.ts';
import type { Listed } from './objects.ts';
import { quorum } from './objects.ts';

/** Returns false if it cannot happen now. `ms` is how long it lasts, if it ends by itself. */
export type Trouble = (world: World, victim: Listed, ms: number) => unknown;

/** The operator is asked to survive a loss only where the data is still somewhere else. */
export function canLose(world: World, ...victims: readonly Listed[]): boolean {
  if (!world.hasSettled || !world.hasQuorum || !world.hasLastingVolumes) return false;
  const { length } = world
    .voters()
    .filter((one) => !victims.includes(one) && world.isCaughtUp(one.id));
  return length >= (world.isMemory() ? quorum(world.voters().length) : 1);
}

function mayRestart(world: World): boolean {
  return !world.isMemory() && world.hasLastingVolumes;
}

export const troubles: Readonly<Record<string, Trouble>> = {
  'the operator is cut off': ({ strains, processes }, _, ms) => {
    for (const name of processes.keys()) strains.begin('unseen', name, ms);
  },
  'a member is unseen': ({ strains }, { name }, ms) => strains.begin('unseen', name, ms),
  'a member is isolated': ({ strains }, { id }, ms) => strains.begin('isolated', id, ms),
  'a member lags': ({ strains }, { id }, ms) => strains.begin('slow', id, ms),
  'other clusters copy': ({ strains }, _, ms) => strains.begin('busy', 'fleet', ms),
  'a pod ends': (world, { name }) => mayRestart(world) && world.kill(name),
  'a disk is full': (world, { id, name }) => {
    const volume = world.volumeOf(id);
    if (volume === undefined || !mayRestart(world)) return false;
    volume.fullBytes = volume.bytes;
    return world.kill(name);
  },
  'memory is short': (world, { name }) => {
    if (!mayRestart(world)) return false;
    world.strains.neededMi += 512;
    return world.kill(name);
  },
  'a volume is lost': (world, victim) =>
    victim.name !== '' && canLose(world, victim) && world.loseVolume(victim.name),
  'a store differs': (world, { id, isLearner }) => {
    if (isLearner || id === 0n || world.voters().length < 3 || !world.allVotersRun()) return false;
    world.store.corrupt ??= id;
    return true;
  },
  'the record is lost': (world) => recordAs(world, undefined),
  'the record is stale': (world) =>
    world.records.length > 0 && recordAs(world, pick(world.random, world.records)),
};

function recordAs(world: World, operation: Operation | undefined): void {
  const { status } = world.cluster;
  world.cluster = {
    ...world.cluster,
    status: status && { ...status, operation, queuedOperations: undefined },
  };
  world.stillSince = undefined;
}

/** Returns whether it has happened. */
export function strike(world: World, name: string, victim: Listed, ms: number): boolean {
  if (troubles[name]?.(world, victim, ms) === false) return false;
  world.trace.push(`fault: ${name}: ${victim.name} (${ms / 1_000} s)`);
  world.events.push(name);
  return true;
}
