/** The world as the runner's platform. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdCluster, EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { PlatformAction } from '../../../src/operator/core/action.ts';
import type { ObservedInstance } from '../../../src/operator/core/observed.ts';
import { restoreHash } from '../../../src/operator/features/restore/founder-restore.ts';
import type { ObservedVolume } from '../../../src/operator/features/storage/observed.ts';
import type {
  EventNote,
  Platform,
  PlatformObserved,
  Snapshot,
} from '../../../src/operator/runner/platform.ts';
import { containerOf, type Instance, type Volume } from './objects.ts';
import { execute } from './platform-actions.ts';
import { untruthsOf } from './truth.ts';
import type { World } from './world.ts';

/** Carries every call of the operator. A call may fail, and the operator may die in it. */
export type Wire = Readonly<
  Record<'read' | 'write', <T>(name: string, work: () => T) => Promise<T>>
>;

export class WorldPlatform implements Platform {
  readonly #world: World;
  readonly #wire: Wire;
  readonly objects: Platform['objects'];

  constructor(world: World, wire: Wire) {
    const { api } = world;
    this.#world = world;
    this.#wire = wire;
    type Named = { readonly kind: string };
    this.objects = {
      get: ({ kind }: Named, { name }: { name: string }) =>
        wire.read(`get ${name}`, () => api.get(kind, name)),
      list: () => wire.read('list', () => ({ items: [], resourceVersion: '' })),
      create: (_: Named, object: KubernetesObject) =>
        wire.write(`create ${object.metadata?.name}`, () => api.create(object)),
      mergePatch: ({ kind }: Named, { name }: { name: string }, patch: object) =>
        wire.write(`patch ${name}`, () => api.patch(kind, name, patch)),
    } as Platform['objects'];
  }

  declared() {
    return this.#world.api.declared();
  }

  snapshot(): Snapshot {
    const targets = [...this.#world.instances].map(([memberName, { uid: instanceUid }]) => {
      return { memberName, instanceUid, endpoint: memberName, isRunning: true };
    });
    return { ...observe(this.#world), targets };
  }

  observe(): Promise<PlatformObserved> {
    return this.#wire.read('observe', () => observe(this.#world));
  }

  mayAct(): boolean {
    return true;
  }

  writeStatus(_: EtcdCluster, status: EtcdClusterStatus): Promise<boolean> {
    const world = this.#world;
    for (const untruth of untruthsOf(world, status)) world.accuse(untruth);
    return this.#wire.write('status', () => {
      world.cluster = { ...world.cluster, status };
      return true;
    });
  }

  execute(_: EtcdCluster, action: PlatformAction): Promise<void> {
    return this.#wire.write(action.kind, () => execute(this.#world, action));
  }

  record(_: unknown, { reason }: EventNote): Promise<void> {
    return Promise.resolve(void this.#world.events.push(reason));
  }
}

function observe(world: World): PlatformObserved {
  const earlier = [...world.volumes].filter(([, { isEarlier }]) => isEarlier);
  const ours = [...world.volumes].filter(([, { isEarlier }]) => !isEarlier);
  return {
    objects: [...world.objects.values()].map((one) => {
      return { ...one, uid: one.name, content: undefined, isBeingDeleted: false };
    }),
    workloads: [...world.workloads].map(([memberName, { deleting, restore, ...rest }]) => ({
      ...{ memberName, name: memberName, ...rest },
      restoreHash: restore && restoreHash(restore),
      isAltered: false,
      replicas: 1,
      isBeingDeleted: deleting,
    })),
    volumes: ours.map(([name, one]) => observedVolume(world, name, one)),
    instances: [...world.instances].map(([name, one]) => observedInstance(world, name, one)),
    takenNames: earlier.map(([name]) => name),
    keptVolumes: earlier.flatMap(([memberName, { id, retained }]) => {
      const name = `data-${memberName}`;
      return retained ? [] : [{ memberName, name, id, clusterUid: 'earlier', isInUse: false }];
    }),
    replacedVolumes: [...world.aside].map(([name, { memberName, clusterId, volume }]) => {
      return { memberName, name, id: volume.id, clusterId, removal: `rm ${clusterId}` };
    }),
    nodes: new Map(),
    volumeAffinities: new Map(
      ours.flatMap(([, { id, lostNode }]) =>
        lostNode
          ? [
              [
                id,
                [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [lostNode] }] }],
              ],
            ]
          : [],
      ),
    ),
    foreignObjects: [],
    backups: { backups: world.backups, schedules: [] },
    trial: world.trials.observed,
  };
}

function observedVolume(world: World, memberName: string, volume: Volume): ObservedVolume {
  const { id, retained, deleting, origin, replaces, sizeRequest, bytes } = volume;
  return {
    ...{ memberName, name: `data-${memberName}`, id, origin, replaces, sizeRequest },
    state: deleting ? 'deleting' : 'bound',
    isRetained: retained,
    isOwned: undefined,
    bytes: world.isMemory() ? undefined : bytes,
    refusedSize: undefined,
  };
}

function observedInstance(world: World, memberName: string, one: Instance): ObservedInstance {
  const listed = world.members.find(({ id }) => id === one.memberId);
  return {
    memberName,
    uid: one.uid,
    name: `${memberName}-0`,
    templateHash: one.hash,
    revision: one.revision,
    container: containerOf(one),
    isReady: listed?.isLearner === false && world.leader !== 0n && one.stopping === 0,
    message: '',
    restartCount: one.restarts,
    lastOutput: one.lastOutput,
    lastEnd: '',
    ...(one.restored && { restored: { clusterID: world.clusterId.toString(16) } }),
    isFounder: false,
    isGated: one.gated,
    isBeingDeleted: one.stopping > 0,
    endsByMs: undefined,
    nodeName: 'node-a',
    isNodeGone: false,
    ...one.symptoms,
  };
}
