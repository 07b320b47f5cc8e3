/** The world as the runner's platform. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdCluster, EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import {
  describeAction,
  type EventNote,
  type PlatformAction,
} from '../../../src/operator/core/action.ts';
import { readObject } from '../../../src/operator/core/apply-objects.ts';
import { readNode } from '../../../src/operator/core/observed/placement.ts';
import type { ObservedVolume } from '../../../src/operator/core/observed/storage.ts';
import type { ObservedPod, ObservedWorkload } from '../../../src/operator/core/observed.ts';
import { RefusedWrites } from '../../../src/operator/features/admission/io/refused-writes.ts';
import {
  KubernetesActions,
  type ObjectWriter,
} from '../../../src/operator/kubernetes/kubernetes-actions.ts';
import {
  type DeleteOptions,
  hasStatus,
} from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { readWorkload } from '../../../src/operator/kubernetes-client/read-objects.ts';
import type {
  Platform,
  PlatformObserved,
  Revocable,
  Snapshot,
} from '../../../src/operator/platform.ts';
import { restoreHash } from '../../../src/operator/resources/founder-restore.ts';
import { volumeRefusal } from './admission.ts';
import type { World } from './cluster-model.ts';
import { nodeObject } from './nodes.ts';
import { containerOf, type Pod, type Volume, type Workload } from './objects.ts';
import { noteStranded } from './placement.ts';
import { conflict, execute } from './platform-actions.ts';
import { fetchOf } from './restore-fetch.ts';
import { updateRevisionOf } from './stateful-sets.ts';
import { judgeStatus, judgeWait } from './truth.ts';
import { readUnusedVolumes } from './unused-volumes.ts';
import { judgeUpdate, schedules } from './updates.ts';

/** Carries every call of the operator. A call may fail, and the operator may die in it. */
export type Wire = Readonly<
  Record<'read' | 'write', <T>(name: string, work: () => T, target?: string) => Promise<T>>
> & {
  /** A kill ends the process, although the calls that it had begun still return here. */
  readonly isKilled?: () => boolean;
};

const noCache = { known: () => undefined, written: () => {}, deleted: () => {} };

export class WorldPlatform implements Platform {
  readonly #world: World;
  readonly #wire: Wire;
  readonly #refusals: RefusedWrites;
  readonly objects: Platform['objects'];

  /** The pods and nodes of the last pass. */
  #cached:
    | (Pick<PlatformObserved, 'pods' | 'nodes'> & { readonly ms: number; readonly at: number })
    | undefined;

  constructor(world: World, wire: Wire) {
    const { api } = world;
    this.#world = world;
    this.#wire = wire;
    this.#refusals = new RefusedWrites(world.clock);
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
    const targets = [...this.#world.pods].map(([memberName, { uid: podUid }]) => {
      return { memberName, podUid, endpoint: memberName, isRunning: true };
    });
    return { ...observe(this.#world), targets };
  }

  observe(cluster: EtcdCluster): Promise<PlatformObserved> {
    const refusedWrites = this.#refusals.of(cluster);
    return this.#wire.read('observe', () => {
      const { seen, clock } = this.#world;
      const now = { ...observe(this.#world), refusedWrites };
      const before = this.#cached;
      this.#cached = {
        pods: now.pods,
        nodes: now.nodes,
        ms: clock.wallMs(),
        at: seen.at,
      };
      if (!seen.isStale || before === undefined || clock.wallMs() - before.ms > 5_000) return now;
      seen.nodesAt = before.at;
      // Watches lag by a tick. The operator's own writes do not, and a missing pod is looked up.
      const pods = now.pods.map((one) => {
        const old = before.pods.find(({ uid }) => uid === one.uid);
        return old?.isFounder === one.isFounder ? { ...old, isGated: one.isGated } : one;
      });
      return { ...now, pods, nodes: before.nodes };
    });
  }

  mayAct(): boolean {
    return this.#wire.isKilled?.() !== true;
  }

  writeStatus(cluster: EtcdCluster, status: EtcdClusterStatus): Promise<boolean> {
    const world = this.#world;
    const version = world.cluster;
    // A status is about the generation that it names, whatever the manifest has become meanwhile.
    if (cluster.metadata.generation !== version.metadata.generation) world.cluster = cluster;
    // It tells what the caches have, so that of a lagging pass is not held against the world.
    if (!world.seen.isStale) {
      judgeStatus(world, status, cluster.status);
      world.ports.judgeConditions(status);
    }
    judgeUpdate(world, status);
    world.peers.judgeStatus(status);
    world.cluster = version;
    return this.#wire.write('status', () => {
      if (world.cluster !== version) return false;
      world.cluster = { ...world.cluster, status };
      world.replica.judge.judgeStatus(status, cluster);
      if (status.operation) world.records.push(status.operation);
      noteStranded(world);
      judgeWait(world, status);
      return true;
    });
  }

  execute(cluster: EtcdCluster, action: PlatformAction): Promise<unknown> {
    const write =
      action.kind === 'ensure-member' ||
      action.kind === 'delete-member' ||
      action.kind === 'apply-object'
        ? new KubernetesActions(this.#writer(action), noCache).execute(cluster, action)
        : this.#write(action, cachedVersion(this.#world, action), () =>
            execute(this.#world, action),
          );
    write.catch((error: unknown) => {
      if (hasStatus(error, 403))
        this.#world.admission.refusedGeneration = cluster.metadata.generation;
    });
    return this.#refusals.watch(cluster, action, write);
  }

  /** A policy that checks workloads refuses even an annotation on one that does not meet it. */
  async revokeWrites(_: EtcdCluster, found: Revocable): Promise<void> {
    const world = this.#world;
    if (found.workloads.length + found.volumes.length + world.aside.size === 0) return;
    await this.#wire.write('revoke', () => {
      for (const workload of world.workloads.values()) {
        world.admission.admitTemplate(workload.manifest);
        renew(world, workload);
      }
      for (const volume of world.volumes.values()) renew(world, volume);
      for (const { volume } of world.aside.values()) renew(world, volume);
    });
  }

  /** Checks the version when the write lands, as the API server does. */
  #write<T>(action: PlatformAction, version: string | undefined, work: () => T): Promise<T> {
    const world = this.#world;
    const land = (): T => {
      const target = targetOf(world, action);
      if (target && version !== undefined && version !== (target.version ?? '')) conflict();
      const result = work();
      renew(world, targetOf(world, action) ?? target);
      return result;
    };
    return this.#wire.write(action.kind, land, describeAction(action));
  }

  /** The API server for one object, which the real code writes with its own preconditions. */
  #writer(action: PlatformAction): ObjectWriter {
    const world = this.#world;
    let stored: KubernetesObject = {};
    return {
      get: () => Promise.resolve(undefined),
      delete: (_: unknown, __: unknown, { resourceVersion }: DeleteOptions) =>
        this.#write(action, resourceVersion, () => execute(world, action)),
      apply: (_: unknown, object: KubernetesObject) =>
        this.#write(action, object.metadata?.resourceVersion, () => {
          if (object.metadata?.uid !== undefined && !targetOf(world, action)) conflict();
          stored = world.admission.admit(object);
          execute(world, action, stored);
          return stored;
        }),
      mergePatch: (_: unknown, __: unknown, { metadata }: KubernetesObject) =>
        this.#wire.write('accept a rewrite', () => {
          Object.assign(stored.metadata?.annotations ?? {}, metadata?.annotations);
          const workload =
            action.kind === 'ensure-member' && world.workloads.get(action.member.name);
          if (workload) workload.isAltered = readWorkload(stored).isAltered;
          return stored;
        }),
    } as unknown as ObjectWriter;
  }

  record(_: unknown, { reason }: EventNote): Promise<void> {
    return Promise.resolve(void this.#world.events.push(reason));
  }
}

function targetOf(world: World, action: PlatformAction): Workload | Volume | undefined {
  if (action.kind === 'ensure-member') return world.workloads.get(action.member.name);
  if ('workloadName' in action) return world.workloads.get(action.memberName);
  if (action.kind === 'take-volume-back') return world.aside.get(action.volumeName)?.volume;
  return 'volumeName' in action ? world.volumes.get(action.memberName) : undefined;
}

/** The precondition that KubernetesActions takes from its cache. */
function cachedVersion(world: World, action: PlatformAction): string | undefined {
  if (action.kind !== 'settle-member' && !('volumeName' in action)) return undefined;
  return targetOf(world, action)?.version ?? '';
}

function renew(world: World, object: Workload | Volume | undefined): void {
  if (object !== undefined) object.version = String((world.resourceVersion += 1));
}

function observe(world: World): PlatformObserved {
  const earlier = [...world.volumes].filter(([, { isEarlier }]) => isEarlier);
  const ours = [...world.volumes].filter(([, { isEarlier }]) => !isEarlier);
  const seen: PlatformObserved = {
    objects: [...world.objects.values()].map(readObject),
    workloads: [...world.workloads].map(([name, one]) => observedWorkload(world, name, one)),
    volumes: ours.map(([name, one]) => observedVolume(world, name, one)),
    pods: [...world.pods].map(([name, one]) => observedPod(world, name, one)),
    takenNames: earlier.map(([name]) => name),
    keptVolumes: earlier.flatMap(([memberName, { id, retained, hasPeerTls, protections }]) => {
      const name = `data-${memberName}`;
      return retained
        ? []
        : [
            {
              memberName,
              name,
              id,
              clusterUid: 'earlier',
              isInUse: false,
              hasPeerTls,
              protections,
            },
          ];
    }),
    replacedVolumes: [...world.aside].map(([name, { memberName, clusterId, volume }]) => {
      return { memberName, name, id: volume.id, clusterId, removal: `rm ${clusterId}` };
    }),
    nodes: new Map([...world.nodes.all].map(([name, one]) => [name, readNode(nodeObject(one))])),
    volumeAffinities: new Map(
      ours.flatMap(([, { id, selectedNode, affinity, retained, keptUntilMs }]) => {
        const rule = affinity && { key: affinity.key, operator: 'In', values: [affinity.value] };
        const isRead = selectedNode && (!retained || keptUntilMs !== undefined);
        return isRead ? [[id, rule ? [{ matchExpressions: [rule] }] : []]] : [];
      }),
    ),
    foreignObjects: [],
    foreignPolicies: world.policies.observed,
    isCopyHeldBack: world.strains.has('busy', 'fleet'),
    backups: {
      backups: world.backups,
      schedules: world.cluster.spec.updateStrategy ? schedules : [],
    },
    trial: world.trials.observed,
    follower: world.replica.follower.observed,
  };
  return { ...seen, ...readUnusedVolumes(world, seen) };
}

/** Spelled out, because spreading objects of many shapes took much of a seed's time. */
function observedWorkload(world: World, name: string, one: Workload): ObservedWorkload {
  const { uid, address, template, ordinal, bootstrap, templateHash, image, isAltered } = one;
  const { refusal, volumeId, volumeBytes, tls, recovery, restore } = one;
  return {
    memberName: name,
    name,
    uid,
    version: one.version,
    createdMs: 0,
    address,
    template,
    ordinal,
    bootstrap,
    templateHash,
    image,
    isAltered,
    refusal,
    revision: updateRevisionOf(world, name, one),
    volumeId,
    volumeBytes,
    tls,
    recovery,
    restoreHash: restore && restoreHash(restore),
    replicas: 1,
    isBeingDeleted: false,
  };
}

function observedVolume(world: World, memberName: string, volume: Volume): ObservedVolume {
  const { id, retained, deleting, origin, replaces, sizeRequest, bytes } = volume;
  const { selectedNode, className, keptUntilMs, damage } = volume;
  const isPending = !world.isMemory() && selectedNode === undefined;
  const isEnding = world.isMemory() && (world.pods.get(memberName)?.stopping ?? 0) > 0;
  return {
    memberName,
    name: `data-${memberName}`,
    id,
    origin,
    replaces,
    sizeRequest,
    state: deleting || isEnding ? 'deleting' : isPending ? 'pending' : 'bound',
    className,
    selectedNode,
    awaits: isPending ? { className } : undefined,
    refusal: isPending ? volumeRefusal(volume) : undefined,
    isRetained: retained,
    isOwned: volume.isOwned,
    hasPeerTls: volume.hasPeerTls === true,
    protections: world.isMemory() ? undefined : (volume.protections ?? ''),
    bytes: world.isMemory() ? undefined : bytes,
    refusedSize: undefined,
    ...(keptUntilMs !== undefined && { keptUntilMs }),
    ...(damage && { damage }),
  };
}

function observedPod(world: World, memberName: string, one: Pod): ObservedPod {
  return {
    memberName,
    uid: one.uid,
    name: `${memberName}-0`,
    createdMs: one.createdMs ?? 0,
    templateHash: one.hash,
    revision: one.revision,
    tls: one.tls,
    container: containerOf(one),
    isReady: world.isReady(one),
    message: '',
    restartCount: one.restarts,
    lastOutput: one.lastOutput,
    lastEnd: '',
    ...fetchOf(world, one),
    isFounder: one.clusterState === 'new',
    refreshedMs: one.refreshedMs ?? 0,
    isGated: one.gated,
    isBeingDeleted: one.stopping > 0,
    endsByMs: one.endsByMs,
    nodeName: one.nodeName,
    tolerations: one.manifest.spec?.tolerations,
    nodeSelector: one.manifest.spec?.nodeSelector,
    isNodeGone: one.nodeName !== '' && !world.nodes.all.has(one.nodeName),
    ...one.symptoms,
  };
}
