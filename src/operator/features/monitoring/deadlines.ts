import { isoSeconds } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { omitUndefined, toMs } from '../../api/schema.ts';
import type { StepInput } from '../../core/step.ts';
import { tlsSecret } from '../../resources/certificate-text.ts';
import { mountedSecrets, securedPorts } from '../tls/secret-names.ts';
import { overdueMs } from '../tls/validate-secret.ts';

/** A certificate's renewal counts as overdue at most this long before the certificate expires. */
const overdueMsMax = toMs('14d');
/** Keeps any backupMaxAge within the years that a status can hold. */
const backupAgeMsMax = toMs('100y');

/**
 * The times at which a backup and a certificate become overdue. Alerts compare them with the clock,
 * so the alerts fire even if the operator does nothing.
 */
export function deadlinesOf(input: StepInput, soFar: EtcdClusterStatus) {
  return omitUndefined({
    backupDueTime: backupDueTime(input, soFar),
    certificate: firstOverdue(input),
  });
}

/**
 * When the next backup is overdue. Only a cluster with an EtcdBackupSchedule has such a time. A
 * suspended schedule counts, because it may have been forgotten.
 */
function backupDueTime(
  { cluster, observed }: StepInput,
  soFar: EtcdClusterStatus,
): string | undefined {
  // An operator that has just started has not listed the schedules yet.
  if (observed.backups === undefined) return cluster.status?.monitoring?.backupDueTime;
  const { monitoring } = cluster.spec;
  const [scheduled] = observed.backups.schedules.map(({ metadata }) => metadata.createdAt).sort();
  if (scheduled === undefined || monitoring === undefined) return undefined;
  const sinceMs = Date.parse(soFar.backup?.lastSuccessful.time ?? scheduled) || 0;
  return isoSeconds(sinceMs + Math.min(toMs(monitoring.backupMaxAge), backupAgeMsMax));
}

function firstOverdue({ cluster, observed }: StepInput) {
  const all = securedPorts(cluster).flatMap(([port, { renewBeforeMs }]) =>
    mountedSecrets(cluster, port).flatMap(({ name: secret }) => {
      const { own } = tlsSecret(observed.tls?.secrets ?? [], secret);
      // TLSReady reports a certificate that is missing or unreadable.
      if (own === undefined) return [];
      const overdueTime = isoSeconds(overdueMs(own, Math.min(renewBeforeMs / 2, overdueMsMax)));
      return [{ secret, expiryTime: isoSeconds(own.validToDate.getTime()), overdueTime }];
    }),
  );
  return all.toSorted((a, b) => Date.parse(a.overdueTime) - Date.parse(b.overdueTime))[0];
}
