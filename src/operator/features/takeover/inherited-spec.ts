/**
 * Derives a cluster's spec during and after a takeover, which migrates an existing etcd StatefulSet
 * to the operator. The source is the record of that StatefulSet, and its members are the old
 * members.
 */

import { bytesOf } from '../../../base/text/quantity.ts';
import { compactionOptions } from '../../api/cluster/maintenance.ts';
import type { Phase, Source, TakeoverStatus } from '../../api/cluster/takeover.ts';
import { type PortTls, type TlsPort, tlsFields } from '../../api/cluster/tls.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isMoving } from '../../core/state.ts';
import { anyMemberHost } from '../../resources/tls-names.ts';
import { holdVersionOption, ownNames, tokenKeysPath } from './names.ts';

type Spec = EtcdCluster['spec'];

export function takeoverOf({ status }: EtcdCluster): TakeoverStatus | undefined {
  return status?.takeover as TakeoverStatus | undefined;
}

export function isTerminalPhase(phase: Phase): boolean {
  return phase === 'Finished' || phase === 'GivenBack';
}

/** Whether the old installation had a password for root, which backups then need. */
export function hasOldPassword(cluster: EtcdCluster): boolean {
  return takeoverOf(cluster)?.source?.copies[ownNames(cluster).root] !== undefined;
}

/**
 * The cluster as every other feature sees it: the source's settings are defaults for the spec, and
 * settings that would disconnect old and new members are dropped. Other clusters are unchanged.
 */
export function withInheritedSpec(cluster: EtcdCluster): EtcdCluster {
  const { source, phase = 'Planned' } = takeoverOf(cluster) ?? {};
  if (source === undefined) return cluster;
  const { tls: _, ...given } = cluster.spec;
  const { auth, restore, ...held } = given;
  const { hibernate, fencedMembers, networkPolicy, ...rest } = held;
  const [peer, client] = (['peer', 'client'] as const).map((one) =>
    portOf(cluster, source, phase, one),
  );
  const { clusterDomain, isPeerDisabled } = cluster.spec.tls ?? {};
  const postponed = {
    // The old members could not return to a restored cluster, and their scripts could not log in.
    ...(phase !== 'Finished' && { auth, restore }),
    ...(isMoving(phase) && {
      hibernate,
      fencedMembers: fencedMembers?.length,
      networkPolicy,
    }),
    'tls.peer': peer ? isPeerDisabled : cluster.spec.tls?.peer,
    'tls.client': !client && cluster.spec.tls?.client,
  };
  const spec: Spec = {
    // While members move, the size is at least two. With two new voters, an old voter can stop
    // without costing the quorum.
    ...(isMoving(phase)
      ? { ...rest, size: Math.max(given.size, source.members.length, 2) }
      : phase === 'Finished'
        ? given
        : held),
    ...((peer ?? client ?? isPeerDisabled) && {
      tls: { clusterDomain, peer, client, ...(isPeerDisabled && { isPeerDisabled }) },
    }),
    etcdOptions: [
      ...source.options,
      ...given.etcdOptions,
      ...(phase === 'Finished' ? [] : holding(cluster, source)),
    ],
    podTemplate: podTemplateOf(cluster, source),
    storageSpec: storageOf(given.storageSpec, source, phase),
  };
  const warnings = Object.entries(postponed).flatMap(([field, value]) =>
    value ? [`spec.${field} has no effect while the takeover is ${phase}`] : [],
  );
  const [asked, size] = [given, spec].map(({ storageSpec }) => storageSpec.volumeSizeRequest);
  if (asked !== size)
    warnings.push(
      `the takeover gives the volumes ${size}, not ${asked}: put that into spec.storageSpec.volumeSizeRequest`,
    );
  // If the EtcdCluster is deleted during the takeover, the etcd is first given back to the old
  // StatefulSet. That needs all the usual steps, so the deletion is hidden from them.
  const metadata = {
    ...cluster.metadata,
    isBeingDeleted: cluster.metadata.isBeingDeleted && isTerminalPhase(phase),
  };
  return { ...cluster, metadata, spec, warnings: [...cluster.warnings, ...warnings] };
}

/**
 * The inherited settings that a manifest can hold. Keys and certificates stay in `status.takeover`.
 */
export function inheritedSpecOf({ spec }: EtcdCluster, source: Source): object {
  const { storageClassName, volumeSizeRequest } = storageOf(spec.storageSpec, source, 'Planned');
  const options = source.options.filter((one) => !one.startsWith('--auth-token='));
  const written = spec.etcdOptions.filter((one) => !compactionOptions(spec).includes(one));
  return {
    ...(options.length > 0 && { etcdOptions: [...options, ...written] }),
    ...(Object.keys(source.pod).length > 0 && { podTemplate: { spec: source.pod } }),
    storageSpec: { storageClassName, volumeSizeRequest },
  };
}

/** The etcd flags that let the old members stay in the cluster, or join it again. */
function holding(cluster: EtcdCluster, { tls: { peer } }: Source): readonly string[] {
  const allowed = peer
    ? [`--peer-cert-allowed-hostname=${anyMemberHost(cluster)},${peer.serverName}`]
    : [];
  return [holdVersionOption, ...allowed];
}

function portOf(
  cluster: EtcdCluster,
  source: Source,
  phase: Phase,
  port: TlsPort,
): PortTls | undefined {
  const [given, old] = [cluster.spec.tls?.[port], source.tls[port]];
  if (port === 'peer' && phase === 'Finished' && cluster.spec.tls?.isPeerDisabled) return undefined;
  if (old === undefined) return phase === 'Finished' ? given : undefined;
  const auto = { authoritySecret: ownNames(cluster)[port] };
  const own = given ?? tlsFields.spec.tls.parse({ [port]: { auto } })[port];
  return (
    own && {
      ...own,
      clientCertAuth: own.clientCertAuth || old.clientCertAuth,
      commonName: old.commonName ?? own.commonName,
      extraNames: [...own.extraNames, ...(port === 'client' ? old.hosts : [])],
    }
  );
}

function podTemplateOf(cluster: EtcdCluster, source: Source): Spec['podTemplate'] {
  const { metadata, spec } = cluster.spec.podTemplate;
  const secretName = ownNames(cluster).tokenKeys;
  const name = 'token-keys';
  const keys = source.copies[secretName] && {
    volumes: [...(spec.volumes ?? []), { name, secret: { secretName, defaultMode: 0o440 } }],
    volumeMounts: [
      ...(spec.volumeMounts ?? []),
      { name, mountPath: tokenKeysPath, readOnly: true },
    ],
  };
  return { metadata, spec: { ...source.pod, ...spec, ...keys } };
}

function storageOf(
  given: Spec['storageSpec'],
  { volume }: Source,
  phase: Phase,
): Spec['storageSpec'] {
  const isAsConfirmed =
    (volume.confirmedSize ?? given.volumeSizeRequest) === given.volumeSizeRequest;
  const isSettled = phase === 'Held' || phase === 'Finished';
  return {
    ...given,
    storageClassName: given.storageClassName ?? volume.className,
    ...(isAsConfirmed &&
      bytesOf(volume.size) > bytesOf(given.volumeSizeRequest) && {
        volumeSizeRequest: volume.size,
      }),
    retentionPolicy: {
      whenDeleted: phase === 'Finished' ? given.retentionPolicy.whenDeleted : 'Retain',
      whenScaled: isSettled ? given.retentionPolicy.whenScaled : 'Retain',
    },
  };
}
