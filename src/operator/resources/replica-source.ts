/**
 * How a replica cluster reaches the source cluster that it copies. Two processes need that: the
 * seed, which makes the first copy, and the follower, which replays later changes.
 */
import type { V1Volume } from '@kubernetes/client-node';
import type { ReplicaSource } from '../api/cluster/replica.ts';
import type { SeedPlace } from '../api/cluster/restore.ts';
import { type DestinationAccess, noDestination } from './destination-access.ts';

const [tlsVolume, passwordVolume] = ['source-tls', 'source-password'];

/** The path has the Secret's name, so that an error about a file names the Secret too. */
function folderOf(secretName: string, volume: string): string {
  return `/etc/etcd-ts/${volume}/secret/${secretName}`;
}

/** The flags of `etcd-ts replica` that name the source, in a pod or for `etcd-ts up`. */
export function sourceFlags(source: ReplicaSource): readonly string[] {
  const { endpoints, clientSecretRef: tls, rootPasswordSecretRef: login, user = 'root' } = source;
  const folder = tls ? folderOf(tls.name, tlsVolume) : source.clientFolder;
  const file = login
    ? `${folderOf(login.name, passwordVolume)}/${login.key}`
    : source.rootPasswordFile;
  return [
    `--endpoints=${endpoints.join()}`,
    // etcdctl's default of two seconds is too short for a login in another region.
    '--dial-timeout=10s',
    ...(folder === undefined ? [] : [`--tls-dir=${folder}`]),
    ...(file === undefined ? [] : [`--user=${user}`, `--password-file=${file}`]),
  ];
}

/**
 * The Secrets are mounted as files, which kubelet renews. They are optional, so that the process
 * starts and can report a missing Secret.
 */
export function sourceAccess(source: ReplicaSource): DestinationAccess {
  const { clientSecretRef: tls, rootPasswordSecretRef: login } = source;
  const mounted = (name: string, secretName: string, key?: string) => {
    const items = key !== undefined && { items: [{ key, path: key }] };
    const volume: V1Volume = {
      name,
      secret: { secretName, ...items, optional: true, defaultMode: 0o440 },
    };
    return { volume, mount: { name, mountPath: folderOf(secretName, name), readOnly: true } };
  };
  const all = [
    ...(tls ? [mounted(tlsVolume, tls.name)] : []),
    ...(login ? [mounted(passwordVolume, login.name, login.key)] : []),
  ];
  return {
    ...noDestination,
    flags: sourceFlags(source),
    volumes: all.map(({ volume }) => volume),
    volumeMounts: all.map(({ mount }) => mount),
  };
}

/**
 * The seed has no quota, because the members' quota may grow with their volumes, and they raise
 * NOSPACE by themselves.
 */
export function seedFlags({ source, replaces, isOpen }: SeedPlace): readonly string[] {
  return [
    ...sourceFlags(source),
    '--quota-backend-bytes=-1',
    ...(replaces === undefined ? [] : [`--replaces=${replaces}`]),
    ...(isOpen ? ['--refuse-authentication'] : []),
  ];
}
