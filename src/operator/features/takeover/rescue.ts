/**
 * The recovery steps for a takeover that has lost its quorum. A takeover migrates an existing etcd
 * StatefulSet to the operator. These steps apply if none of the operator's new members has data to
 * recover from.
 */

import { inShell } from '../../../base/text/in-shell.ts';
import type { EtcdBackup } from '../../api/backup/etcd-backup.ts';
import type { Suggestion } from '../../api/cluster/remedies.ts';
import type { Source } from '../../api/cluster/takeover.ts';
import { conditionIn, remediesFor, withMessage, withRemedies } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { needsRestore } from '../../core/lost-data.ts';
import { newestList, reportsIn } from '../../core/observed.ts';
import { restoreSuggestions } from '../../core/restore-advice.ts';
import { firstBy, isLost, type MemberState, quorumOf, recordedVoters } from '../../core/state.ts';
import type { PlanInput, Report } from '../../core/step.ts';
import { hasOldPassword } from './inherited-spec.ts';
import { oldName } from './names.ts';
import { finishCommands } from './what-next.ts';

/** Reports the steps at once if the quorum is permanently lost, and otherwise after a delay. */
export function rescueReport(input: PlanInput, source: Source, soFar: EtcdClusterStatus): Report {
  const reason = needsRestore;
  // The status may have missed the last promotion, which the survivors' own list has.
  const list = newestList(reportsIn(input.observed));
  const voters = list
    ? soFar.members.filter(({ name }) =>
        list.some((listed) => listed.name === name && !listed.isLearner),
      )
    : recordedVoters(soFar);
  const lost = voters.filter(({ state }) => state === 'Lost').map(({ name }) => name);
  // A new member that still has its data may yet be offered for a recovery, which loses less.
  const hasOwnSurvivor = voters.some(({ workload, state }) => workload && state !== 'Lost');
  if (lost.length > 0 && voters.length - lost.length < quorumOf(voters.length) && !hasOwnSurvivor) {
    const message = `the quorum is permanently lost: the data of ${lost.join(', ')} is gone, and the operator cannot restart an old member alone`;
    const cause = withRemedies({ reason, message }, ...rescueSteps(input, source, true));
    return {
      conditions: [
        ...withMessage(soFar, 'QuorumLost', cause.message),
        { type: 'QuorumLost', status: 'True', ...cause },
      ],
    };
  }
  const sinceMs = Date.parse(conditionIn(soFar, 'Available')?.lastTransitionTime ?? '');
  if (input.nowMs - sinceMs < patienceMs) return {};
  const message = 'the takeover has no quorum, and no recovery is offered';
  return { remedies: remediesFor({ reason, message }, ...rescueSteps(input, source, false)) };
}

/**
 * The delay before the steps are reported. It is enough for pods to restart, and for surviving
 * members to report their logs.
 */
const patienceMs = 60_000;

/**
 * Suggests only the next step: save the survivors' data, then ask for the restore, then let it
 * begin. So no command names a backup that does not exist yet, and the old pods stay until there is
 * a backup to restore.
 */
function rescueSteps(
  input: PlanInput,
  source: Source,
  isPermanent: boolean,
): readonly Suggestion[] {
  const { cluster, observed, state } = input;
  if (isRestoreAsked(input)) {
    const action = 'To let the restore begin, which rules out a rollback and keeps the old volumes';
    const command = finishCommands(cluster, source).join(' && ');
    return [{ object: `statefulset/${source.name}`, action, command }];
  }
  const when = isPermanent ? '' : 'Only if the quorum cannot return. ';
  const survivors = state.members.filter((one) => one.report && !isLost(one));
  const best = firstBy(survivors, ({ report }) => report?.raftIndex ?? 0);
  const saved = (observed.backups?.backups ?? [])
    .filter(({ status }) => status?.phase === 'Completed')
    .filter(({ status }) => status?.clusterID === cluster.status?.clusterID)
    .toSorted((a, b) => (a.status?.revision ?? 0) - (b.status?.revision ?? 0))
    .at(-1);
  const revision = best?.report?.revision ?? 0;
  if (saved && revision > 0 && (saved.status?.revision ?? 0) >= revision)
    return [
      restoringFrom(
        input,
        saved,
        `${when}EtcdBackup ${saved.metadata.name} has the data of ${best?.name}. Ask for the restore`,
      ),
    ];
  // The restore begins only with the last step, so the kubectl plugin must not wait for it.
  const older = restoreSuggestions(input).map(({ action, command }) => ({
    action: when + action,
    command: `${command} --wait=false`,
  }));
  if (best === undefined) {
    const silent = state.members.filter((one) => !isLost(one)).map(({ name }) => name);
    const keep =
      silent.length > 0 ? `${silent.join(', ')} may still have the data: keep their volumes. ` : '';
    const [
      step = suggestRestore(input, `${when}There is no EtcdBackup. If you have another backup,`),
    ] = older;
    return [{ ...step, action: keep + step.action }];
  }
  // Without a leader, etcd lets no client log in. The operator may still have an earlier token.
  const canSave = !hasOldPassword(cluster) && survivors.some(({ report }) => !report?.lacksLogin);
  const steps = canSave
    ? [suggestBackup(input, saved !== undefined)]
    : suggestFileCopy(input, source, survivors);
  return [...steps, ...older];
}

/**
 * This reads the stored manifest, because the reconcile pass does not see `spec.restore` before the
 * takeover is finished.
 */
function isRestoreAsked({ cluster, observed }: PlanInput): boolean {
  const replaces = observed.takeover?.stored?.spec?.restore?.replaces;
  return replaces !== undefined && replaces === cluster.status?.clusterID;
}

function suggestBackup({ cluster, observed, settings }: PlanInput, hasBackup: boolean): Suggestion {
  const { namespace, name } = cluster.metadata;
  const { backups = [], schedules = [] } = observed.backups ?? {};
  const find = (wanted: string) => backups.find(({ metadata }) => metadata.name === wanted);
  const isOver = (wanted: string) =>
    ['Completed', 'Failed'].includes(find(wanted)?.status?.phase ?? '');
  let saved = `${name}-rescue`;
  for (let at = 2; isOver(saved); at += 1) saved = `${name}-rescue-${at}`;
  const object = `etcdbackup/${saved}`;
  if (find(saved) !== undefined) {
    const action = `Wait for EtcdBackup ${saved}, which saves the data of the best survivor`;
    return { object, action, command: settings.advice.describe(cluster, object) };
  }
  const place = hasBackup || schedules.length > 0 ? '' : ' --to pvc://CLAIM';
  return {
    object,
    action: 'First save the data of the best survivor. The status then gives the next step',
    command: `kubectl etcd backup -n ${namespace} ${name} --name ${saved}${place}`,
  };
}

/** A member without a leader applies nothing, so a copy of its database file is consistent. */
function suggestFileCopy(
  input: PlanInput,
  source: Source,
  survivors: readonly MemberState[],
): readonly Suggestion[] {
  const { namespace, name } = input.cluster.metadata;
  const old = survivors.filter((one) => one.old);
  const best = firstBy(old, ({ report }) => report?.raftIndex ?? 0);
  const names = survivors.map((one) => one.name).join(', ');
  const why =
    `The data is still on ${names}, but without a quorum no backup can log in. ` +
    `Keep StatefulSet ${source.name} and all volumes`;
  if (best === undefined) return [suggestRestore(input, `${why}. If you have a backup,`)];
  const pod = best.pod?.name ?? best.name;
  const file = `${source.dataDir.replaceAll(oldName(source, 0), best.name)}/member/snap/db`;
  const words = [pod, '-c', source.container, '--', 'cat', file].map(inShell).join(' ');
  return [
    {
      object: `pod/${pod}`,
      action: `${why}, and copy the database of ${best.name}`,
      command: `kubectl exec -n ${namespace} ${words} > ${name}-rescue.db`,
    },
    suggestRestore(input, `Then make a backup of that file (${guide}), and`),
  ];
}

const guide = 'docs/guides/takeover.md#saving-a-survivor-without-a-login';

function suggestRestore({ cluster, settings }: PlanInput, lead: string): Suggestion {
  return {
    action: `${lead} name it in spec.restore, with replaces: "${cluster.status?.clusterID}"`,
    command: settings.advice.edit(cluster),
  };
}

function restoringFrom(
  input: PlanInput,
  { metadata, status }: EtcdBackup,
  action: string,
): Suggestion {
  const key = status?.encrypted ? ['--identity-secret', 'SECRET'] : [];
  const flags = ['--backup', metadata.name, ...key];
  return { action, command: `${input.settings.advice.restore(input.cluster, flags)} --wait=false` };
}
