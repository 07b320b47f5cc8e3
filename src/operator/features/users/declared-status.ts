import {
  type Cause,
  conditionIn,
  kstatusConditions,
  stampConditions,
} from '../../api/conditions.ts';
import type { DeclaredStatus } from '../../api/users/declared-access.ts';
import type { EtcdUser } from '../../api/users/etcd-user.ts';
import { type ObservedAccess, passwordId } from '../../core/observed/users.ts';
import { type AccessCondition, diffCondition } from './auth-ready.ts';
import { describeChange } from './describe-change.ts';
import type { Declared } from './parse-declared.ts';
import type { AccessDiff, AccessPlan } from './plan-access.ts';

const asDeclared: AccessCondition = {
  status: 'True',
  reason: 'AsDeclared',
  message: 'etcd matches the declaration',
};

/**
 * The status of an EtcdRole or EtcdUser whose cluster is being managed. `noLogin` is why a user
 * cannot log in.
 */
export function declaredStatus(
  declared: Declared,
  access: ObservedAccess,
  plan: AccessPlan,
  now: string,
  noLogin?: Cause,
): DeclaredStatus {
  const gap = plan.declared.get(declared.metadata.uid) ?? { changes: [], problem: undefined };
  const verdict =
    diffCondition(gap, access) ?? (noLogin ? { status: 'False', ...noLogin } : asDeclared);
  const lastDrift = driftOf(declared, gap, access, now) ?? declared.status?.lastDrift;
  const login = declared.kind === 'EtcdUser' ? loginOf(declared, access) : undefined;
  return {
    ...statusWith(declared, verdict, now),
    ...(lastDrift && { lastDrift }),
    ...(login && { login }),
  };
}

/** The status of an object whose cluster does not exist, so that its state in etcd is unknown. */
export function statusWithoutCluster(declared: Declared, now: string): DeclaredStatus {
  const message = `EtcdCluster ${declared.clusterRef} does not exist`;
  return statusWith(declared, { status: 'False', reason: 'ClusterMissing', message }, now);
}

/** Whether the object is being deleted and nothing of it remains to be removed from etcd. */
export function canRemoveFinalizer(
  declared: Declared,
  access: ObservedAccess,
  plan: AccessPlan,
): boolean {
  if (!declared.metadata.isBeingDeleted) return false;
  const gap = plan.declared.get(declared.metadata.uid);
  if (declared.reclaimPolicy === 'Retain') return !gap?.changes.length;
  if (gap?.problem !== undefined) return true;
  return access.found !== undefined && gap?.changes.length === 0;
}

/**
 * The reasons that need a person. A missing cluster or Secret is not among them, because it may be
 * applied a moment later.
 */
const blockingReasons = [
  'SecretInvalid',
  'NotPermitted',
  'OperatorRefused',
  'NoLogins',
  'NameTaken',
  'NameReserved',
  'Refused',
  'NoCredentials',
];

function statusWith(declared: Declared, verdict: AccessCondition, now: string): DeclaredStatus {
  const isStalled = verdict.status === 'False' && blockingReasons.includes(verdict.reason);
  const kstatus = verdict.status === 'True' ? 'Ready' : isStalled ? 'Stalled' : 'Reconciling';
  const conditions = kstatusConditions(kstatus, verdict).map((one) =>
    stampConditions(declared, one.type === 'Ready' ? { ...one, ...verdict } : one, now),
  );
  return { observedGeneration: declared.metadata.generation, conditions };
}

/** Drift is a mismatch in an object that matched before and whose spec and Secret are the same. */
function driftOf(
  { metadata, status }: Declared,
  gap: AccessDiff,
  { passwords }: ObservedAccess,
  now: string,
): DeclaredStatus['lastDrift'] {
  const changes = gap.changes.filter((change) => {
    if (change.do !== 'set-password') return true;
    const state = passwords.get(passwordId(change.user, change.secret));
    return state?.kind === 'other' && state.wasCurrent;
  });
  const before = conditionIn(status, 'Ready');
  const wasReady = before?.status === 'True' && before.observedGeneration === metadata.generation;
  if (!wasReady || changes.length === 0 || metadata.isBeingDeleted) return undefined;
  return { time: now, message: changes.slice(0, 8).map(describeChange).join('; ') };
}

/**
 * The login method that the user was created with. Changing it recreates the user. It is recorded
 * before the creation, because the declaration may change before etcd answers again.
 */
function loginOf(user: EtcdUser, { found }: ObservedAccess): DeclaredStatus['login'] {
  if (found === undefined) return user.status?.login;
  const login = user.passwordSecretRef === undefined ? 'Certificate' : 'Password';
  return found.users.has(user.userName) ? (user.status?.login ?? login) : login;
}
