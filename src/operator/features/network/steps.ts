import { type Action, event } from '../../core/action.ts';
import { planObjects } from '../../core/apply-objects.ts';
import { findObject, type ObservedObject } from '../../core/observed.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { act, type Decision, type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { defaultPolicy, presentDefault, wantedDefault } from './default-policy.ts';
import { networkPolicy, subjects } from './network-policy.ts';

/**
 * The pause after a refusal. Each refusal causes an event and a failed reconcile pass, and an
 * admission rule seldom changes.
 */
const RETRY_MS = 300_000;

/**
 * Creates the policies before any member, and deletes those that the manifest no longer asks for.
 */
export const ensureNetworkPolicy = subReconciler({ order: 'Network', goesFirst: true }, (input) => {
  const { cluster, observed } = input;
  const { operatorNamespace } = input.settings;
  if (cluster.spec.networkPolicy?.enabled === true && operatorNamespace !== undefined) {
    const policies = subjects.map((pods) => networkPolicy(cluster, operatorNamespace, pods));
    return planObjects(input, policies, 'NetworkPolicyApplied');
  }
  const applying = input.policyRefusal ? proceed : applyDefault(input);
  // An old policy is deleted only after the new policy exists, so that no port opens in between.
  if (applying.then === 'act') return isAwaited(input) ? applying : proceed;
  const own = presentDefault(input);
  return remove(
    input,
    observed.objects.filter((one) => one.kind === 'NetworkPolicy' && one !== own),
  );
});

/**
 * Keeps the default NetworkPolicy (default-policy.ts) up to date. No manifest has asked for it, so
 * nothing waits for it.
 */
export const followDefaultPolicy = subReconciler({ isUnreported: true }, (input) => {
  const { cluster, observed, policyRefusal, nowMs } = input;
  if (wantedDefault(input) !== 'none') {
    const isResting = policyRefusal && nowMs - policyRefusal.atMs < RETRY_MS;
    return isResting || isAwaited(input) ? proceed : applyDefault(input);
  }
  const own = presentDefault(input);
  const lacksSuccessor =
    cluster.spec.networkPolicy?.enabled === true &&
    !findObject(observed, 'NetworkPolicy', cluster.metadata.name);
  return own === undefined || lacksSuccessor ? proceed : remove(input, [own]);
});

/** The first members wait for the default policy, unless it was refused. */
function isAwaited({ state, policyRefusal }: PlanInput): boolean {
  return !state.hasFormed && policyRefusal === undefined;
}

function applyDefault(input: PlanInput): Decision {
  const wanted = wantedDefault(input);
  if (wanted === 'none' || wanted === 'unknown') return proceed;
  const policy = defaultPolicy(input.cluster, input.settings.operatorNamespace ?? '', wanted);
  return planObjects(input, [policy], 'NetworkPolicyApplied');
}

function remove(input: PlanInput, policies: readonly ObservedObject[]): Decision {
  const removals = policies
    .filter(({ isBeingDeleted }) => !isBeingDeleted)
    .flatMap(({ name, uid }): Action[] => {
      const removal = { kind: 'delete-network-policy', name, uid } as const;
      const notice = event('Normal', 'NetworkPolicyDeleted', `deleted NetworkPolicy ${name}`);
      return isBackingOff(input, removal) ? [] : [removal, notice];
    });
  return act('ApplyingServices', removals);
}
