import { foundsWithAuth, rootSecret, rootUser } from '../../api/cluster/users.ts';
import { changeId, passwordId } from '../../core/observed/users.ts';
import { act, fail, type PlanInput, type StepOutcome, waitFor } from '../../core/step.ts';
import { accessAction } from './describe-change.ts';
import { lockoutOf, planAccess } from './plan-access.ts';

/** Creates root's Secret before the initial members, which enable authentication with it. */
export function rootPasswordFirst({
  cluster,
  observed: { access },
  settings,
}: PlanInput): StepOutcome | undefined {
  if (!foundsWithAuth(cluster)) return undefined;
  const lockout = lockoutOf(cluster);
  if (lockout !== undefined) return fail('Bootstrapping', lockout.message);
  if (access === undefined) return waitFor('Bootstrapping', 'the users have not been checked yet');
  const secret = rootSecret(cluster);
  if (!secret.isOurs || access.passwords.get(passwordId(rootUser, secret))?.kind !== 'missing') {
    const { problem } = planAccess(cluster, access, settings.advice).own;
    return problem && waitFor('Bootstrapping', problem.message);
  }
  const change = { do: 'make-secret', user: rootUser, secret } as const;
  const refusal = access.refused.get(changeId(change));
  if (refusal !== undefined) return waitFor('Bootstrapping', `Secret ${secret.name}: ${refusal}`);
  return act('Bootstrapping', [accessAction(change)]);
}
