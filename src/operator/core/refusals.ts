/** Reports planned actions that the API server or etcd is known to refuse. */

import { withRemedies } from '../api/conditions.ts';
import { type Action, describeAction, type PlatformAction } from './action.ts';
import { type RefusedWrite, recentRefusals } from './observed/admission.ts';
import { type Decision, fail, type PlanInput, type StepInput, type StepOutcome } from './step.ts';

/**
 * Turns an outcome into a failure if its actions are known to be refused. The writes are still
 * retried in every reconcile pass, in case the cause has gone.
 */
export function withKnownRefusals(
  { cluster, observed, state }: PlanInput,
  outcome: StepOutcome,
): StepOutcome {
  if (outcome.then !== 'act') return outcome;
  const { actions } = outcome;
  const places = actions.flatMap(placesOf);
  const taken = observed.foreignObjects
    .map(({ kind, name }) => `${kind} ${name}`)
    .filter((one) => places.includes(one));
  if (taken.length > 0) {
    const message = `${taken.join(', ')}: exists, does not belong to this EtcdCluster and is left alone`;
    const deletions = taken.map((place) => {
      const object = place.toLowerCase().replace(' ', '/');
      const command = `kubectl delete -n ${cluster.metadata.namespace} ${object}`;
      return {
        object,
        action: 'Give the cluster another name or, if nothing needs it, delete it',
        command,
      };
    });
    return withRemedies(fail('NameTaken', message, actions), ...deletions);
  }
  const call = actions.find((action) => 'via' in action);
  if (call !== undefined && state.isLoginRefused) {
    const message =
      `${describeAction(call)}: etcd requires authentication and rejects the operator. ` +
      'Follow the AuthReady condition';
    // The condition AuthReady suggests the command that fixes this.
    return { ...fail('AuthenticationOn', message), remedies: [] };
  }
  const planned = actions.flatMap((one) => (one.kind === 'emit-event' ? [] : describeAction(one)));
  const again = (observed.refusedWrites ?? []).filter(({ what }) => planned.includes(what));
  return again.length === 0 ? outcome : writesRefused(again, actions);
}

export function writesRefused(
  refused: readonly RefusedWrite[],
  retries?: readonly Action[],
): Decision {
  const message = refused.map(({ what, why }) => `${what} is refused: ${why}`).join('; ');
  return fail('WriteRefused', message, retries);
}

/** Whether the write was refused recently. It is then skipped, so that it blocks no other work. */
export function isBackingOff({ observed, nowMs }: StepInput, action: PlatformAction): boolean {
  return recentRefusals(observed.refusedWrites, nowMs).some(
    ({ what }) => what === describeAction(action),
  );
}

function placesOf(action: Action): readonly string[] {
  switch (action.kind) {
    case 'apply-object':
      return [`${action.object.kind ?? ''} ${action.object.metadata?.name ?? ''}`];
    case 'ensure-volume':
      return [`PersistentVolumeClaim ${action.volume.name}`];
    case 'ensure-member':
      return [`StatefulSet ${action.member.workloadName}`];
    default:
      return [];
  }
}
