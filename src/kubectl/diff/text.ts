/** The text form of `kubectl etcd diff`. */

import { describeClient, describeRisks } from '../../operator/features/clients/at-risk.ts';
import type { Difference } from './compare.ts';
import type { MemberEffect } from './effects.ts';

const writesTexts = {
  continue: 'continue',
  pause: 'pause while too few members run, and then resume',
  stop: 'are not possible afterwards',
  start: 'are possible afterwards',
  refused: 'are refused, because the cluster is a replica',
};

const volumeTexts = {
  delete: 'deleted',
  retain: 'kept, but no longer used',
  expand: 'expanded',
  adopt: 'adopted with their data',
  deleteWithCluster: 'deleted with the cluster from now on',
};

export function renderDifference(difference: Difference): readonly string[] {
  const { kind, namespace, name, change, fields, members, writes, refusals, notes } = difference;
  if (change === 'none') return [];
  const headings = {
    create: 'is created',
    update: fields.length > 0 ? `changes in ${fields.join(', ')}` : 'may change',
    unknown: 'was not compared; use kubectl diff',
  };
  const sections = {
    Removed: removalTexts(difference),
    Refused: refusals,
    Members: members && orElse(members.map(memberText), 'none restarts, moves or leaves'),
    Writes: writes && [writesTexts[writes]],
    Data: members && dataTexts(difference),
    'Cut off': clientTexts(difference),
    Check: accessTexts(difference),
    Notes: notes,
  };
  return [
    `${kind} ${namespace ? `${namespace}/` : ''}${name} ${headings[change]}`,
    ...Object.entries(sections).flatMap(([title, lines = []]) =>
      lines.map((line, at) => `  ${(at === 0 ? title : '').padEnd(9)}${line}`),
    ),
  ];
}

function removalTexts({ removals }: Difference): readonly string[] | undefined {
  return (
    removals && [
      ...removals.map(
        ({ manager, fields }) => `${fields.join(', ')}: set by ${manager}, and not in the manifest`,
      ),
      'the real apply may remove these fields, and there is no forecast for that',
      'for one, run diff as they were applied: client-side, or with --server-side --field-manager=NAME',
    ]
  );
}

function accessTexts({ possiblyAffected }: Difference): readonly string[] | undefined {
  if (possiblyAffected === undefined) return undefined;
  const { by, clients } = possiblyAffected;
  const named = clients.map(describeClient).join(', ');
  return [
    `diff cannot tell which clients still connect after this change of ${by.join(' and ')}`,
    named ? `possibly affected: ${named}` : 'no member has reported a connected client',
  ];
}

function memberText({ name, action, successor, message }: MemberEffect): string {
  if (action === 'move') return `${name} moves: ${successor} joins and replaces it`;
  return `${name} ${action}s${message ? `: ${message.replace(`${name} gets `, '')}` : ''}`;
}

function dataTexts({ volumes = [], dataLoss = [] }: Difference): readonly string[] {
  const claims = [...Map.groupBy(volumes, ({ action }) => action)].map(
    ([action, all]) => `PVCs ${volumeTexts[action]}: ${all.map(({ name }) => name).join(', ')}`,
  );
  return [...orElse(dataLoss, 'no key is lost'), ...claims];
}

function clientTexts({ clients, unaskedMembers = [] }: Difference): readonly string[] | undefined {
  const unknown = `not known for ${unaskedMembers.join(', ')}: no answer`;
  const lines = [...describeRisks(clients ?? []), ...(unaskedMembers.length > 0 ? [unknown] : [])];
  return clients && orElse(lines, 'no connected client lacks the protocol or credentials');
}

function orElse(lines: readonly string[], none: string): readonly string[] {
  return lines.length > 0 ? lines : [none];
}
