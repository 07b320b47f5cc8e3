import { servedEtcdVersion } from '../../../version.ts';

/**
 * A version as etcd compares it. Servers report three parts; cluster and storage versions always
 * have patch 0. Compatibility between members depends only on major and minor.
 */
export type EtcdVersion = { readonly major: number; readonly minor: number };

/** The cluster version used while some member's version is unknown. */
export const oldestClusterVersion: EtcdVersion = { major: 3, minor: 0 };

/** The oldest etcd that reads all entries that this server proposes. */
export const oldestPeerVersion: EtcdVersion = { major: 3, minor: 5 };

/**
 * The server version that a member reports to its peers. A leader, whether Go etcd or etcd-ts,
 * raises the cluster version to the lowest version that the members report. So one member can keep
 * the cluster version from rising (`isHolding`) by reporting that version as its own. If that
 * member does not know the cluster version yet, it reports the lowest version that may be in use.
 */
export function versionForPeers(isHolding: boolean, clusterVersion: string | undefined): string {
  if (!isHolding) return servedEtcdVersion;
  const cluster = maybeParseVersion(clusterVersion ?? '') ?? oldestPeerVersion;
  return versionText(compareVersions(cluster, oldestPeerVersion) > 0 ? cluster : oldestPeerVersion);
}

/**
 * Three numbers and an optional semver suffix. Leading zeros are accepted, as in etcd's library,
 * although the specification forbids them.
 */
const threeParts =
  /^([0-9]+)\.([0-9]+)\.([0-9]+)(?:-(?<preRelease>[^+]*))?(?:\+(?<metadata>.*))?$/s;
const identifiers = /^(?:[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?$/;

/** Returns undefined for text that etcd cannot parse. */
export function maybeParseVersion(text: string): EtcdVersion | undefined {
  const parts = threeParts.exec(text);
  if (parts === null) return undefined;
  const { preRelease = '', metadata = '' } = parts.groups ?? {};
  if (!identifiers.test(preRelease) || !identifiers.test(metadata)) return undefined;
  const [major, minor, patch] = parts.slice(1, 4).map(Number) as [number, number, number];
  const isInRange = [major, minor, patch].every((part) => Number.isSafeInteger(part));
  return isInRange ? { major, minor } : undefined;
}

/** A downgrade target may omit the patch number. */
export function maybeParseTarget(text: string): EtcdVersion | undefined {
  return maybeParseVersion(text) ?? maybeParseVersion(`${text}.0`);
}

/** `3.7.0`: how cluster and storage versions are stored and sent. */
export function versionText({ major, minor }: EtcdVersion): string {
  return `${major}.${minor}.0`;
}

/** `3.7`: the form used in messages. */
export function shortVersion({ major, minor }: EtcdVersion): string {
  return `${major}.${minor}`;
}

/** Returns a negative number if `a` is lower than `b`. */
export function compareVersions(a: EtcdVersion, b: EtcdVersion): number {
  return a.major - b.major || a.minor - b.minor;
}

/** A downgrade goes back exactly one minor version. */
export function isDowngrade(from: EtcdVersion, to: EtcdVersion): boolean {
  return from.major === to.major && to.minor === from.minor - 1;
}

/** The lowest version; undefined if the list is empty or any version is unknown. */
export function lowestVersion(
  versions: readonly (EtcdVersion | undefined)[],
): EtcdVersion | undefined {
  let lowest: EtcdVersion | undefined;
  for (const version of versions) {
    if (version === undefined) return undefined;
    if (lowest === undefined || compareVersions(version, lowest) < 0) lowest = version;
  }
  return lowest;
}
