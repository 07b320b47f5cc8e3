/**
 * After a NOSPACE alarm, asks a member whether its database is filled by live keys or by old
 * revisions.
 */
import { methods } from '../../../../proto/generated/descriptors.ts';
import { alarmsIn } from '../../../core/alarms.ts';
import { type Observed, reportsIn } from '../../../core/observed.ts';
import type { ClientOf } from '../../../member-client/member-client.ts';
import type { StoreContents } from '../observed.ts';

/** The member answers at once with its last scan, and decides by itself when to scan again. */
export async function readContents(
  observed: Observed,
  clientOf: ClientOf,
): Promise<StoreContents | undefined> {
  const alarms = reportsIn(observed).flatMap(({ errors }) => alarmsIn(errors));
  if (!alarms.some(({ alarm }) => alarm === 'NOSPACE')) return undefined;
  const client = clientOf(servingNames(observed)[0] ?? '');
  const answer = await client?.read(methods.Top.Space, { depth: 1 }).catch(() => undefined);
  if (answer === undefined) return undefined;
  if (answer.report === undefined) return { kind: 'scanning' };
  const { liveBytes = 0, historyBytes = 0 } = answer.report.total ?? {};
  return { kind: 'scanned', liveShare: liveBytes / (liveBytes + historyBytes || 1) };
}

/**
 * The members with a quorum, the leader first. On any other member a login would only delay the
 * reconcile pass.
 */
export function servingNames({ views }: Observed): readonly string[] {
  return views
    .filter((view) => view.kind === 'reported')
    .filter(({ report }) => report.memberList?.isConfirmed && !report.isLoginRefused)
    .map(({ memberName, report }) => ({ memberName, leads: report.leader === report.memberId }))
    .sort((a, b) => Number(b.leads) - Number(a.leads))
    .map(({ memberName }) => memberName);
}
