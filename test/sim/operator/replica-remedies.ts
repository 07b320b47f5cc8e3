/** What a person makes of the remedies for a replica. */
import { isDeepStrictEqual } from 'node:util';
import type { RemedyStatus } from '../../../src/operator/api/cluster/remedies.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import type { World } from './cluster-model.ts';
import { type Command, patchOf } from './commands.ts';
import { replicaSpec } from './replica-events.ts';

/**
 * Whether a person takes one of several remedies; undefined if it is not about a replica. A refused
 * field is taken back, no data is given up where that helps too, and the source is never lost.
 */
export function isChosenForReplica({ cause, action }: RemedyStatus): boolean | undefined {
  if (action.startsWith('Only if the source is lost')) return false;
  if (action === 'Only to give those changes up') return false;
  if (action.startsWith('If the address is wrong')) return false;
  if (cause === 'NotAReplica') return action.startsWith('To withdraw it');
  if (cause === 'SourceIsStale') return action.includes('copy it again');
  return cause === 'RefusedForReplica' ? true : undefined;
}

function changeReplica(
  world: World,
  [json = '']: readonly string[],
  { action }: RemedyStatus,
): boolean {
  if (action.includes('clients are cut off')) world.replica.source.hasClients = false;
  const spec = merged(world.manifest, JSON.parse(json)) as object;
  if (isDeepStrictEqual(spec, world.manifest)) return false;
  try {
    clusterOf(spec);
  } catch (error) {
    // The API server refuses a command that was meant for an earlier manifest.
    const { metadata, status } = world.cluster;
    if (status?.observedGeneration !== metadata.generation) return false;
    throw error;
  }
  world.edit(spec);
  return true;
}

/** A merge patch is one edit. The rules of `spec.replica` may refuse a part of it. */
function merged(present: unknown, patch: unknown): unknown {
  if (patch === null || typeof patch !== 'object' || Array.isArray(patch)) return patch;
  const fields: Record<string, unknown> = { ...(present as object) };
  for (const [key, value] of Object.entries(patch)) fields[key] = merged(fields[key], value);
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
}

function edit(world: World, _: unknown, { action, problem }: RemedyStatus): boolean {
  const [, reseeds] = /put spec\.replica back, with reseeds: "(\S+)"/.exec(action) ?? [];
  const isAsked = /put spec\.replica back/i.test(action) || problem.includes('or a source: ');
  if (!isAsked || world.cluster.spec.replica !== undefined) return false;
  return world.set('replica', { ...replicaSpec, reseeds });
}

export const replicaCommands: readonly Command[] = [
  { name: 'change spec.replica', pattern: patchOf('replica'), run: changeReplica },
  { name: 'put spec.replica back', pattern: /^kubectl edit etcdcluster -n db main$/, run: edit },
];
