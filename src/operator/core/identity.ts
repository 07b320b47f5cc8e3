import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { maybeOrdinal } from '../resources/names.ts';
import { activeRestore } from './active-restore.ts';
import { plainUrl } from './member-plan.ts';
import type { Observed } from './observed.ts';
import type { MemberIdentity } from './state.ts';
import type { StepInput } from './step.ts';

/**
 * Returns a member's identity as its workload (StatefulSet) records it, or else as the status does.
 * The identity is derived from the name only for a new member, and for a member that 0.2.0 or
 * earlier started. Returns undefined for a member that the operator does not run, such as one added
 * with etcdctl.
 */
export function identityOf(
  input: Pick<StepInput, 'cluster' | 'settings'> & {
    readonly observed: Pick<Observed, 'workloads'>;
  },
  name: string,
): MemberIdentity | undefined {
  const { cluster, observed, settings } = input;
  const workload = observed.workloads.find(({ memberName }) => memberName === name);
  const recorded = recordedMember(cluster, name);
  const ordinal = workload?.ordinal ?? maybeOrdinal(cluster, name);
  const address =
    workload?.address ??
    recorded ??
    (ordinal === undefined ? undefined : settings.addresses.of(cluster, name, ordinal));
  return (
    address && {
      ordinal: ordinal ?? 0,
      workloadName: workload?.name ?? recorded?.workloadName ?? name,
      peerUrl: plainUrl(address.peerUrl),
      clientUrl: plainUrl(address.clientUrl),
    }
  );
}

/**
 * The member's identity as the status records it. The status is ignored during a restore, when it
 * describes the old cluster, whose members had the same names.
 */
export function recordedMember(cluster: EtcdCluster, name: string) {
  const members = activeRestore(cluster) === undefined ? cluster.status?.members : undefined;
  const { peerURL, clientURL, workload, volume } = members?.find((one) => one.name === name) ?? {};
  if (!peerURL || !clientURL || !workload) return undefined;
  return { peerUrl: peerURL, clientUrl: clientURL, workloadName: workload, volumeName: volume };
}
