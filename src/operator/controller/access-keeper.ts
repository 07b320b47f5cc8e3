import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/error-text.ts';
import { type Random, systemRandom } from '../../base/random.ts';
import { mentions } from '../../etcd/errors.ts';
import { operatorUser, rootRole } from '../api/auth-spec.ts';
import { accessFinalizer, type DeclaredStatus } from '../api/declared-access.ts';
import { type EtcdCluster, reconcileAnnotation } from '../api/etcd-cluster.ts';
import type { EtcdRole } from '../api/etcd-role.ts';
import type { EtcdUser } from '../api/etcd-user.ts';
import { changeAccess, type EtcdAccessChange } from '../execute/access-actions.ts';
import type { EventRecorder } from '../execute/event-recorder.ts';
import { passwordSecret } from '../execute/password-secret.ts';
import { hasStatus } from '../kubernetes-client/kubernetes-client.ts';
import { type ObjectName, type Resource, resources } from '../kubernetes-client/resources.ts';
import type { MemberClient } from '../member-client/member-client.ts';
import type { AccessChange, ObservedAccess } from '../model/observed-access.ts';
import type { AccessObserver, DeclaredAccess } from '../observe/access-observer.ts';
import { readAuthStatus } from '../observe/read-access.ts';
import { contentHash } from '../resources/content-hash.ts';
import { ownerReference } from '../resources/owner.ts';
import { isoSeconds } from '../status/status.ts';
import { clusterlessStatus, declaredStatus, isReleased } from '../users/declared-status.ts';
import { type AccessPlan, planAccess } from '../users/plan-access.ts';
import type { TendedCluster } from './tended-cluster.ts';

export interface AccessWriter {
  create(resource: Resource, object: KubernetesObject): Promise<KubernetesObject>;
  mergePatch(
    resource: Resource,
    name: ObjectName,
    patch: object,
    subresource?: string,
  ): Promise<KubernetesObject>;
}

export type AccessKeeperOptions = {
  readonly client: AccessWriter;
  readonly clock: Clock;
  readonly events: Pick<EventRecorder, 'record'>;
  readonly assertMayAct: () => void;
  /** Records a write in the caches, so that the next pass sees it. */
  readonly written: (resource: Resource, object: KubernetesObject) => void;
  readonly random?: Random;
};

type Declared = EtcdRole | EtcdUser;

/** The part of a managed cluster that the keeper uses. */
export type KeptCluster = Pick<TendedCluster, 'cluster' | 'access'> & {
  readonly connections: Pick<TendedCluster['connections'], 'views' | 'clientOf'>;
};

const OWNERS_RETRY_MS = 60_000;

/** Manages the users and roles of clusters, and writes the status of their objects. */
export class AccessKeeper {
  readonly #options: AccessKeeperOptions;
  /** When to retry a refused change of owner references. */
  readonly #ownersDueMs = new WeakMap<AccessObserver, number>();

  constructor(options: AccessKeeperOptions) {
    this.#options = options;
  }

  /** Reads the operator's credentials. Reads nothing for a cluster without users. */
  async identify(tended: KeptCluster, declared: DeclaredAccess): Promise<void> {
    const isGuarded = tended.connections.views.some(({ kind }) => kind === 'guarded');
    if (!isConcerned(tended.cluster, declared) && !isGuarded) return;
    await tended.access.readSecrets(tended.cluster, declared);
    await this.#keepOwners(tended);
  }

  /**
   * Makes password Secrets follow the volumes' retention policy. Users are stored in the volumes,
   * so a new cluster that adopts them needs the old passwords. A refusal does not stop the pass.
   */
  async #keepOwners({ cluster, access }: KeptCluster): Promise<void> {
    const { client, clock, events, assertMayAct } = this.#options;
    const { metadata, spec } = cluster;
    const { medium, retentionPolicy } = spec.storageSpec;
    const isOwned = medium === 'Memory' || retentionPolicy.whenDeleted === 'Delete';
    const isPaused = metadata.annotations[reconcileAnnotation] === 'disabled';
    if (isPaused || (isOwned && metadata.isBeingDeleted)) return;
    if (clock.monotonicMs() < (this.#ownersDueMs.get(access) ?? 0)) return;
    for (const { name, uid, owners } of access.madeSecrets) {
      if (owners.includes(metadata.uid) === isOwned) continue;
      assertMayAct();
      const ownerReferences = isOwned ? [ownerReference(cluster)] : null;
      const patch = { metadata: { uid, ownerReferences } };
      try {
        await client.mergePatch(resources.secret, { namespace: metadata.namespace, name }, patch);
      } catch (error) {
        this.#ownersDueMs.set(access, clock.monotonicMs() + OWNERS_RETRY_MS);
        const message = `the owners of Secret ${name} could not be changed: ${messageOf(error)}`;
        return await events.record(cluster, { type: 'Warning', reason: 'ActionFailed', message });
      }
      access.stale();
    }
  }

  /** Returns undefined if nothing is declared. */
  async observe(
    tended: KeptCluster,
    declared: DeclaredAccess,
  ): Promise<ObservedAccess | undefined> {
    const { cluster, access } = tended;
    if (!isConcerned(cluster, declared)) return undefined;
    try {
      await access.ask(cluster, declared, ableMember(tended));
    } catch {
      // There is no quorum, or the call was refused; the members' views show which.
      access.etcd.lose();
    }
    return access.observed(cluster, declared);
  }

  /** Returns false on a refusal, which is recorded for the status and blocks no other step. */
  async execute(tended: KeptCluster, change: AccessChange): Promise<boolean> {
    const { access, cluster } = tended;
    const { client, clock, random = systemRandom } = this.#options;
    if (change.do === 'make-secret') {
      try {
        await client.create(resources.secret, passwordSecret(cluster, change, random));
      } catch (error) {
        if (!hasStatus(error, 409)) {
          access.etcd.refuse(change, messageOf(error), clock.monotonicMs());
          return false;
        }
      }
      access.stale();
      return true;
    }
    const member = ableMember(tended);
    if (member === undefined) throw new Error('no member to ask for a change of users');
    // These changes are harmless until the last one, so a restarted operator can repeat them.
    const first = change.do === 'enable' ? access.unprovenPasswords() : [];
    try {
      for (const one of [...first, change]) await this.#change(tended, one, member);
    } catch (error) {
      const words = messageOf(error);
      if (!isRefusal(words)) throw error;
      access.etcd.refuse(change, words, clock.monotonicMs());
      return false;
    }
    return true;
  }

  async #change(
    { access }: KeptCluster,
    change: EtcdAccessChange,
    member: MemberClient,
  ): Promise<void> {
    const secret = 'secret' in change ? change.secret : undefined;
    const password = secret && access.passwordOf(secret);
    await changeAccess(change, member, password);
    access.etcd.changed(change, password);
    access.stale();
    // Get a token now: a failover needs one, and logging in is impossible without a leader.
    if (change.do === 'enable') await readAuthStatus(member).catch(() => undefined);
    if (!('user' in change) || secret === undefined) return;
    if (change.user === operatorUser) {
      // All further calls use this user, so it needs its role immediately.
      const grant = { do: 'grant-role', user: operatorUser, role: rootRole } as const;
      await changeAccess(grant, member, undefined);
      access.etcd.changed(grant, undefined);
    }
    access.tokens.forget(change.user);
  }

  /** Writes the finalizers and statuses of everything declared for the cluster. */
  async tell(tended: KeptCluster, access: ObservedAccess): Promise<void> {
    const { cluster } = tended;
    const plan = planAccess(cluster, access);
    const now = isoSeconds(this.#options.clock.wallMs());
    for (const declared of [...access.roles, ...access.users]) {
      await this.#tellOne(declared, access, plan, now);
    }
  }

  /** Releases the users and roles of a cluster that is missing or being deleted. */
  async release({ roles, users }: DeclaredAccess): Promise<void> {
    const now = isoSeconds(this.#options.clock.wallMs());
    for (const declared of [...roles, ...users]) {
      if (declared.metadata.isBeingDeleted) await this.#setFinalizer(declared, false);
      else await this.#writeStatus(declared, clusterlessStatus(declared, now));
    }
  }

  async #tellOne(
    declared: Declared,
    access: ObservedAccess,
    plan: AccessPlan,
    now: string,
  ): Promise<void> {
    if (isReleased(declared, access, plan)) return await this.#setFinalizer(declared, false);
    if (!declared.metadata.isBeingDeleted) await this.#setFinalizer(declared, true);
    const status = declaredStatus(declared, access, plan, now);
    const drift = status.lastDrift;
    const isNews = drift !== undefined && drift.time !== declared.status?.lastDrift?.time;
    if (!(await this.#writeStatus(declared, status)) || !isNews) return;
    const message = `etcd differed from the declaration: ${drift.message}`;
    await this.#options.events.record(declared, { type: 'Warning', reason: 'Drift', message });
  }

  async #setFinalizer(declared: Declared, isWanted: boolean): Promise<void> {
    const { finalizers, resourceVersion, uid } = declared.metadata;
    if (finalizers.includes(accessFinalizer) === isWanted) return;
    const others = finalizers.filter((one) => one !== accessFinalizer);
    const metadata = {
      uid,
      resourceVersion,
      finalizers: isWanted ? [...others, accessFinalizer] : others,
    };
    await this.#patch(declared, { metadata });
  }

  async #writeStatus(declared: Declared, status: DeclaredStatus): Promise<boolean> {
    if (contentHash(declared.status) === contentHash(status)) return false;
    const { uid } = declared.metadata;
    // A merge patch keeps omitted fields, so they are cleared explicitly.
    const whole = { lastDrift: null, login: null, ...status };
    return await this.#patch(declared, { metadata: { uid }, status: whole }, 'status');
  }

  /** False when the object has gone or changed meanwhile; the next pass sees it. */
  async #patch({ kind, metadata }: Declared, patch: object, subresource = ''): Promise<boolean> {
    const { client, assertMayAct, written } = this.#options;
    const resource = kind === 'EtcdRole' ? resources.etcdRole : resources.etcdUser;
    assertMayAct();
    try {
      written(resource, await client.mergePatch(resource, metadata, patch, subresource));
      return true;
    } catch (error) {
      if (hasStatus(error, 404) || hasStatus(error, 409) || hasStatus(error, 422)) return false;
      throw error;
    }
  }
}

function isConcerned({ spec }: EtcdCluster, { roles, users }: DeclaredAccess): boolean {
  return spec.auth !== undefined || roles.length + users.length > 0;
}

/** Prefers the leader. Learners and members without a quorum cannot make changes. */
function ableMember({ connections }: KeptCluster): MemberClient | undefined {
  const able = connections.views.flatMap((view) =>
    view.kind === 'reported' && view.report.memberList?.isConfirmed === true ? [view] : [],
  );
  const best = able.find(({ report }) => report.leader === report.memberId) ?? able[0];
  return best === undefined ? undefined : connections.clientOf(best.memberName);
}

/** Whether etcd rejected the change itself, as opposed to a login or member failure. */
function isRefusal(words: string): boolean {
  if (mentions(words, 'UserEmpty', 'AuthOldRevision')) return false;
  return /(FAILED_PRECONDITION|INVALID_ARGUMENT): (etcdserver|auth)/.test(words);
}
