/**
 * Names the damaged databases in the status and in events. They belong to members, or are on the
 * volumes that were kept after their members were replaced.
 */

import type { Warning } from '../../api/cluster/warnings.ts';
import { event } from '../../core/action.ts';
import { formedClusterId } from '../../core/active-restore.ts';
import type { Reporter } from '../../core/step.ts';
import { keptVolumeRemedy, keptVolumes, lastCopyAdvice } from './damage-advice.ts';

export const reportDamage: Reporter = (input) => {
  const { cluster, state } = input;
  const found = state.members.flatMap(({ name: member, damage: finding }) =>
    finding === undefined
      ? []
      : [{ member, finding, message: `${member} has a damaged store: ${finding}` }],
  );
  const kept = keptVolumes(input);
  // Only a quorum can tell that a member has left, so the recorded damage is kept while there is no
  // quorum. A restore is the exception, because it ends all members.
  const mayReturn = state.list === undefined && formedClusterId(cluster) !== '';
  const unseen = cluster.status?.damagedStores?.filter(
    ({ member, keptVolume }) =>
      mayReturn && !keptVolume && !state.members.some(({ name }) => name === member),
  );
  const damagedStores = [
    ...(unseen ?? []),
    ...found.map(({ member, finding }) => ({ member, finding })),
    ...kept.map(({ memberName: member, damage: finding = '', name: keptVolume }) => ({
      member,
      finding,
      keptVolume,
    })),
  ];
  if (damagedStores.length === 0) return {};
  const warnings: readonly Warning[] = [
    ...found.map(({ member, message }) => ({ reason: 'StoreDamaged', member, message }) as const),
    ...kept.map(
      (volume): Warning => ({
        reason: 'DamagedVolumeKept',
        member: volume.memberName,
        message: `${volume.name} is kept, because the store of ${volume.memberName} was damaged: ${volume.damage}`,
        remedies: [keptVolumeRemedy(input, [volume])],
      }),
    ),
  ];
  const message = found.map((one) => one.message).join('; ');
  const news = found.filter((one) => !cluster.status?.warnings.includes(one.message));
  return {
    status: { damagedStores },
    conditions: [
      message
        ? { type: 'StorageHealthy', status: 'False', reason: 'StoreDamaged', message }
        : undefined,
    ],
    warnings,
    remedies: lastCopyAdvice(input)?.remedies ?? [],
    events: news.map((one) => event('Warning', 'StoreDamaged', one.message)),
  };
};
