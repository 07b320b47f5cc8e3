import { withRemedies } from '../../api/conditions.ts';
import { type Action, event, volumeNamed, workloadNamed } from '../../core/action.ts';
import type { KeptVolume } from '../../core/observed/storage.ts';
import { phaseRequester } from '../../core/operations/request.ts';
import { isLost, quorumOf, voters } from '../../core/state.ts';
import { act, fail, proceed, type StepOutcome, subReconciler, waitFor } from '../../core/step.ts';
import { awaitChoice } from './outdated-volumes.ts';

/**
 * Adopts the volumes that an earlier cluster has left, when a cluster is recreated under its old
 * name. Names, claims and peer addresses are unchanged, so each member recognises its data. All
 * volumes are adopted before any member starts. Each is marked with its origin, so a restarted
 * operator adopts the rest of the same cluster.
 */
export const adoptVolumes = phaseRequester(
  { kind: 'Bootstrap', cause: 'KeptVolumes', phase: 'Waiting' },
  { order: 'Data', needs: ['disks'] },
  (input) => {
    const { cluster, observed, state } = input;
    const begun = observed.volumes.find(({ origin }) => origin !== '')?.origin;
    // A cluster with its own data adopts nothing. A status alone does not prove that it has any,
    // because a backup tool may have restored the object with an old status.
    const hasOwn =
      observed.workloads.length > 0 || (state.hasFormed && observed.volumes.length > 0);
    if (begun === undefined && hasOwn) return proceed;
    const kept = observed.keptVolumes.filter(
      ({ clusterUid }) => begun === undefined || clusterUid === begun,
    );
    if (kept.length === 0) return proceed;
    const origins = new Set(kept.map(({ clusterUid }) => clusterUid));
    if (origins.size > 1) return askWhich(cluster.metadata, kept, [...origins]);
    const used = kept.find(({ isInUse }) => isInUse);
    if (used !== undefined) {
      const message = `${used.name} is still used by ${used.memberName} of the cluster that left it`;
      return waitFor('AdoptingVolumes', message);
    }
    const choice = awaitChoice(input);
    if (choice !== undefined) return choice;
    const names = kept.map(({ name }) => name).join(', ');
    const { keptData } = observed;
    const doubt =
      keptData?.kind === 'unknown'
        ? `, without a comparison with the backups: ${keptData.why}`
        : '';
    const message = `adopted ${names}, which an earlier cluster left${doubt}`;
    const actions = kept.map((one): Action => ({ kind: 'adopt-volume', ...volumeNamed(one) }));
    return act('AdoptingVolumes', [...actions, event('Normal', 'VolumesAdopted', message)]);
  },
);

/**
 * A claim that was restored from a copy has a new UID, so its member counts as lost and is
 * replaced. That needs a quorum of other members. If the quorum itself runs on such claims, they
 * are accepted as the cluster's data.
 */
export const acceptRestoredClaims = subReconciler(
  { order: 'Volumes', needs: ['disks', 'quorum'] },
  ({ state }) => {
    const all = voters(state);
    if (all.filter((one) => !isLost(one)).length >= quorumOf(all.length)) return proceed;
    const actions = all.flatMap(({ name, workload, volume, listed, report }): Action[] => {
      if (!workload || volume?.state !== 'bound' || volume.id === workload.volumeId) return [];
      if (report?.memberList?.isConfirmed !== true || report.memberId !== listed?.id) return [];
      const message = `${name} votes from a restored ${volume.name}; writes since that copy may be lost`;
      return [
        { kind: 'record-volume', ...workloadNamed(workload), volumeId: volume.id },
        event('Warning', 'VolumesAdopted', message),
      ];
    });
    return act('AdoptingVolumes', actions);
  },
);

/** Asks the user to choose between earlier clusters, instead of starting an empty cluster. */
function askWhich(
  { namespace }: { readonly namespace: string },
  kept: readonly KeptVolume[],
  origins: readonly string[],
): StepOutcome {
  const groups = origins.map((uid) => {
    const names = kept.filter(({ clusterUid }) => clusterUid === uid).map(({ name }) => name);
    return `${names.join(', ')} (${uid})`;
  });
  const selector = `pvc -n ${namespace} -l etcd-ts.dev/cluster-uid=UID`;
  const message = `earlier clusters of this name left volumes: ${groups.join('; ')}. The cluster starts with the data of one of them when the others are deleted or set aside`;
  return withRemedies(fail('AdoptingVolumes', message), {
    action: 'To set those of one cluster aside',
    command: `kubectl label ${selector} etcd-ts.dev/retained=true`,
  });
}
