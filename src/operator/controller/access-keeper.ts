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
  /** Takes in what was written, so that the next pass sees it. */
  readonly written: (resource: Resource, object: KubernetesObject) => void;
  readonly random?: Random;
};

type Declared = EtcdRole | EtcdUser;

/** What this needs of a cluster that is looked after. */
export type KeptCluster = Pick<TendedCluster, 'cluster' | 'access'> & {
  readonly connections: Pick<TendedCluster['connections'], 'views' | 'clientOf'>;
};

const OWNERS_RETRY_MS = 60_000;

/** Keeps the users of clusters, and tells on their objects how that goes. */
export class AccessKeeper {
  readonly #options: AccessKeeperOptions;
  /** When owners that were refused are tried again. */
  readonly #ownersDueMs = new WeakMap<AccessObserver, number>();

  constructor(options: AccessKeeperOptions) {
    this.#options = options;
  }

  /** Reads what is needed to call as somebody; of a cluster without users, nothing. */
  async identify(tended: KeptCluster, declared: DeclaredAccess): Promise<void> {
    const isGuarded = tended.connections.views.some(({ kind }) => kind === 'guarded');
    if (!isConcerned(tended.cluster, declared) && !isGuarded) return;
    await tended.access.readSecrets(tended.cluster, declared);
    await this.#keepOwners(tended);
  }

  /**
   * Users are in the volumes: where those go with their cluster the passwords may go, too. Kept
   * volumes ask for them when a cluster of the same name goes on with their data. This can wait:
   * where it is refused, the rest of the pass goes on.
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

  /** undefined: nobody has declared anything. */
  async observe(
    tended: KeptCluster,
    declared: DeclaredAccess,
  ): Promise<ObservedAccess | undefined> {
    const { cluster, access } = tended;
    if (!isConcerned(cluster, declared)) return undefined;
    try {
      await access.ask(cluster, declared, ableMember(tended));
    } catch {
      // No quorum, or a refusal: the members' own views say which.
      access.etcd.lose();
    }
    return access.observed(cluster, declared);
  }

  /** False when it is refused: that is remembered and shown, and holds nothing else up. */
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
    // All at once, and harmless until the last: an operator that dies in between begins again.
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
    // Gets a token at once: without a leader nobody logs in, and its survivors ask for one.
    if (change.do === 'enable') await readAuthStatus(member).catch(() => undefined);
    if (!('user' in change) || secret === undefined) return;
    if (change.user === operatorUser) {
      // From here on it is who calls, and must be able to do the rest.
      const grant = { do: 'grant-role', user: operatorUser, role: rootRole } as const;
      await changeAccess(grant, member, undefined);
      access.etcd.changed(grant, undefined);
    }
    access.tokens.forget(change.user);
  }

  /** Finalizers and statuses of everything declared for the cluster. */
  async tell(tended: KeptCluster, access: ObservedAccess): Promise<void> {
    const { cluster } = tended;
    const plan = planAccess(cluster, access);
    const now = isoSeconds(this.#options.clock.wallMs());
    for (const declared of [...access.roles, ...access.users]) {
      await this.#tellOne(declared, access, plan, now);
    }
  }

  /** Their cluster is not there, or is going: nothing holds them back any more. */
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
    const message = `etcd had it otherwise: ${drift.message}`;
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
    // A merge patch keeps what it does not name.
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

/** The leader if possible; learners and members without a quorum change nothing. */
function ableMember({ connections }: KeptCluster): MemberClient | undefined {
  const able = connections.views.flatMap((view) =>
    view.kind === 'reported' && view.report.memberList?.isConfirmed === true ? [view] : [],
  );
  const best = able.find(({ report }) => report.leader === report.memberId) ?? able[0];
  return best === undefined ? undefined : connections.clientOf(best.memberName);
}

/** Etcd's word on the change itself, not on who asks for it or on a member that is in trouble. */
function isRefusal(words: string): boolean {
  if (mentions(words, 'UserEmpty', 'AuthOldRevision')) return false;
  return /(FAILED_PRECONDITION|INVALID_ARGUMENT): (etcdserver|auth)/.test(words);
}
