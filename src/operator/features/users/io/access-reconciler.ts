import { type Random, systemRandom } from '../../../../base/random.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import { mentions } from '../../../../proto/errors.ts';
import { operatorUser, rootRole } from '../../../api/cluster/users.ts';
import { type Cause, isoSeconds } from '../../../api/conditions.ts';
import { type EtcdCluster, reconcileAnnotation } from '../../../api/etcd-cluster.ts';
import { accessFinalizer, type DeclaredStatus } from '../../../api/users/declared-access.ts';
import { mayExist } from '../../../api/users/secret-copies.ts';
import type { AccessChange, DeclaredAccess, ObservedAccess } from '../../../core/observed/users.ts';
import type { MemberView } from '../../../core/observed.ts';
import type { Advice } from '../../../core/step.ts';
import { hasStatus, ignoring } from '../../../kubernetes-client/kubernetes-client.ts';
import { PruneGuard } from '../../../kubernetes-client/prune-guard.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import type { ClientOf, MemberCalls } from '../../../member-client/member-client.ts';
import { isAuthRefusal } from '../../../member-client/user-tokens.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { ownerReference } from '../../../resources/labels.ts';
import { type ClientPorts, connectionsOf } from '../connection.ts';
import { canRemoveFinalizer, declaredStatus, statusWithoutCluster } from '../declared-status.ts';
import type { Declared } from '../parse-declared.ts';
import { passwordSecret } from '../password-secret.ts';
import { type AccessPlan, planAccess } from '../plan-access.ts';
import { checkedClusterId } from '../restored-password.ts';
import { revocationBefore } from '../revocations.ts';
import { loginProblemOf, userCertificatesOf } from '../user-certificates.ts';
import { changeAccess, type EtcdAccessChange } from './access-actions.ts';
import type { AccessObserver } from './access-observer.ts';
import { ConnectionSecrets, type SecretWriterOptions } from './connection-secrets.ts';
import { readAuthStatus } from './read-access.ts';
import { SecretCopies, type SecretCopiesOptions } from './secret-copies.ts';

export type AccessReconcilerOptions = SecretWriterOptions &
  SecretCopiesOptions & {
    readonly advice?: Advice;
    readonly random?: Random;
  };

export type ManagedCluster = {
  readonly cluster: EtcdCluster;
  readonly access: AccessObserver;
  readonly connections: { readonly views: readonly MemberView[]; readonly clientOf: ClientOf };
};

const OWNERS_RETRY_MS = 60_000;

/** Manages the users and roles of clusters, and writes the status of their objects. */
export class AccessReconciler {
  readonly #options: AccessReconcilerOptions;
  readonly #connections: ConnectionSecrets;
  readonly #copies: SecretCopies;
  /** When to retry a refused change of owner references. */
  readonly #ownersDueMs = new WeakMap<AccessObserver, number>();
  readonly #pruneGuard = new PruneGuard(resources.secret);

  constructor(options: AccessReconcilerOptions) {
    this.#options = options;
    this.#connections = new ConnectionSecrets(options);
    this.#copies = new SecretCopies(options);
  }

  /** Reads the operator's credentials. Reads nothing for a cluster without users. */
  async identify(managed: ManagedCluster, declared: DeclaredAccess): Promise<void> {
    const isLoginRefused = managed.connections.views.some(({ kind }) => kind === 'public');
    if (!isManaged(managed.cluster, declared) && !usesAuth(managed) && !isLoginRefused) return;
    await managed.access.readSecrets(managed.cluster, declared);
    await this.#keepOwners(managed);
  }

  /**
   * Makes password Secrets follow the volumes' retention policy. Users are stored in the volumes,
   * so a new cluster that adopts them needs the old passwords. A refusal does not stop the
   * reconcile pass.
   */
  async #keepOwners({ cluster, access }: ManagedCluster): Promise<void> {
    const { client, clock, events, assertMayAct } = this.#options;
    const { metadata, spec } = cluster;
    const { medium, retentionPolicy } = spec.storageSpec;
    const isOwned = medium === 'Memory' || retentionPolicy.whenDeleted === 'Delete';
    const isPaused = metadata.annotations[reconcileAnnotation] === 'disabled';
    if (isPaused || (isOwned && metadata.isBeingDeleted)) return;
    await this.#pruneGuard.protect(this.#options, cluster, access.madeSecrets);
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

  /** Whether work is left over, because each pass does only a part of it. */
  isBehind({ access }: ManagedCluster): boolean {
    const isEnabled = access.etcd.found?.isEnabled === true;
    const hasSecretsLeft = this.#connections.isBehind || this.#copies.isBehind;
    return hasSecretsLeft || (isEnabled && access.unprovenPasswords().length > 0);
  }

  /** Returns undefined if nothing is declared, and nothing shows that authentication is on. */
  async observe(
    managed: ManagedCluster,
    given: DeclaredAccess,
  ): Promise<ObservedAccess | undefined> {
    const { cluster, access } = managed;
    if (!isManaged(cluster, given) && !usesAuth(managed)) return undefined;
    // A cluster that declares nothing is only observed, so the users of a restored backup stay.
    const declared = isManaged(cluster, given) ? given : { ...given, hasAllUsers: false };
    try {
      await access.ask(cluster, declared, ableMember(managed));
    } catch (error) {
      // There is no quorum, or the call was refused.
      access.etcd.lose();
      // The operator's user has lost its role, which only root can give back.
      const user = access.user();
      if (user && access.tokens.tokenOf(user) && isDenied(error)) access.tokens.deny(user, error);
      return { ...access.observed(cluster, declared), isLoginRefused: isAuthRefusal(error) };
    }
    return access.observed(cluster, declared);
  }

  /** Returns false on a refusal, which is recorded for the status and blocks no other step. */
  async execute(managed: ManagedCluster, change: AccessChange): Promise<boolean> {
    const { access, cluster } = managed;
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
    const member = ableMember(managed);
    if (member === undefined) throw new Error('no member is available to change users');
    // The changes that precede the requested change are harmless by themselves, so a restarted
    // operator can repeat them.
    const first = change.do === 'enable' ? access.unprovenPasswords() : [];
    const revocation = revocationBefore(change, cluster, access.etcd.found, clock.wallMs());
    try {
      for (const one of [...first, ...revocation, change]) await this.#change(managed, one, member);
    } catch (error) {
      const message = messageOf(error);
      if (!isRefusal(message)) throw error;
      access.etcd.refuse(change, message, clock.monotonicMs());
      return false;
    }
    return true;
  }

  async #change(
    { access }: ManagedCluster,
    change: EtcdAccessChange,
    member: MemberCalls,
  ): Promise<void> {
    const secret = 'secret' in change ? change.secret : undefined;
    const password = secret && access.passwordOf(secret);
    await changeAccess(change, member, password);
    access.etcd.changed(change, password);
    access.stale();
    // Get a token now: a failover needs one, and logging in is impossible without a leader.
    if (change.do === 'enable') await readAuthStatus(member).catch(() => undefined);
    if (!('user' in change) || secret === undefined) return;
    access.logins.confirm(change.user);
    if (change.user === operatorUser) {
      // All further calls use this user, so it needs its role immediately.
      const grant = { do: 'grant-role', user: operatorUser, role: rootRole } as const;
      await changeAccess(grant, member, undefined);
      // A repeated grant does not advance the auth revision, so counting it would hide one manual
      // change.
      if (change.do === 'add-user') access.etcd.changed(grant, undefined);
    }
    access.tokens.forget(change.user);
  }

  /** Writes the finalizers and statuses of everything declared for the cluster. */
  async tell(managed: ManagedCluster, access: ObservedAccess, ports?: ClientPorts): Promise<void> {
    const { cluster } = managed;
    // The Secrets are written first, so that an application that waits for Ready finds its Secret.
    const connections =
      ports && connectionsOf(cluster, access, ports, managed.access.passwordInEffect);
    if (connections) await this.#connections.write(cluster, connections);
    await this.#copies.follow(access.users, (user) => this.#connections.dataOf(user));
    const plan = planAccess(cluster, access, this.#options.advice);
    const now = isoSeconds(this.#options.clock.wallMs());
    for (const role of access.roles) await this.#tellOne(role, access, plan, now);
    const certificates = userCertificatesOf(cluster, access.users);
    const isRequired = access.found?.isEnabled === true;
    const incomplete = new Set(connections?.flatMap((one) => (one.isComplete ? [] : one.user)));
    for (const user of access.users) {
      // A connection Secret that was written earlier still counts in a pass that cannot read its
      // source.
      const isIssued = !incomplete.has(user) || this.#connections.nameFor(user) !== undefined;
      const noLogin = loginProblemOf(cluster, user, certificates, { isRequired, isIssued });
      const problem = this.#connections.problemOf(user) ?? noLogin ?? this.#copies.problemOf(user);
      const clusterID = checkedClusterId(cluster, user, access.found);
      await this.#tellOne(user, access, plan, now, problem, clusterID);
    }
  }

  /**
   * Releases the users and roles of a cluster that is missing or being deleted. Resolves to whether
   * a user still has copies of its Secret, which need later checks.
   */
  async release({ roles, users }: DeclaredAccess): Promise<boolean> {
    const now = isoSeconds(this.#options.clock.wallMs());
    await this.#copies.follow(users, () => undefined);
    for (const declared of [...roles, ...users]) {
      if (declared.metadata.isBeingDeleted && !this.#hasCopies(declared))
        await this.#setFinalizer(declared, false);
      else await this.#writeStatus(declared, statusWithoutCluster(declared, now));
    }
    return users.some((user) => this.#hasCopies(user));
  }

  #hasCopies(declared: Declared): boolean {
    return declared.kind === 'EtcdUser' && this.#copies.statusOf(declared).some(mayExist);
  }

  async #tellOne(
    declared: Declared,
    access: ObservedAccess,
    plan: AccessPlan,
    now: string,
    noLogin?: Cause,
    clusterID?: string,
  ): Promise<void> {
    if (canRemoveFinalizer(declared, access, plan) && !this.#hasCopies(declared))
      return await this.#setFinalizer(declared, false);
    if (!declared.metadata.isBeingDeleted) await this.#setFinalizer(declared, true);
    const connectionSecret = this.#connections.nameFor(declared);
    const status = {
      ...declaredStatus(declared, access, plan, now, noLogin),
      ...(connectionSecret && { connectionSecret }),
      ...(clusterID && { clusterID }),
    };
    const drift = status.lastDrift;
    const isNewDrift = drift !== undefined && drift.time !== declared.status?.lastDrift?.time;
    if (!(await this.#writeStatus(declared, status)) || !isNewDrift) return;
    const message = `etcd differed from the declaration: ${drift.message}`;
    await this.#options.events.record(declared, { type: 'Warning', reason: 'Drift', message });
  }

  async #setFinalizer(declared: Declared, isWanted: boolean): Promise<void> {
    const { finalizers, resourceVersion, uid } = declared.metadata;
    if (finalizers.includes(accessFinalizer) === isWanted) return;
    const others = finalizers.filter((one) => one !== accessFinalizer);
    const wanted = isWanted ? [...others, accessFinalizer] : others;
    await this.#patch(declared, { metadata: { uid, resourceVersion, finalizers: wanted } });
  }

  async #writeStatus(declared: Declared, given: DeclaredStatus): Promise<boolean> {
    const secretCopies = declared.kind === 'EtcdUser' ? this.#copies.statusOf(declared) : [];
    const status = { ...given, ...(secretCopies.length > 0 && { secretCopies }) };
    if (contentHash(declared.status) === contentHash(status)) return false;
    const { uid } = declared.metadata;
    // A merge patch keeps omitted fields, so they are cleared explicitly.
    const cleared = { lastDrift: null, login: null, connectionSecret: null, secretCopies: null };
    const whole = { ...cleared, ...status };
    return await this.#patch(declared, { metadata: { uid }, status: whole }, 'status');
  }

  /** False when the object has gone or changed meanwhile; the next pass sees it. */
  async #patch({ kind, metadata }: Declared, patch: object, subresource = ''): Promise<boolean> {
    const { client, assertMayAct } = this.#options;
    const resource = kind === 'EtcdRole' ? resources.etcdRole : resources.etcdUser;
    assertMayAct();
    const write = client.mergePatch(resource, metadata, patch, subresource);
    return (await write.catch(ignoring(404, 409, 422))) !== undefined;
  }
}

function isManaged({ spec }: EtcdCluster, { roles, users }: DeclaredAccess): boolean {
  return spec.auth !== undefined || roles.length + users.length > 0;
}

/**
 * Whether the cluster uses authentication. A member that has demanded a token shows that before the
 * status does, such as after an upgrade of the operator.
 */
function usesAuth({ cluster, access }: ManagedCluster): boolean {
  return cluster.status?.auth !== undefined || access.tokens.wasDemanded;
}

/** Prefers the leader. Learners and members without a quorum cannot make changes. */
function ableMember({ connections }: ManagedCluster): MemberCalls | undefined {
  const able = connections.views
    .filter((view) => view.kind === 'reported')
    .filter(({ report }) => report.memberList?.isConfirmed);
  const best = able.find(({ report }) => report.leader === report.memberId) ?? able[0];
  return best === undefined ? undefined : connections.clientOf(best.memberName);
}

/** An error that has a `cause` comes from a failed login, and does not count. */
function isDenied(error: unknown): boolean {
  return mentions(error, 'PermissionDenied') && (error as Error).cause === undefined;
}

/** Whether etcd rejected the change itself, as opposed to a login or member failure. */
function isRefusal(message: string): boolean {
  if (mentions(message, 'UserEmpty', 'AuthOldRevision')) return false;
  return /(FAILED_PRECONDITION|INVALID_ARGUMENT): (etcdserver|auth)/.test(message);
}
