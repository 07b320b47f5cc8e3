/**
 * The commands that the status suggests for a replica cluster that does not follow its source
 * cluster. They depend on a reason code from the follower, the process that replays the source's
 * changes.
 */
import type { Suggestion } from '../../api/cluster/remedies.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import { reseedRemedy } from '../../core/restore-advice.ts';
import type { PlanInput } from '../../core/step.ts';

/**
 * For each reason code, when the right remedy is to copy the source afresh. A later release may
 * have further codes.
 */
const reseedConditions: Readonly<Record<string, string>> = {
  Gap: 'once the source keeps its history for longer than the follower may be away',
  OtherHistory: "if the source's present data is the one to keep",
  WrongHash:
    'only if "etcdctl endpoint hashkv --cluster" shows that the members of the source agree',
  TooLarge: 'once no client of the source changes that much in one revision',
  OtherCluster: 'if the source was restored or rebuilt, and its data is the one to keep',
};

/** After these stops, the replica may have writes that the source has lost. */
const mayBeAhead = ['OtherHistory', 'OtherCluster'];

export function stopRemedies(input: PlanInput, reason: string): readonly Suggestion[] {
  const { cluster, settings } = input;
  const promote = { clusterID: formedClusterId(cluster), force: true };
  // Both commands need the cluster ID. With adopted volumes, it is recorded only a reconcile pass
  // later.
  if (promote.clusterID === '') return [];
  const { action, command } = reseedRemedy(input, 'its data');
  const when = Object.hasOwn(reseedConditions, reason) ? `, ${reseedConditions[reason]}` : '';
  const lost = mayBeAhead.includes(reason) ? ', or has lost writes that you need' : '';
  return [
    { action: `${action}${when}`, command },
    {
      action: `Only if the source is lost${lost}, go on with this data`,
      command: settings.advice.patch(cluster, { replica: { promote, reseeds: null } }),
    },
  ];
}

/** `reason` is empty if the follower has given none. */
export function problemRemedies(input: PlanInput, reason: string): readonly Suggestion[] {
  const { cluster, settings } = input;
  const edit = (action: string) => ({ action, command: settings.advice.edit(cluster) });
  if (reason === 'OtherCluster')
    return [
      edit('If the address is wrong, correct spec.replica.source.endpoints'),
      ...stopRemedies(input, reason),
    ];
  if (reason === 'UnfitSource')
    return [
      edit(
        "Name the source's members in spec.replica.source.endpoints, or a balancer of connections",
      ),
    ];
  if (reason !== 'LoginRefused')
    return [edit('Repair the source or the way to it, or correct spec.replica and its Secrets')];
  const { rootPasswordSecretRef: secret, rootPasswordFile } = cluster.spec.replica?.source ?? {};
  const place = secret ? `Secret ${secret.name}` : rootPasswordFile;
  const user = 'a user with the role root in spec.replica.source';
  return [
    edit(
      place ? `Copy the source's current password to ${place}, or name ${user}` : `Name ${user}`,
    ),
  ];
}
