import type { BackupDestination } from '../../api/backup/backup-destination.ts';
import { warn } from '../../api/cluster/warnings.ts';
import type { Reporter } from '../../core/step.ts';
import { flows } from './flows.ts';
import { pendingRestore } from './network-policy.ts';

const reason = 'BucketPortBlocked';
const defaultPorts = flows.flatMap(({ to, ports }) => (to === 'objectStorage' ? ports : []));

/**
 * Warns if the default egress rule lacks the port of a bucket. The operator cannot open that port
 * by itself: a policy needs the port of the pod, and the URL may have that of a Service.
 */
export const blockedBuckets: Reporter = ({ cluster, observed: { backups }, settings }) => {
  const { enabled, egress } = cluster.spec.networkPolicy ?? {};
  if (!enabled || !egress || egress.objectStorage || !settings.operatorNamespace) return {};
  const source = pendingRestore(cluster)?.place;
  const messages = [
    ...(source && 'place' in source ? blocked('the restore', source) : []),
    // An operator that has just started has not listed the schedules yet.
    ...(backups?.schedules.flatMap(({ metadata, run }) =>
      blocked(`EtcdBackupSchedule ${metadata.name}`, run.destination),
    ) ??
      cluster.status?.warningDetails?.flatMap((one) =>
        one.reason === reason ? one.message : [],
      ) ??
      []),
  ];
  return { warnings: warn(reason, ...new Set(messages)) };
};

function blocked(subject: string, { place }: BackupDestination): readonly string[] {
  const url = place.kind === 'pvc' ? null : URL.parse(place.proxy?.url ?? place.endpoint ?? '');
  if (url === null) return [];
  const port = Number(url.port || (url.protocol === 'http:' ? 80 : 443));
  if (defaultPorts.includes(port)) return [];
  return [
    `${subject} needs port ${port} of ${url.hostname}, but the network policy allows only port ` +
      `${defaultPorts.join(', ')}: set spec.networkPolicy.egress.objectStorage`,
  ];
}
