import { rootSecret, rootUser } from '../../api/cluster/users.ts';
import { type BareCondition, conditionIn, withRemedies } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { changeId, type ObservedAccess, passwordId } from '../../core/observed/users.ts';
import type { Advice } from '../../core/step.ts';
import { kubectlAdvice } from '../../resources/pod-settings.ts';
import { authStatus } from './auth-status.ts';
import { describeChange } from './describe-change.ts';
import { type AccessDiff, planAccess } from './plan-access.ts';

/**
 * Whether authentication matches the cluster's manifest; undefined if the manifest does not mention
 * it and it is off. `isRefused` means that the members reject the operator's credentials.
 */
export function authCondition(
  cluster: EtcdCluster,
  access: ObservedAccess | undefined,
  isRefused: boolean,
  advice?: Advice,
): AccessCondition | undefined {
  const { auth } = cluster.spec;
  if (isRefused) return refusedVerdict(cluster, access, advice);
  if (auth === undefined && !authStatus(cluster, access, isRefused)?.enabled) return undefined;
  if (access === undefined) {
    const message = 'the users have not been checked yet';
    return { status: 'Unknown', reason: 'NotLookedAfter', message };
  }
  if (auth === undefined) {
    const message = 'etcd requires authentication, which stays on without spec.auth';
    const unchecked = diffCondition({ changes: [], problem: undefined }, access);
    return unchecked ?? { status: 'True', reason: 'Enabled', message };
  }
  const { own, change } = planAccess(cluster, access, advice);
  // The operator makes root's Secret itself as soon as a member answers.
  const isEarly =
    access.found === undefined &&
    own.problem?.reason === 'SecretMissing' &&
    rootSecret(cluster).isOurs;
  const verdict = diffCondition(isEarly ? { ...own, problem: undefined } : own, access);
  if (verdict !== undefined) {
    const isOpen = auth.enabled && access.found?.isEnabled === false;
    const danger = isOpen ? ' (until then every client has full access)' : '';
    const secret = rootSecret(cluster);
    if (verdict.reason !== 'SecretMissing' || secret.isOurs)
      return { ...verdict, message: verdict.message + danger };
    return withRemedies(
      { ...verdict, message: `Secret ${secret.name} does not exist${danger}` },
      {
        object: `secret/${secret.name}`,
        action: 'To create it',
        command: (advice ?? kubectlAdvice).createSecret(cluster, secret.name, secret.key),
      },
    );
  }
  // Scripts wait for this condition, and then log in as a declared user.
  if (auth.enabled && change && conditionIn(cluster.status, 'AuthReady')?.status !== 'True')
    return { status: 'False', reason: 'Changing', message: describeChange(change) };
  return auth.enabled
    ? { status: 'True', reason: 'Enabled', message: 'etcd requires authentication' }
    : { status: 'True', reason: 'Disabled', message: 'every client has full access' };
}

/** Returns why one object differs from its declaration, or undefined if it matches. */
export function diffCondition(
  gap: AccessDiff,
  access: ObservedAccess,
): AccessCondition | undefined {
  if (gap.problem !== undefined) return { status: 'False', ...gap.problem };
  if (access.found === undefined) {
    const message = 'the users cannot be checked until a quorum of members answers the operator';
    return { status: 'Unknown', reason: 'NotAsked', message };
  }
  const refusals = gap.changes.flatMap((change) => {
    const refusal = access.refused.get(changeId(change));
    return refusal === undefined ? [] : [`${describeChange(change)}: ${refusal}`];
  });
  if (refusals.length > 0) {
    return { status: 'False', reason: 'Refused', message: refusals.join('; ') };
  }
  if (gap.changes.length === 0) return undefined;
  const message = gap.changes.slice(0, toldMax).map(describeChange).join('; ');
  return { status: 'False', reason: 'Changing', message };
}

const toldMax = 8;

function refusedVerdict(
  cluster: EtcdCluster,
  access: ObservedAccess | undefined,
  advice = kubectlAdvice,
): AccessCondition {
  const secret = rootSecret(cluster);
  const isAsked = cluster.spec.auth !== undefined && access !== undefined;
  const problem = isAsked ? planAccess(cluster, access, advice).own.problem : undefined;
  // The Secret only cannot be read at the moment, and may well hold the right password.
  if (problem?.reason === 'SecretUnreadable') return { status: 'False', ...problem };
  // Without spec.auth, root's Secret is read only after the first refusal.
  if (access === undefined ? !conditionIn(cluster.status, 'AuthReady') : access.hasLoginLeft) {
    const message = 'etcd has refused a login of the operator, which is trying another';
    return { status: 'Unknown', reason: 'LoggingIn', message };
  }
  const password = access?.passwords.get(passwordId(rootUser, secret));
  const isMissing = (password?.kind ?? 'missing') === 'missing';
  const reset = advice.resetRoot(cluster, isMissing);
  const cause = problem && problem.reason !== 'SecretMissing' ? `${problem.message}. ` : '';
  const manage = cluster.spec.auth === undefined ? ' and set spec.auth.enabled: true' : '';
  const put =
    isMissing && isAsked
      ? `Secret ${secret.name} is missing. If you know root's password, put it there`
      : `Put root's password into Secret ${secret.name}`;
  const message = `etcd requires authentication and rejects the operator. ${cause}${put} (key ${secret.key})${manage}`;
  return withRemedies({ status: 'False', reason: 'OperatorRefused', message } as const, {
    action: "If root's password is lost",
    command: reset,
  });
}

export type AccessCondition = Omit<BareCondition, 'type'>;
