/**
 * Formats remedies for the plugin's output. A remedy is a command that the operator suggests in the
 * status, for a problem that it cannot fix itself.
 */

import {
  acceptLossAnnotation,
  olderCopySuffix,
  recoverAnnotation,
} from '../operator/api/cluster/recovery.ts';
import { formatRemedy, type RemedyStatus } from '../operator/api/cluster/remedies.ts';
import { replaceAnnotation } from '../operator/core/operations/remedy.ts';
import { type Cluster, connectionFlags, kubectlCommand } from './cluster.ts';
import type { CommandContext } from './command.ts';

/** `next` has one command per line, each preceded by its purpose. */
export type Finding = { readonly what: string; readonly next?: string | undefined };

/** Groups remedies by problem. All remedies for one member count as one problem. */
export function remedyFindings(call: CommandContext, cluster: Cluster): readonly Finding[] {
  const { remedies = [] } = cluster.status;
  const problemOf = ({ member, problem }: RemedyStatus) =>
    remedies.find((first) => member !== undefined && first.member === member)?.problem ?? problem;
  return [...Map.groupBy(remedies, problemOf)].map(([what, group]) => {
    const lines = group.map((remedy) =>
      formatRemedy({ ...remedy, command: commandOf(call, cluster, remedy) }),
    );
    return { what, next: [...new Set(lines)].join('\n') };
  });
}

/** The warnings that no condition or remedy already reports. */
export function warningFindings(call: CommandContext, cluster: Cluster): readonly Finding[] {
  const { warningDetails = [], conditions, remedies: listed = [] } = cluster.status;
  return warningDetails.flatMap(({ reason, message, member, remedies = [] }) => {
    const isExplained = conditions.some(
      (one) => explained.includes(one.type) && one.status === 'False' && one.reason === reason,
    );
    const isListed = remedies.some(({ command }) => listed.some((one) => one.command === command));
    if (isExplained || isListed) return [];
    const lines = remedies.map(({ action, command }) => {
      const remedy = { cause: reason, command, member };
      return formatRemedy({ action, command: commandOf(call, cluster, remedy) });
    });
    return { what: message, next: lines.join('\n') || undefined };
  });
}

/** These conditions say more than a warning with the same reason. */
const explained: readonly string[] = ['Available', 'AuthReady'];

export function findingLines({ what, next }: Finding): readonly string[] {
  const commands = next?.split('\n') ?? [];
  // If `next` begins with a comment, it is a script, such as the steps of taking over another
  // StatefulSet. The problem is then printed first, as its heading.
  const hasHeading = next === undefined || next.startsWith('#');
  const lines = hasHeading ? [what, ...commands] : [...commands, `Why: ${what}`];
  return lines.map((line, at) => `${at === 0 ? '-' : ' '} ${line}`);
}

/** Prefers the plugin's own commands, which ask before they lose data, and wait for the result. */
function commandOf(
  call: CommandContext,
  { name, spec }: Cluster,
  { cause, command, member }: Pick<RemedyStatus, 'cause' | 'command' | 'member'>,
): string {
  if (command.includes(recoverAnnotation)) {
    const flags = command.endsWith(olderCopySuffix) ? ['--from-older-copy'] : [];
    return kubectlCommand(call, 'etcd recover', name, ...flags);
  }
  if (command.includes(acceptLossAnnotation))
    return kubectlCommand(call, 'etcd recover', name, '--acknowledge');
  if (command.includes(replaceAnnotation) && member)
    return kubectlCommand(call, 'etcd replace', name, member);
  if (/"promote":\{[^}]*"force":true/.test(command))
    return kubectlCommand(call, 'etcd promote', name, '--force');
  if (command.includes('"promote":{"attempt"')) {
    const users = spec.replica?.promote?.acknowledgeUsers;
    const flags = users ? [`--acknowledge-users=${users}`] : [];
    return kubectlCommand(call, 'etcd promote', name, ...flags);
  }
  if (cause === 'Hibernated') return kubectlCommand(call, 'etcd wake', name);
  return withConnection(call, command);
}

/**
 * Adds the user's connection flags to each kubectl command. The operator does not know the user's
 * context, and `kubectl delete node` must not reach another Kubernetes cluster.
 */
export function withConnection(call: CommandContext, command: string): string {
  return command.replace(/(?<=^|&& )kubectl (etcd )?\S+/g, (verb) =>
    [verb, ...connectionFlags(call)].join(' '),
  );
}
