/** Reports which clients the existing NetworkPolicies admit, whatever the spec asks for. */
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { describeAction, event } from '../../core/action.ts';
import type { RefusedWrite } from '../../core/observed/admission.ts';
import { findObject } from '../../core/observed.ts';
import type { PlanInput, Reporter, StepInput } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';
import { ports } from '../../resources/names.ts';
import {
  type DefaultPolicy,
  defaultPolicyName,
  presentDefault,
  wantedDefault,
} from './default-policy.ts';
import { allowedPeers } from './policy-rules.ts';
import { hasStartedEmpty } from './started-empty.ts';

declare module '../../core/step.ts' {
  interface StepInput {
    /**
     * The API server's refusal of the operator's default NetworkPolicy (default-policy.ts). It is
     * taken out of `observed.refusedWrites`.
     */
    readonly policyRefusal?: RefusedWrite;
  }
}

type Admitted = Pick<NonNullable<EtcdClusterStatus['network']>, 'admits' | 'message'>;

/**
 * The operator cannot see whether the network plugin enforces policies. Flannel, for example, does
 * not.
 */
const ifEnforced = ', if the network plugin enforces policies';
const unread = "the operator cannot read all of the namespace's NetworkPolicies";

export const admittedClients: Reporter = (input) => {
  const { cluster, observed, settings, state } = input;
  if (!settings.runsInPod) return {};
  const before = cluster.status?.network;
  const wanted = wantedDefault(input);
  // An operator that has just started has not listed the policies yet.
  const isUnread = observed.foreignPolicies === undefined && before && state.hasFormed;
  const { admits, message } = isUnread ? before : admitted(input, wanted);
  const isWanted = wanted === 'unknown' ? before?.defaultPolicy !== undefined : wanted !== 'none';
  const network = {
    admits,
    message,
    startedEmpty: hasStartedEmpty(input),
    ...(isWanted && { defaultPolicy: defaultPolicyName(cluster) }),
  };
  const { warnings, events } = persistentWarning(
    input,
    'DefaultPolicyMissing',
    admits === 'Everyone' || admits === 'Unknown' ? whyMissing(input, wanted) : undefined,
  );
  const mayCutOff =
    state.hasFormed &&
    presentDefault(input) &&
    !cluster.spec.networkPolicy &&
    before &&
    before.admits !== admits;
  const notice = event('Warning', 'ClientsRestricted', `other clients are cut off: ${message}`);
  return { status: { network }, warnings, events: mayCutOff ? [...events, notice] : events };
};

/**
 * Takes a refusal of the default policy out of the refused writes, because any refused write there
 * stalls the cluster and fails an update.
 */
export function withPolicyRefusal(input: StepInput): StepInput {
  const { cluster, observed } = input;
  if (!observed.refusedWrites?.length) return input;
  const object = { kind: 'NetworkPolicy', metadata: { name: defaultPolicyName(cluster) } };
  const write = describeAction({ kind: 'apply-object', object, hash: '' });
  const policyRefusal = observed.refusedWrites.find(({ what }) => what === write);
  if (policyRefusal === undefined) return input;
  const refusedWrites = observed.refusedWrites.filter((one) => one !== policyRefusal);
  return { ...input, policyRefusal, observed: { ...observed, refusedWrites } };
}

function admitted(input: PlanInput, wanted: DefaultPolicy): Admitted {
  const { cluster, observed } = input;
  const { name, namespace } = cluster.metadata;
  const foreign = observed.foreignPolicies?.map((one) => one.name) ?? [];
  const explicit = findObject(observed, 'NetworkPolicy', name);
  const own = explicit ?? presentDefault(input);
  if (own === undefined && observed.foreignPolicies === undefined)
    return { admits: 'Unknown', message: unread };
  if (own === undefined && foreign.length === 0) {
    const why =
      wanted === 'none'
        ? 'to admit fewer, set spec.networkPolicy'
        : 'its default policy does not exist yet';
    return { admits: 'Everyone', message: `pods of every namespace may connect; ${why}` };
  }
  const more = 'to admit more, list all clients in spec.networkPolicy.clients';
  const client = { name: 'client', number: ports.client };
  const isWhole = allowedPeers([own?.content ?? {}], 'ingress', client).some(
    (peer) => JSON.stringify(peer) === '{"podSelector":{}}',
  );
  if (isWhole && !(explicit && cluster.spec.networkPolicy?.clients)) {
    const others = foreign.length > 0 ? `, and those that ${titleOf(foreign)} admits,` : '';
    const who = `pods of namespace ${namespace}${others}`;
    return { admits: 'OwnNamespace', message: `only ${who} may connect${ifEnforced}; ${more}` };
  }
  const deciding = titleOf(
    explicit ? [name, ...foreign] : foreign.length > 0 ? foreign : [own?.name ?? ''],
  );
  return {
    admits: 'ByPolicies',
    message: `only clients that ${deciding} admits may connect${ifEnforced}; ${more}`,
  };
}

/** A namespace may have any number of policies. */
function titleOf(names: readonly string[]): string {
  const shown = names.toSorted().slice(0, 3);
  return `NetworkPolicy ${[...shown, ...(names.length > 3 ? ['another'] : [])].join(' or ')}`;
}

function whyMissing({ cluster, policyRefusal, settings }: PlanInput, wanted: DefaultPolicy) {
  const why =
    wanted === 'unknown'
      ? unread
      : wanted !== 'none' &&
        policyRefusal &&
        `${policyRefusal.what} is refused: ${policyRefusal.why}`;
  if (!why) return undefined;
  const command = settings.advice.patch(cluster, { networkPolicy: { enabled: false } });
  return {
    message: `pods of every namespace may read and write all keys, because ${why}`,
    remedies: [{ action: 'Allow that, or set spec.auth. To leave the cluster open', command }],
  };
}
