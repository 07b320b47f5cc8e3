/**
 * When each fact that the operator decides on was last changed by anything but its writes.
 *
 * No transaction spans etcd and Kubernetes, so a check is excused if a fact that it names has
 * changed since the operator looked. Nothing excuses a restart that passes the gate's checks while
 * the operator has another voter down.
 */
import { replaceAnnotation } from '../../../src/operator/core/operations/remedy.ts';
import type { World } from './cluster-model.ts';

export type Fact =
  | keyof ReturnType<typeof clusterFacts>
  /** Whether the member runs, and the operator has not begun to stop it. */
  | `process ${string}`
  /** The nodes of the member's pod and volume. */
  | `node ${string}`;

export class Facts {
  readonly #world: World;
  readonly #values = new Map<string, unknown>();
  readonly #changedAt = new Map<string, number>();
  #moment = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** Records the changes so far, and returns the moment after them. */
  now(): number {
    for (const fact of this.#read()) this.#changedAt.set(fact, this.#moment);
    return (this.#moment += 1);
  }

  /** Carries a write of the operator out. What it changes excuses nothing. */
  byOperator<T>(write: () => T): T {
    this.now();
    const result = write();
    this.#read();
    return result;
  }

  hasChanged(fact: Fact, since: number): boolean {
    return (this.#changedAt.get(fact) ?? -1) >= since;
  }

  /** Returns the facts that differ from the last reading. */
  #read(): readonly string[] {
    const world = this.#world;
    const facts: [string, unknown][] = Object.entries(clusterFacts(world));
    for (const { id, name } of world.members) {
      const pod = world.pods.get(name);
      facts.push([`process ${name}`, world.runs(id) && !world.isStopping(name)]);
      facts.push([`node ${name}`, `${pod?.nodeName} ${world.volumes.get(name)?.selectedNode}`]);
    }
    const changed = facts.filter(([fact, value]) => this.#values.get(fact) !== value);
    for (const [fact, value] of changed) this.#values.set(fact, value);
    return changed.map(([fact]) => fact);
  }
}

function clusterFacts(world: World) {
  const { spec, metadata } = world.cluster;
  const nodes = [...world.nodes.all.values()];
  const healthOf = (id: bigint, name: string): string => {
    const pod = world.pods.get(name);
    return `${world.runs(id)} ${world.isCaughtUp(id)} ${pod && world.isReady(pod)}`;
  };
  return {
    'spec.size': spec.size,
    'spec.hibernate': spec.hibernate === true,
    'spec.fencedMembers': spec.fencedMembers?.join() ?? '',
    'spec.restore': `${spec.restore?.replaces} ${spec.restore?.name}`,
    'spec.replica': spec.replica && JSON.stringify(spec.replica),
    'spec.placement.replaceAfter': spec.placement.replaceAfterMs,
    'replace-member': metadata.annotations[replaceAnnotation],
    // A restore ends one cluster and forms the next between two readings.
    formed: world.isFormed && world.clusterId,
    'ready pod': world.hasReadyPod,
    leader: world.leader,
    quorum: world.hasQuorum,
    health: world
      .voters()
      .map(({ id, name }) => healthOf(id, name))
      .join(),
    placement: [...world.pods.values()].map(({ nodeName }) => nodeName).join(),
    power: nodes.map(({ name, off, silentSinceMs }) => `${name} ${!off} ${silentSinceMs}`).join(),
    cordons: nodes.map(({ name, cordon }) => `${name} ${!cordon}`).join(),
    findings: world.members.map(({ id }) => world.volumeOf(id)?.finding).join(''),
    refusals: [...world.workloads.values()].map(({ refusal }) => refusal).join(),
  };
}

/**
 * The facts that excuse an action for which `lacking` more of these members had to run. There are
 * none unless that many have gone down since the operator looked.
 */
export function downAmong(
  world: World,
  members: readonly World['members'][number][],
  lacking: number,
): readonly Fact[] {
  world.facts.now();
  const facts = members
    .filter(({ id }) => !world.runs(id))
    .map(({ name }) => `process ${name}` as const)
    .filter((fact) => world.facts.hasChanged(fact, world.seen.at));
  return facts.length >= lacking ? facts : [];
}
