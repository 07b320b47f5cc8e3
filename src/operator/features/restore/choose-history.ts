import { describeHistory } from '../../../base/history-summary.ts';
import { type Cause, withRemedies } from '../../api/conditions.ts';
import { activeRestore } from '../../core/active-restore.ts';
import type { PlanInput } from '../../core/step.ts';

/** The first member restores nothing while the manifest fits several histories. A person chooses. */
export function ambiguousRestore({ cluster, observed, settings }: PlanInput): Cause | undefined {
  const { restoreChoices: choices } = observed.instances.find((one) => one.restoreChoices) ?? {};
  if (choices === undefined || choices.length === 0) return undefined;
  const isInPlace = activeRestore(cluster) !== undefined;
  const field = isInPlace ? 'spec.restore' : 'spec.bootstrap.restore';
  const message = `several histories fit, so nothing is restored: choose ${field}.history`;
  const suggestions = choices.map(({ history, toRevision }) => {
    const restore = { history: history.id, ...(toRevision && { toRevision, toTime: null }) };
    const point = toRevision ? `revision ${toRevision} of ` : '';
    return {
      action: `To restore ${point}${describeHistory(history)}`,
      command: settings.advice.patch(cluster, isInPlace ? { restore } : { bootstrap: { restore } }),
    };
  });
  return withRemedies({ reason: 'Bootstrapping', message }, ...suggestions);
}
