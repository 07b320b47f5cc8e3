import type { Cause } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import {
  type AccessChange,
  changeId,
  type FoundAccess,
  type ObservedAccess,
  type PasswordState,
  type Permission,
  passwordId,
  type SecretSource,
} from '../../core/observed/users.ts';
import { kubectlAdvice } from '../../resources/pod-settings.ts';
import { type DesiredRole, type DesiredUser, desiredAccess } from './desired-access.ts';
import { revocationChanges } from './revocations.ts';
import { UserRecord } from './user-record.ts';

/** The difference between one declared object and its state in etcd. */
export type AccessDiff = {
  readonly changes: readonly AccessChange[];
  /** A problem that needs manual action; etcd is left unchanged. */
  readonly problem: Cause | undefined;
};

export type AccessPlan = {
  /** The next mutation; undefined when nothing can or need be done. */
  readonly change: AccessChange | undefined;
  /** The difference in the cluster's built-in users, and in whether authentication is enabled. */
  readonly own: AccessDiff;
  /** The difference of each EtcdRole and EtcdUser, by UID. */
  readonly declared: ReadonlyMap<string, AccessDiff>;
};

/**
 * Plans the next change. Authentication is enabled last, once the operator, root and all declared
 * users can log in, so an operator crash before then locks no client out. It is disabled first for
 * the same reason.
 */
export function planAccess(
  cluster: EtcdCluster,
  access: ObservedAccess,
  advice = kubectlAdvice,
): AccessPlan {
  const { found, refused } = access;
  const wanted = desiredAccess(cluster, access.roles, access.users);
  const howToCreate = ({ name, key }: SecretSource) => advice.createSecret(cluster, name, key);
  const gapOf = (user: DesiredUser): AccessDiff => gapOfUser(user, access, howToCreate);
  const record = found && access.hasAllUsers ? new UserRecord(found) : undefined;
  const revoked = record && found && revocationChanges(cluster, found, wanted.users);
  const removed: AccessDiff = {
    changes: [...(revoked?.additions ?? []), ...(record?.deletions(wanted.users) ?? [])],
    problem: undefined,
  };
  const own = joined([removed, ...wanted.users.filter(({ by }) => by === undefined).map(gapOf)]);
  const { additions = [], removals = [] } = record?.otherChanges(cluster, wanted) ?? {};
  const entries: AccessChange[] = [...additions];
  const declared = new Map<string, AccessDiff>();
  for (const [uid, problem] of wanted.idle) declared.set(uid, { changes: [], problem });
  for (const role of wanted.roles) {
    const changes = [...changesOfRole(role, found), ...(record?.removalFor(role) ?? [])];
    declared.set(role.by.metadata.uid, { changes, problem: undefined });
  }
  for (const user of wanted.users) {
    if (user.by === undefined) continue;
    const { uid, isBeingDeleted } = user.by.metadata;
    const entry: AccessDiff = { changes: record?.changesFor(user) ?? [], problem: undefined };
    entries.push(...entry.changes);
    // The operator lists the users that it manages in a record in etcd (user-record.ts). A missing
    // entry there is not drift, but the finalizer waits for the entry's removal.
    declared.set(uid, isBeingDeleted ? joined([gapOf(user), entry]) : gapOf(user));
  }
  const toSwitch = switching(cluster, found);
  const lockout = toSwitch?.do === 'enable' ? lockoutOf(cluster) : undefined;
  const whole: AccessDiff = {
    changes: [...own.changes, ...(toSwitch === undefined ? [] : [toSwitch])],
    problem: own.problem ?? lockout,
  };
  const isOpen = (change: AccessChange): boolean => !refused.has(changeId(change));
  const first = toSwitch?.do === 'disable' ? [toSwitch] : own.changes;
  const others = grantsFirst([...declared.values()], found);
  const next = [...first, ...entries, ...others, ...removals, ...(revoked?.removals ?? [])].find(
    isOpen,
  );
  const mayEnable = own.changes.length === 0 && whole.problem === undefined;
  const last = toSwitch !== undefined && mayEnable && isOpen(toSwitch) ? toSwitch : undefined;
  return { change: next ?? last, own: whole, declared };
}

/**
 * Orders grants before revocations. A permission that moves to another role must not be missing
 * meanwhile, or the user's watches end. A user gets a role early only if that role has no
 * permission left to lose, and the user's password needs no change.
 */
function grantsFirst(
  diffs: readonly AccessDiff[],
  found: FoundAccess | undefined,
): readonly AccessChange[] {
  const all = diffs.flatMap(({ changes }) => changes);
  const widens = (change: AccessChange): boolean => {
    if (change.do !== 'grant-permission') return change.do === 'add-role';
    const { role, permission } = change;
    const isNew = !found?.roles.get(role)?.some((one) => isSameRange(one, permission));
    return isNew || permission.access === 'ReadWrite';
  };
  const narrowed = new Set(
    all.flatMap((change) =>
      'user' in change || !('role' in change) || widens(change) ? [] : change.role,
    ),
  );
  const roleGrants = diffs.flatMap(({ changes }) =>
    changes[0]?.do === 'grant-role'
      ? changes.filter((change) => change.do === 'grant-role' && !narrowed.has(change.role))
      : [],
  );
  return [...new Set([...all.filter(widens), ...roleGrants, ...all])];
}

function switching(
  { spec }: EtcdCluster,
  found: FoundAccess | undefined,
): Extract<AccessChange, { do: 'enable' | 'disable' }> | undefined {
  if (spec.auth === undefined || found === undefined) return undefined;
  if (spec.auth.enabled === found.isEnabled) return undefined;
  return { do: spec.auth.enabled ? 'enable' : 'disable' };
}

/**
 * Detects the option with which etcd issues no tokens, so that authentication could never be
 * disabled again.
 */
export function lockoutOf({ spec }: EtcdCluster): AccessDiff['problem'] {
  if (!spec.etcdOptions.includes('--auth-token=')) return undefined;
  const message = 'spec.etcdOptions has --auth-token= and no user could log in: remove it first';
  return { reason: 'NoLogins', message };
}

function changesOfRole(
  { name, permissions, by }: DesiredRole,
  found: FoundAccess | undefined,
): readonly AccessChange[] {
  if (found === undefined) return [];
  const present = found.roles.get(name);
  if (by.metadata.isBeingDeleted) {
    const isLeaving = present !== undefined && by.reclaimPolicy === 'Delete';
    return isLeaving ? [{ do: 'delete-role', role: name }] : [];
  }
  const missing = permissions.filter((one) => !present?.some((other) => isSame(one, other)));
  // A grant for the same range replaces the one before.
  const extra = (present ?? []).filter(
    (one) => !permissions.some((other) => isSameRange(one, other)),
  );
  return [
    ...(present === undefined ? [{ do: 'add-role', role: name } as const] : []),
    ...missing.map((permission) => ({ do: 'grant-permission', role: name, permission }) as const),
    ...extra.map((permission) => ({ do: 'revoke-permission', role: name, permission }) as const),
  ];
}

function gapOfUser(
  user: DesiredUser,
  access: ObservedAccess,
  howToCreate: (secret: SecretSource) => string,
): AccessDiff {
  const { name, secret, by } = user;
  const { found, passwords } = access;
  const state = secret && (passwords.get(passwordId(name, secret)) ?? { kind: 'missing' });
  if (by?.metadata.isBeingDeleted === true) {
    const isLeaving = found?.users.has(name) === true && by.reclaimPolicy === 'Delete';
    const deletion = { do: 'delete-user', user: name, endsCertificatesOf: name } as const;
    return { changes: isLeaving ? [deletion] : [], problem: undefined };
  }
  if (secret?.isOurs === true && state?.kind === 'missing' && mayMake(user, found)) {
    return { changes: [{ do: 'make-secret', user: name, secret }], problem: undefined };
  }
  const problem = secret && state && problemOf(secret, state, howToCreate(secret));
  return { changes: found === undefined ? [] : changesOfUser(user, state, found), problem };
}

/**
 * Whether a password may be generated. While etcd refuses the operator, an administrator may supply
 * root's password in its Secret, and a generated password would get in the way.
 */
function mayMake({ name }: DesiredUser, found: FoundAccess | undefined): boolean {
  return found !== undefined || name !== 'root';
}

function problemOf(
  secret: SecretSource,
  state: PasswordState,
  advice: string,
): AccessDiff['problem'] {
  if (state.kind === 'unusable') return state;
  if (state.kind !== 'missing') return undefined;
  return { reason: 'SecretMissing', message: `Secret ${secret.name} does not exist: ${advice}` };
}

function changesOfUser(
  { name, roles, secret, by, mayHaveOldPassword }: DesiredUser,
  state: PasswordState | undefined,
  found: FoundAccess,
): readonly AccessChange[] {
  const present = found.users.get(name);
  const isUsable = state?.kind !== 'missing' && state?.kind !== 'unusable';
  if (present === undefined) {
    return isUsable ? [{ do: 'add-user', user: name, secret }] : [];
  }
  // etcd cannot switch a user between password and no password, so the user is recreated.
  const login = secret === undefined ? 'Certificate' : 'Password';
  const hasLoginChanged =
    state?.kind === 'refused' ||
    (mayHaveOldPassword && found.hasPassword?.get(name)) ||
    (by?.status?.login ?? login) !== login;
  if (hasLoginChanged && isUsable)
    return [{ do: 'delete-user', user: name, ...(secret && { endsCertificatesOf: name }) }];
  const missing = roles.filter((role) => !present.includes(role));
  const extra = by === undefined ? [] : present.filter((role) => !roles.includes(role));
  return [
    ...(secret !== undefined && state?.kind === 'other'
      ? [{ do: 'set-password', user: name, secret } as const]
      : []),
    ...missing.map((role) => ({ do: 'grant-role', user: name, role }) as const),
    ...extra.map((role) => ({ do: 'revoke-role', user: name, role }) as const),
  ];
}

function joined(gaps: readonly AccessDiff[]): AccessDiff {
  return {
    changes: gaps.flatMap(({ changes }) => changes),
    problem: gaps.find(({ problem }) => problem !== undefined)?.problem,
  };
}

function isSame(a: Permission, b: Permission): boolean {
  return isSameRange(a, b) && a.access === b.access;
}

function isSameRange(a: Permission, b: Permission): boolean {
  return a.key === b.key && a.rangeEnd === b.rangeEnd;
}
