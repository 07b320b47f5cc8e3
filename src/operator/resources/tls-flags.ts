import type { V1EnvVar, V1Volume, V1VolumeMount } from '@kubernetes/client-node';
import { ownUserAgent, userAgentVariable } from '../../base/reports/client-summary.ts';
import type { TlsPort, TlsStage } from '../api/cluster/tls.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { MemberTls } from '../core/member-plan.ts';
import { ports } from './names.ts';
import {
  anyMemberHost,
  peerSecretName,
  serverSecretName,
  tlsFiles,
  tlsMountPath,
} from './tls-names.ts';

/** The flags, volumes and variables that give a member its certificates; empty without TLS. */

export function tlsFlags(
  cluster: EtcdCluster,
  tls: MemberTls | undefined,
  folderOf: (port: TlsPort) => string = tlsMountPath,
): readonly string[] {
  const file = (port: TlsPort, name: keyof typeof tlsFiles): string =>
    `${folderOf(port)}/${tlsFiles[name]}`;
  return portsOf(tls).flatMap((port) => {
    const prefix = port === 'peer' ? '--peer-' : '--';
    const pair = [
      `${prefix}cert-file=${file(port, 'certificate')}`,
      `${prefix}key-file=${file(port, 'key')}`,
    ];
    const asks = port === 'peer' || tls?.clientCertAuth === true;
    const ca = [
      `${prefix}trusted-ca-file=${file(port, 'caBundle')}`,
      `${prefix}client-cert-auth=true`,
    ];
    return [
      ...pair,
      ...(asks ? ca : []),
      // The CA may sign for other workloads too, so the certificate's name must prove membership.
      // The peer's address cannot, because a new pod's address is not in DNS yet.
      ...(port === 'peer'
        ? [
            `--peer-cert-allowed-hostname=${anyMemberHost(cluster)}`,
            '--peer-skip-client-san-verification=true',
          ]
        : []),
    ];
  });
}

export function tlsVolumes(cluster: EtcdCluster, tls: MemberTls | undefined): V1Volume[] {
  return portsOf(tls).map((port) => ({
    name: volumeName(port),
    secret: {
      secretName: port === 'peer' ? peerSecretName(cluster) : serverSecretName(cluster),
      // Readable by the pod's group, to which the process belongs.
      defaultMode: 0o440,
    },
  }));
}

/** Mounts whole folders, because kubelet never refreshes a file that is mounted alone. */
export function tlsMounts(tls: MemberTls | undefined): V1VolumeMount[] {
  return portsOf(tls).map((port) => ({
    name: volumeName(port),
    mountPath: tlsMountPath(port),
    readOnly: true,
  }));
}

/**
 * Lets `kubectl exec POD -- etcd-ts ctl …` reach the member without flags. That command's protocol
 * and certificate change together with the member's. So it sends the operator's user agent, and
 * does not count as a client that a TLS change must wait for.
 */
export function clientEnvironment(tls: MemberTls | undefined): V1EnvVar[] {
  const userAgent = { name: userAgentVariable, value: ownUserAgent };
  if (tls?.client !== 'tls') return [userAgent];
  const endpoints = { name: 'ETCDCTL_ENDPOINTS', value: `https://localhost:${ports.client}` };
  return [userAgent, endpoints, ...certificateEnvironment()];
}

/** Points `etcd-ts ctl` and the backups at the mounted certificate of the client port. */
export function certificateEnvironment(): readonly V1EnvVar[] {
  const folder = tlsMountPath('client');
  return [
    { name: 'ETCDCTL_CACERT', value: `${folder}/${tlsFiles.caBundle}` },
    { name: 'ETCDCTL_CERT', value: `${folder}/${tlsFiles.certificate}` },
    { name: 'ETCDCTL_KEY', value: `${folder}/${tlsFiles.key}` },
  ];
}

function portsOf(tls: MemberTls | undefined): readonly TlsPort[] {
  return (['peer', 'client'] as const).filter((port) => (tls?.[port] ?? 'plain') !== 'plain');
}

function volumeName(port: TlsPort): string {
  return `${port}-tls`;
}

/** `peer=tls,client=both`, for an annotation. */
export function tlsText({ peer, client, clientCertAuth }: MemberTls): string {
  return `peer=${peer},client=${client}${clientCertAuth ? ',certificates' : ''}`;
}

export function parseTlsText(text: string | undefined): MemberTls | undefined {
  const found = /^peer=(plain|both|tls),client=(plain|both|tls)(,certificates)?$/.exec(text ?? '');
  if (found === null) return undefined;
  const [, peer, client, certificates] = found;
  return {
    peer: peer as TlsStage,
    client: client as TlsStage,
    clientCertAuth: certificates !== undefined,
  };
}
