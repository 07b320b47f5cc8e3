import { optionValue } from '../../api/cluster/etcd-options.ts';
import { type Warning, warn } from '../../api/cluster/warnings.ts';
import { conditionIn } from '../../api/conditions.ts';
import { event } from '../../core/action.ts';
import { isUnmet } from '../../core/conditions.ts';
import {
  act,
  type PlanInput,
  pauseUntil,
  proceed,
  type Reporter,
  type SubReconcilerOutcome,
  subReconciler,
} from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { authCondition } from './auth-ready.ts';
import { authStatus, hasRootPassword, rootPasswordState } from './auth-status.ts';
import { accessAction, describeChange } from './describe-change.ts';
import { usersIo } from './io/users-io.ts';
import { planAccess } from './plan-access.ts';
import { withPublicReports } from './public-reports.ts';

const lockOutWarning =
  'etcd requires authentication and rejects the operator: members cannot be added, replaced or removed';

const report: Reporter = (input, _, soFar) => {
  const { cluster, observed, settings } = input;
  const { isLoginRefused } = input.state;
  const verdict = authCondition(cluster, observed.access, isLoginRefused, settings.advice);
  const isOperational = ['Healthy', 'Progressing'].includes(soFar.phase);
  const isDegraded = isLoginRefused && verdict?.status === 'False';
  const isOnlyFault = isDegraded && conditionIn(soFar, 'Degraded')?.status === 'False';
  return {
    status: {
      auth: authStatus(cluster, observed.access, isLoginRefused),
      ...(isLoginRefused && isOperational && { phase: isDegraded ? 'Degraded' : 'Progressing' }),
    },
    conditions: [
      verdict && { type: 'AuthReady', ...verdict },
      isOnlyFault ? { ...verdict, type: 'Degraded', status: 'True' } : undefined,
    ],
    warnings: [
      ...(isLoginRefused ? warn('OperatorRefused', lockOutWarning) : lostRootPassword(input)),
      ...emptyPrefixes(input),
    ],
  };
};

/**
 * Warns about roles with an empty prefix. The API server keeps such a role if it is already stored,
 * but would refuse it in another Kubernetes cluster.
 */
function emptyPrefixes({ observed }: PlanInput): readonly Warning[] {
  const names = (observed.access?.roles ?? [])
    .filter(({ permissions }) => permissions.some(({ prefix }) => prefix === ''))
    .map(({ metadata }) => metadata.name)
    .sort();
  if (names.length === 0) return [];
  const named = names.slice(0, 5).join(', ');
  const what = `EtcdRole ${named} has an empty prefix, which opens every key`;
  return warn('EmptyRolePrefix', `${what}. A rebuild would refuse it: write allKeys: true`);
}

/** Without `spec.auth` the operator sets no password, so only a person can fix root's password. */
function lostRootPassword({ cluster, observed, settings }: PlanInput): readonly Warning[] {
  const { spec, status } = cluster;
  const name = status?.auth?.rootSecret;
  if (spec.auth || !name || hasRootPassword(cluster, observed.access) !== false) return [];
  const state = rootPasswordState(cluster, observed.access);
  const command = settings.advice.resetRoot(cluster, state?.kind === 'missing');
  const message = `Secret ${name} does not have root's password, so backups cannot log in`;
  const remedies = [{ action: 'Put it there, or reset the password', command }];
  return [{ reason: 'RootPasswordUnknown', message, remedies }];
}

/** Reconciles users, roles and the authentication setting. Its problems block no other step. */
export const changeUsers = subReconciler({ needs: ['quorum'] }, (input) => {
  const { cluster, observed } = input;
  // Without a login no Secret is generated, because it would be in the way of an old Secret that a
  // person puts back.
  if (input.state.isLoginRefused && !observed.access?.found) return awaitLogin(input) ?? proceed;
  const change = observed.access && planAccess(cluster, observed.access).change;
  if (change === undefined) return proceed;
  const notice = event('Normal', 'AccessChanged', describeChange(change));
  return act('ChangingAccess', [accessAction(change), notice]);
});

/** The operator knows at most four passwords, and each reconcile pass tries one of them. */
const LOGINS_MS = 30_000;

/** Brings the next pass forward while a password is left to try. */
function awaitLogin(input: PlanInput): SubReconcilerOutcome | undefined {
  const { cluster, observed, nowMs } = input;
  const verdict = authCondition(cluster, observed.access, true);
  if (verdict?.reason !== 'LoggingIn') return undefined;
  const before = conditionIn(cluster.status, 'AuthReady');
  const sinceMs = before?.reason === verdict.reason ? Date.parse(before.lastTransitionTime) : nowMs;
  return pauseUntil(input, sinceMs + LOGINS_MS, { ...verdict, reason: 'ChangingAccess' });
}

export const users: Feature = {
  prepare: withPublicReports,
  subReconcilers: [changeUsers],
  reports: [report],
  polls: ({ cluster, observed }, status) =>
    isUnmet(status, 'AuthReady') ||
    [...(observed.access?.passwords.values() ?? [])].some(({ kind }) => kind !== 'current') ||
    // No event tells the operator when a namespace consents to a copy of a user's Secret, so the
    // cluster is polled.
    (observed.access?.users ?? []).some(({ status: own }) =>
      own?.secretCopies?.some(({ state }) => state !== 'Delivered'),
    ) ||
    // A failover needs a valid token. Only etcd's default token is sure to outlast the long polling
    // interval of an idle cluster.
    ['auth-token', 'auth-token-ttl'].some(
      (flag) => optionValue(cluster.spec.etcdOptions, flag) !== undefined,
    ),
  io: usersIo,
};
