/** EtcdBackups and schedules of the cluster `main`, as they report a destination. */
import type { HistorySummary } from '../../../src/base/reports/history-summary.ts';

const metadata = (name: string) => ({ metadata: { namespace: 'db', name } });
const destinationAt = (claimName: string) => ({ pvc: { claimName } });

export const atHour = (hour: number) => `2026-11-01T${String(hour).padStart(2, '0')}:00:00Z`;

/** The history with this number. It began empty, and its last change came at the same hour. */
export function historyOf(
  number: number,
  clusterID: string,
  revision: number,
  more: Partial<HistorySummary> = {},
): HistorySummary {
  const id = `000${number}abcd`;
  return { id, clusterID, began: 'founded', revision, time: atHour(number), ...more };
}

/** `histories` come oldest first. */
export function scheduleWith(
  histories: readonly HistorySummary[],
  { name = 'nightly', claim = 'backups', template = {} } = {},
) {
  const restorable = histories.map(({ id, clusterID, revision, time }) => ({
    history: id,
    clusterID,
    fromRevision: 1,
    fromTime: atHour(0),
    toRevision: revision,
    toTime: time,
  }));
  const run = { destination: destinationAt(claim), ...template };
  return {
    ...metadata(name),
    spec: { clusterRef: 'main', schedule: '@daily', continuous: {}, template: run },
    status: { continuous: { restorable, gaps: [], histories } },
  };
}

/** A snapshot of the end of `history`, whose status lists no histories. */
export function backupOf(name: string, history: HistorySummary, claim = 'backups') {
  const { clusterID, revision, time: savedTime } = history;
  return {
    ...metadata(name),
    spec: { clusterRef: 'main', destination: destinationAt(claim) },
    status: { phase: 'Completed', name, clusterID, revision, savedTime },
  };
}
