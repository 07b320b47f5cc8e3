/** The default peer TLS, for a manifest without `spec.tls.peer`. */
import { defaultPeerTls, type TlsStage } from '../../api/cluster/tls.ts';
import { willRequireAuth } from '../../api/cluster/users.ts';
import type { Warning } from '../../api/cluster/warnings.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { volumeNamed } from '../../core/action.ts';
import { requestedRestore } from '../../core/active-restore.ts';
import { writeBlockingAlarm } from '../../core/alarms.ts';
import { stateOf } from '../../core/derive-state.ts';
import { isBeingTakenOver, takeoverPhaseOf } from '../../core/lifecycle.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { haltReasonOf, hasQuorum, isHealthy, voters } from '../../core/state.ts';
import {
  act,
  type PlanInput,
  type Reporter,
  type StepInput,
  subReconciler,
} from '../../core/step.ts';
import { hasSameSettings, lastGoodOf } from '../../core/template/last-good.ts';
import { commonStage, hasSecuredData, wantedStage } from '../../core/template/tls-stages.ts';
import { persistentWarning } from '../../core/warnings.ts';
import { peerSecretName } from '../../resources/tls-names.ts';
import { waitingReport, windowWait } from '../maintenance/windows.ts';
import { isPeerUnspecified, withPeerTls } from './secret-names.ts';

/**
 * Adds the default to the spec. It runs as `applyDefaults`, after the other features have prepared
 * the input, because it depends on whether an update is held back and on the members' reports.
 */
export function withDefaultPeers(input: StepInput): StepInput {
  const stage = isPeerUnspecified(input.cluster) ? defaultStage(input) : 'plain';
  if (stage === 'plain') return input;
  const peer = {
    ...defaultPeerTls,
    ...(stage === 'both' && { allowPlaintext: true as const }),
  };
  return { ...input, cluster: withPeerTls(input.cluster, peer) };
}

export const openPeerPort: Reporter = (input, outcome, { update }) => {
  const open = persistentWarning(input, 'PeerPortOpen', openPortWarning(input));
  if (wantedStage(input.cluster, 'peer') !== 'both' || update !== undefined) return open;
  const { conditions = [] } = waitingReport(outcome, `peer TLS waits for ${windowWait(input)}`);
  return { ...open, conditions };
};

/**
 * Returns what the peer port should accept under the default: `plain` connections, `tls`, or
 * `both`. The stage is read from the members' workloads and pods, so a cluster that has peer TLS
 * keeps it even if its status is lost.
 *
 * A plain cluster changes in two rounds of restarts. The first is part of an update and makes the
 * ports accept TLS too. It is undone if that update is rolled back or reverted. The second closes
 * the ports to plain text, and waits for a maintenance window.
 */
function defaultStage(input: StepInput): TlsStage {
  const { cluster, observed } = input;
  // During a takeover, members of the other StatefulSet may have to join, and they have no
  // certificate of ours.
  if (isBeingTakenOver(takeoverPhaseOf(cluster))) return 'plain';
  const [workloads = [], pods = []] = [observed.workloads, observed.pods].map((all) =>
    all.flatMap(({ tls, isBeingDeleted }) => (isBeingDeleted ? [] : (tls?.peer ?? 'plain'))),
  );
  if ([...workloads, ...pods].includes('tls')) return 'tls';
  if (workloads.length === 0) return startsSecured(input) ? 'tls' : 'plain';
  const isInData = hasSecuredData(input);
  if (!workloads.includes('both')) return isInData || beginsWithUpdate(input) ? 'tls' : 'plain';
  const good = lastGoodOf(cluster);
  const proven = good && (good.tls?.peer ?? 'plain');
  if (proven === 'plain' && !isInData && !isUpdating(input)) return 'plain';
  const isUnderWay = proven === 'plain' || proven === 'both';
  return isUnderWay && windowWait(input) !== undefined ? 'both' : 'tls';
}

/**
 * Whether a cluster without members starts with peer TLS. A new cluster does. If a status or
 * volumes show earlier data, the cluster starts as it last ran, because its peer URLs can change
 * only with a quorum. A wrong guess is corrected once the members have reported their URLs.
 */
function startsSecured({ cluster, observed }: StepInput): boolean {
  const { clusterID, tlsStages } = cluster.status ?? {};
  const volumes = [...observed.volumes.filter((one) => !one.isRetained), ...observed.keptVolumes];
  if ((tlsStages?.peer ?? 'plain') !== 'plain' || volumes.some((one) => one.hasPeerTls))
    return true;
  if (clusterID) return false;
  // The data folders of `etcd-ts up` do not record peer TLS. But an existing peer certificate shows
  // it, even if the status is lost.
  const isIssued = observed.tls?.secrets.some(
    ({ name, isOurs }) => isOurs && name === peerSecretName(cluster),
  );
  return volumes.length === 0 || isIssued === true;
}

function isUpdating({ requestedUpdate }: StepInput): boolean {
  return requestedUpdate?.isHeld === false && requestedUpdate.undone.length > 0;
}

/**
 * Whether the cluster should get peer TLS, because a plain peer port would bypass what protects the
 * client port. A cluster that was taken over from another StatefulSet always gets it, as a new
 * cluster does.
 */
function isDueForPeerTls(cluster: EtcdCluster): boolean {
  const isTakeover = cluster.status?.takeover?.source !== undefined;
  // The default client TLS admits everyone, so it protects nothing once auth is off.
  const { client } = cluster.spec.tls ?? {};
  return willRequireAuth(cluster) || (client !== undefined && !client.isDefault) || isTakeover;
}

/**
 * Whether an update is about to restart its first member, as planned work on a healthy cluster. An
 * update that repairs the cluster must not also depend on certificates, and a member that was added
 * by hand would have no certificate.
 */
function beginsWithUpdate(input: StepInput): boolean {
  const { cluster, observed } = input;
  const good = lastGoodOf(cluster);
  if (!good || !isDueForPeerTls(cluster) || !isUpdating(input) || windowWait(input)) return false;
  if (haltReasonOf(cluster) || cluster.spec.hibernate || requestedRestore(cluster)) return false;
  if (!observed.workloads.every(({ template }) => template && hasSameSettings(template, good)))
    return false;
  const state = stateOf(input);
  if (!hasQuorum(state) || state.isLoginRefused || writeBlockingAlarm(state)) return false;
  const hasForeign = state.members.some(({ listed, identity }) => listed && !identity);
  return !hasForeign && voters(state).every(isHealthy);
}

/**
 * The warning that the peer port is open. Undefined unless the cluster should have the default peer
 * TLS, and its port is not closed yet.
 */
export function openPortWarning(input: PlanInput): Omit<Warning, 'reason'> | undefined {
  const { cluster, settings, state } = input;
  const isHeld = wantedStage(cluster, 'peer') === 'both';
  const isWaiting = isPeerUnspecified(cluster) && isDueForPeerTls(cluster);
  if ((!isHeld && !isWaiting) || state.takeover === 'GivenBack') return undefined;
  const problem = 'the peer port is open: anyone who reaches it can read and write everything';
  if (isBeingTakenOver(state.takeover))
    return { message: `${problem}. It gets TLS after the takeover's finish` };
  const when = isHeld ? 'in the next maintenance window' : 'with the next update';
  const set = (enabled: boolean) => settings.advice.patch(cluster, { tls: { peer: { enabled } } });
  return {
    message: `${problem}. It is closed ${when}`,
    remedies: [
      { action: 'To close it now, with rolling restarts', command: set(true) },
      { action: 'To keep it open', command: set(false) },
    ],
  };
}

/**
 * Records in an annotation on each PersistentVolumeClaim whether its member has peer TLS. Claims
 * outlive the EtcdCluster, so they tell a later cluster whether to start with peer TLS. New claims
 * get the annotation when they are created.
 */
export const markVolumes = subReconciler({ order: 'Volumes', needs: ['disks'] }, (input) => {
  const { observed, state } = input;
  const isWanted = (state.tls.stages?.peer ?? 'plain') !== 'plain';
  // An update that waits for its turn has changed no member yet.
  const { workloads } = observed;
  const hasPeerTls = isWanted && (!workloads.length || commonStage(workloads, 'peer') !== 'plain');
  const actions = observed.volumes
    .filter((one) => one.hasPeerTls === !hasPeerTls && !one.isRetained && one.state !== 'deleting')
    .map((one) => ({ kind: 'mark-volume', ...volumeNamed(one), hasPeerTls }) as const)
    .filter((action) => !isBackingOff(input, action));
  return act('TrackingVolumes', actions);
});
