/**
 * How each field of `podTemplate.spec` is treated for members, for backup pods, and when an
 * existing etcd StatefulSet is taken over. A field without a row does not compile.
 */
import type { EtcdCluster } from '../api/etcd-cluster.ts';

type PodSettings = EtcdCluster['spec']['podTemplate']['spec'];

/**
 * - `copied`: `copiedSettings` passes the field on as it is.
 * - `adapted`: other code merges the field with defaults, or moves it to or from a container.
 * - `omitted`: backup pods have their own setting or none, and a takeover lists the field as
 *   dropped.
 */
type Treatment = 'copied' | 'adapted' | 'omitted';

type Row = {
  readonly members: Exclude<Treatment, 'omitted'>;
  readonly backups: Treatment;
  /** How the field passes from the pods that are taken over to the new members. */
  readonly takeover: Treatment;
};

const everywhere: Row = { members: 'copied', backups: 'copied', takeover: 'copied' };
const membersOnly: Row = { members: 'adapted', backups: 'omitted', takeover: 'omitted' };

const podFields: Readonly<Record<keyof PodSettings, Row>> = {
  nodeSelector: everywhere,
  tolerations: everywhere,
  priorityClassName: everywhere,
  schedulerName: everywhere,
  imagePullSecrets: everywhere,
  runtimeClassName: everywhere,
  hostUsers: everywhere,
  dnsPolicy: everywhere,
  dnsConfig: everywhere,
  affinity: { ...membersOnly, takeover: 'adapted' },
  resources: { ...membersOnly, takeover: 'adapted' },
  imagePullPolicy: { ...membersOnly, backups: 'adapted' },
  securityContext: { ...membersOnly, backups: 'adapted' },
  topologySpreadConstraints: membersOnly,
  serviceAccountName: membersOnly,
  env: membersOnly,
  volumeMounts: membersOnly,
  volumes: membersOnly,
  sidecars: membersOnly,
};

/**
 * The fields of `spec` that are `copied` in this column. As in Kubernetes, an empty name counts as
 * unset.
 */
export function copiedSettings(
  column: keyof Row,
  spec: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(podFields)
      .filter(([field, row]) => row[column] === 'copied' && (spec[field] ?? '') !== '')
      .map(([field]) => [field, spec[field]]),
  );
}
