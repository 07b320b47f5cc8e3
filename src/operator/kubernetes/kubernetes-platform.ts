import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import {
  type EtcdCluster,
  type EtcdClusterStatus,
  reconcileAnnotation,
} from '../api/etcd-cluster.ts';
import type { Action, EventNote, EventSubject, PlatformAction } from '../core/action.ts';
import type { DeclaredAccess } from '../core/observed/users.ts';
import { haltReasonOf } from '../core/state.ts';
import type { Blocker } from '../core/status.ts';
import type { ReconcileSettings } from '../core/step.ts';
import { dependsOnPolicies } from '../core/template/default-requests.ts';
import { withClaimRefusal } from '../features/admission/io/admit-restore.ts';
import { readGovernedResources } from '../features/admission/io/read-policies.ts';
import { withRefusals } from '../features/admission/io/read-refusals.ts';
import { RefusedWrites } from '../features/admission/io/refused-writes.ts';
import type { BackupController } from '../features/backup/io/backup-controller.ts';
import type { MonitoringWriter } from '../features/monitoring/io/monitoring-writer.ts';
import { foreignPoliciesOf } from '../features/network/foreign-policies.ts';
import { readForeignPolicies } from '../features/network/io/read-foreign-policies.ts';
import { adoptRestored } from '../features/ownership/io/adopt-restored.ts';
import { claimStrayVolumes } from '../features/ownership/io/claim-stray-volumes.ts';
import { VolumeAffinities } from '../features/placement/io/volume-affinities.ts';
import { DeletedClaims } from '../features/recovery/io/deleted-claims.ts';
import { changeFollower, readFollower } from '../features/replica/io/follower-objects.ts';
import { readVolumes } from '../features/restore/io/read-volumes.ts';
import type { CopyClient } from '../kubernetes-client/copy-client.ts';
import type { NamespacedClient } from '../kubernetes-client/namespaced-client.ts';
import { PruneGuard } from '../kubernetes-client/prune-guard.ts';
import { resources } from '../kubernetes-client/resources.ts';
import type { MemberTarget } from '../member-client/member-connections.ts';
import type { Platform, PlatformObserved, Revocable, Snapshot } from '../platform.ts';
import { blockedByLeftovers } from './blockers.ts';
import type { ClusterCaches } from './cluster-caches.ts';
import type { CopyLimit } from './copy-limit.ts';
import { KubernetesActions } from './kubernetes-actions.ts';
import { findMissing } from './live-objects.ts';
import { memberTargets, observeObjects } from './observe-kubernetes.ts';
import { OtherWriters, secondOperator } from './other-writers.ts';
import { isWorthWriting, type StoredStatus, writeStatus } from './status-writer.ts';

/**
 * Each cluster has its own KubernetesPlatform, through which its reconcile passes read and write
 * Kubernetes objects. The clusters of one namespace share these parts.
 */
export type KubernetesParts = {
  readonly client: NamespacedClient;
  readonly copyClient?: CopyClient;
  readonly caches: ClusterCaches;
  readonly backups: Pick<BackupController, 'observe' | 'execute'>;
  readonly copies?: CopyLimit;
  readonly events: Pick<Platform, 'record'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly settings: Pick<ReconcileSettings, 'defaultImage' | 'runsInPod'>;
  /** False as soon as the lease may have been lost. */
  readonly mayAct: () => boolean;
};

/** One cluster's StatefulSets, claims and pods, read from the caches. */
export class KubernetesPlatform implements Platform {
  readonly #key: string;
  readonly #parts: KubernetesParts;
  readonly #actions: KubernetesActions;
  readonly #affinities: VolumeAffinities;
  readonly #deletedClaims: DeletedClaims;
  readonly #refusals: RefusedWrites;
  readonly #monitoring: MonitoringWriter | undefined;
  readonly #otherWriters = new OtherWriters();
  readonly #pruneGuard = new PruneGuard(resources.volumeClaim);
  #statusWrittenMs = -Infinity;
  readonly objects: Platform['objects'];
  readonly copyClient: Platform['copyClient'];

  constructor(key: string, parts: KubernetesParts, monitoring?: MonitoringWriter) {
    this.#key = key;
    this.#parts = parts;
    this.#monitoring = monitoring;
    this.#actions = new KubernetesActions(parts.client, parts.caches);
    this.#affinities = new VolumeAffinities(parts.client, parts.clock);
    this.#deletedClaims = new DeletedClaims(parts.client, parts.clock);
    this.#refusals = new RefusedWrites(parts.clock);
    this.objects = cachingWrites(parts);
    this.copyClient = parts.copyClient;
  }

  declared(): DeclaredAccess {
    return this.#parts.caches.declaredFor(this.#key);
  }

  snapshot(cluster: EtcdCluster, before: readonly MemberTarget[]): Snapshot {
    const found = this.#parts.caches.objectsOf(cluster);
    const { foreignObjects } = this.#actions;
    return {
      ...observeObjects(cluster, found),
      foreignObjects,
      targets: memberTargets(cluster, found, before),
    };
  }

  /** An object that the caches lack is looked up at the API server before it counts as missing. */
  async observe(cluster: EtcdCluster): Promise<PlatformObserved | Blocker> {
    const { client, caches, backups, settings, clock } = this.#parts;
    const volumeAffinities = await this.#affinities.read(caches.objectsOf(cluster).volumeClaims);
    const reader = { client, cluster, image: settings.defaultImage, nowMs: clock.wallMs() };
    const isActive = haltReasonOf(cluster) === undefined && this.mayAct(cluster);
    if (isActive) {
      const mayAct = (): boolean => this.mayAct(cluster);
      const onRelabelled = (message: string) =>
        this.record(cluster, { type: 'Warning', reason: 'LabelsRestored', message });
      const parts = { client: this.objects, clock, events: this };
      await this.#pruneGuard.protect(parts, cluster, caches.objectsOf(cluster).volumeClaims);
      const adopted = await adoptRestored(
        this.objects,
        cluster,
        caches.objectsOf(cluster),
        this.declared().users,
      );
      if (adopted !== undefined) return adopted;
      await findMissing(cluster, caches.objectsOf(cluster), {
        client,
        cache: caches,
        mayAct,
        onRelabelled,
      });
      const found = caches.objectsOf(cluster);
      const blocker =
        blockedByLeftovers(cluster, found) ??
        (await claimStrayVolumes(reader, [...found.statefulSets, ...found.volumeClaims]));
      if (blocker !== undefined) return blocker;
    }
    // Read the caches now, right after `findMissing`. An object that left the caches later would
    // count as missing without having been looked up at the API server.
    const snapshot = this.snapshot(cluster, []);
    const policies = caches.foreignPoliciesIn(cluster.metadata.namespace);
    const isPlacementUnread = caches.awaitsNodes || this.#affinities.hasUnread;
    const deletedClaims = await this.#deletedClaims.read(cluster, caches.objectsOf(cluster));
    const explained = await withRefusals(client, cluster.metadata.namespace, snapshot);
    const refusedWrites = this.#refusals.of(cluster);
    // A new cluster chooses its defaults only once, so a failed read fails its pass, which is then
    // retried. A running cluster must not be held up by such a read.
    const unlessNew = (error: unknown): undefined => {
      if (snapshot.workloads.length === 0) throw error;
    };
    const governedResources = dependsOnPolicies({ cluster, observed: explained })
      ? await readGovernedResources(client, cluster.metadata.namespace).catch(unlessNew)
      : undefined;
    const ofBackups = await backups.observe(cluster);
    return {
      ...snapshot,
      ...explained,
      volumeAffinities,
      isPlacementUnread,
      deletedClaims,
      refusedWrites,
      governedResources,
      foreignPolicies: policies
        ? foreignPoliciesOf(cluster, policies)
        : await this.#listPolicies(cluster).catch(unlessNew),
      isCopyHeldBack: this.#parts.copies?.holdsBack(this.#key),
      monitoring: this.#monitoring?.observed,
      ...ofBackups,
      ...(isActive &&
        (await readVolumes(reader, { ...snapshot, restorable: ofBackups.restorable }))),
      follower: await readFollower(client, cluster, clock.wallMs()),
      trial: await withClaimRefusal(client, cluster, snapshot, ofBackups.trial),
    };
  }

  /**
   * A new cluster cannot wait for the cache, because its NetworkPolicy must exist before its pods.
   */
  async #listPolicies(cluster: EtcdCluster) {
    if (cluster.status?.clusterID || !this.#parts.settings.runsInPod) return undefined;
    return await readForeignPolicies(this.#parts.client, cluster);
  }

  mayAct(cluster: EtcdCluster): boolean {
    const evicted = this.#parts.caches.evictedIn(cluster.metadata.namespace);
    if (evicted.includes(resources.etcdCluster)) return false;
    const annotations = this.#parts.caches.cluster(this.#key)?.metadata?.annotations;
    const isNewlyPaused =
      annotations?.[reconcileAnnotation] === 'disabled' && !haltReasonOf(cluster);
    return !isNewlyPaused && this.#parts.mayAct();
  }

  async writeStatus(cluster: EtcdCluster, status: EtcdClusterStatus): Promise<boolean> {
    const { client, caches, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    this.#parts.copies?.observeStatus(this.#key, status);
    await this.#warnOfOtherWriters(cluster, nowMs);
    if (!isWorthWriting(cluster.status, status, nowMs - this.#statusWrittenMs)) return true;
    const known = caches.cluster(this.#key);
    if (known?.metadata?.uid !== cluster.metadata.uid) return false;
    const stored = await this.#otherWriters.watch(writeStatus(client, cluster, known, status));
    this.#statusWrittenMs = nowMs;
    if (stored !== undefined) caches.written(resources.etcdCluster, stored);
    return stored !== undefined;
  }

  /**
   * Warns if another operator installation writes this cluster's status. The warning is an event
   * and not part of the status, which the two operators would keep overwriting.
   */
  async #warnOfOtherWriters(cluster: EtcdCluster, nowMs: number): Promise<void> {
    const { caches, log } = this.#parts;
    const known: StoredStatus | undefined = caches.cluster(this.#key);
    if (!this.#otherWriters.isFoundIn(known?.status, nowMs)) return;
    const message = secondOperator;
    log.warn(message, { cluster: this.#key });
    await this.record(cluster, { type: 'Warning', reason: 'SecondOperator', message });
  }

  execute(cluster: EtcdCluster, action: PlatformAction): Promise<unknown> {
    const { client, backups } = this.#parts;
    const watched = (write: Promise<unknown>) => this.#refusals.watch(cluster, action, write);
    if (action.kind === 'try-restore' || action.kind === 'end-trial')
      return backups.execute(cluster, action);
    if (action.kind === 'save-backup') return watched(backups.execute(cluster, action));
    if (action.kind === 'run-follower' || action.kind === 'stop-follower')
      return watched(changeFollower(client, cluster, action));
    return watched(this.#actions.execute(cluster, action));
  }

  revokeWrites(cluster: EtcdCluster, found: Revocable, time: string): Promise<void> {
    return this.#actions.revokeWrites(cluster, found, time);
  }

  intercept(_: EtcdCluster, { kind }: Action): Promise<boolean> | undefined {
    const isHeldBack = kind === 'add-learner' && this.#parts.copies?.take(this.#key) === false;
    return isHeldBack ? Promise.resolve(false) : undefined;
  }

  record(subject: EventSubject, note: EventNote): Promise<void> {
    return this.#parts.events.record(subject, note);
  }
}

/** A client whose patches reach the caches, so that the next pass sees them. */
export function cachingWrites({ client, caches }: KubernetesParts): Platform['objects'] {
  return {
    ...client,
    mergePatch: async <T extends KubernetesObject>(
      ...given: Parameters<typeof client.mergePatch>
    ) => {
      const written = await client.mergePatch<T>(...given);
      caches.written(given[0], written);
      return written;
    },
  };
}
