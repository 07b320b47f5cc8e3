import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { exitError } from '../../base/reports/exit-reason.ts';
import type { Config } from '../config/config.ts';
import {
  type FetchedMembers,
  fetchDowngradeEnabled,
  fetchMembers,
  fetchVersion,
} from '../consensus/peer/peer-client.ts';
import type { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import {
  compareVersions,
  type EtcdVersion,
  maybeParseVersion,
  oldestClusterVersion,
  oldestPeerVersion,
  versionText,
} from '../state/membership/etcd-version.ts';
import type { Member } from '../state/membership/member.ts';
import { alreadyBootstrapped, type ClaimedIdentity } from './first-start-check.ts';
import type { Identity } from './new-cluster.ts';
import { PeerVerdicts } from './peer-verdicts.ts';

/** The requests that a joining member sends to existing members; see peer-client.ts. */
export type PeerQueries = {
  readonly members: (url: string, signal: AbortSignal) => Promise<FetchedMembers>;
  readonly clusterVersion: (url: string, signal: AbortSignal) => Promise<string>;
  readonly downgradeEnabled: (url: string, signal: AbortSignal) => Promise<boolean>;
  readonly timeout: Clock['timeout'];
  /** Waits between two attempts. */
  readonly pause: () => Promise<void>;
};

export function peerQueries(dialer: PeerDialer, clock: Clock): PeerQueries {
  return {
    members: (url, signal) => fetchMembers(url, signal, dialer),
    clusterVersion: async (url, signal) => (await fetchVersion(url, signal, dialer)).cluster,
    downgradeEnabled: (url, signal) => fetchDowngradeEnabled(url, signal, dialer),
    timeout: (ms) => clock.timeout(ms),
    pause: () => clock.after(VERSION_STEP_MS),
  };
}

/** etcd's timeout for each peer. */
const MEMBERS_TIMEOUT_MS = 10_000;
/** A cluster gets its version shortly after its first election. */
const VERSION_ATTEMPTS_MAX = 20;
const VERSION_STEP_MS = 500;
/**
 * The initial members of a new cluster query each other only to detect a mistake, so their timeout
 * is short.
 */
const CHECK_TIMEOUT_MS = 1_000;

/**
 * Finds a joining member's id in the cluster's member list, where MemberAdd put it. Peers are asked
 * in turn, and the first answer decides.
 */
export async function joinIdentity(config: Config, log: Log, ask: PeerQueries): Promise<Identity> {
  const others = peerUrlsOfOthers(config);
  const fetched = await firstAnswer(others, log, ask);
  const expected = config.initialCluster.map(({ peerUrls }) => urlSet(peerUrls)).sort();
  const actual = fetched.members.map(({ peerUrls }) => urlSet(peerUrls)).sort();
  const ownUrls = config.initialCluster.find(({ name }) => name === config.name)?.peerUrls ?? [];
  const self = fetched.members.find(({ peerUrls }) => urlSet(peerUrls) === urlSet(ownUrls));
  if (expected.length !== actual.length) {
    throw exitError(
      'NoData',
      `error validating peerURLs: member count is unequal: --initial-cluster names ${expected.length}, ` +
        `the cluster has ${actual.length} (${unequalAdvice(self, expected, actual, config.dataDir)})`,
    );
  }
  const missing = expected.find((urls) => !actual.includes(urls));
  if (missing !== undefined) {
    throw exitError(
      'NoData',
      `error validating peerURLs: PeerURLs: no match found for existing member, ${missing} is not in the cluster`,
    );
  }
  if (self === undefined) throw new Error(`the cluster has no member with ${urlSet(ownUrls)}`);
  if (self.clientUrls.length > 0) throw alreadyBootstrapped(self.id, config.dataDir);
  const { clusterId, members, firstRevision } = fetched;
  return { memberId: self.id, clusterId, members, firstRevision };
}

/**
 * Returns advice for when `--initial-cluster` and the cluster have different numbers of members.
 */
function unequalAdvice(
  self: Member | undefined,
  expected: readonly string[],
  actual: readonly string[],
  dataDir: string,
): string {
  if (self === undefined) return 'add this member with MemberAdd first';
  // The member has served before, so it would be refused even with a corrected list.
  if (self.clientUrls.length > 0) return alreadyBootstrapped(self.id, dataDir).message;
  const unknown = expected.filter((urls) => !actual.includes(urls));
  const absent = actual.filter((urls) => !expected.includes(urls));
  const wrong = [
    ...(absent.length === 0 ? [] : [`it lacks ${absent.join(' and ')}`]),
    ...(unknown.length === 0 ? [] : [`the cluster has no ${unknown.join(' and no ')}`]),
  ];
  return `this member has been added; correct --initial-cluster: ${wrong.join('; ')}`;
}

/**
 * Checks, before anything is written, that a founding member's disk was not wiped after the cluster
 * formed. Peers that do not answer now are asked again before the member takes part in raft
 * (startup-gate.ts).
 */
export async function checkFirstStart(claimed: ClaimedIdentity, ask: PeerQueries): Promise<void> {
  const verdicts = new PeerVerdicts(claimed, true);
  const others = claimed.members.filter(({ id }) => id !== claimed.memberId);
  const questions = others.flatMap(({ id, peerUrls }) =>
    peerUrls.map(async (url) => {
      const said = await ask.members(url, ask.timeout(CHECK_TIMEOUT_MS));
      return said.members.length === 0 ? undefined : verdicts.heard(id, said);
    }),
  );
  for (const answer of await Promise.allSettled(questions)) {
    if (answer.status === 'fulfilled' && answer.value !== undefined) throw answer.value;
  }
}

/**
 * Checks that this server's version fits the cluster. During a downgrade etcd admits only the
 * replacement servers, one version below the cluster. A cluster without a version is given some
 * time to get one.
 */
export async function checkVersions(
  identity: Identity,
  ownVersion: string,
  log: Log,
  ask: PeerQueries,
): Promise<void> {
  const others = identity.members.filter(({ id }) => id !== identity.memberId);
  for (let attempt = 1; ; attempt += 1) {
    const versions = await clusterVersions(others, log, ask);
    const range = allowedVersions(ownVersion, await isDowngrading(others, log, ask));
    const unfit = versions.find((version) => !isWithin(range, version));
    if (unfit !== undefined) throw incompatible(`it runs version ${versionText(unfit)}`);
    const old = versions.find(isOfOldEtcd);
    if (old !== undefined) {
      throw incompatible(`it runs version ${versionText(old)}; upgrade it to etcd 3.5 first`);
    }
    if (versions.length > 0) return;
    if (attempt === VERSION_ATTEMPTS_MAX) throw incompatible('no member reports its version');
    await ask.pause();
  }
}

/**
 * Servers before 3.5 stop when they apply the log entry that publishes our client URLs. The cluster
 * version 3.0 only means "not known yet".
 */
function isOfOldEtcd(version: EtcdVersion): boolean {
  const isKnown = compareVersions(version, oldestClusterVersion) > 0;
  return isKnown && compareVersions(version, oldestPeerVersion) < 0;
}

function incompatible(why: string): Error {
  return new Error(`incompatible with current running cluster: ${why}`);
}

/** The cluster versions that peers report. Unreachable peers and those without one are skipped. */
async function clusterVersions(
  members: readonly Member[],
  log: Log,
  ask: PeerQueries,
): Promise<readonly EtcdVersion[]> {
  const answers = await Promise.all(
    members.map((member) => askMember(member, log, ask, ask.clusterVersion)),
  );
  const versions = answers.map((text) => maybeParseVersion(text ?? ''));
  return versions.filter((version) => version !== undefined);
}

/** Peers answer with a linearizable read, so the first answer is enough. */
async function isDowngrading(
  members: readonly Member[],
  log: Log,
  ask: PeerQueries,
): Promise<boolean> {
  for (const member of members) {
    const answer = await askMember(member, log, ask, ask.downgradeEnabled);
    if (answer !== undefined) return answer;
  }
  return false;
}

async function askMember<T>(
  member: Member,
  log: Log,
  ask: PeerQueries,
  question: (url: string, signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  for (const url of member.peerUrls) {
    try {
      return await question(url, ask.timeout(MEMBERS_TIMEOUT_MS));
    } catch (error) {
      log.warn('failed to query a peer', { address: url, error });
    }
  }
  return undefined;
}

type VersionRange = { readonly from: EtcdVersion; readonly to: EtcdVersion };

function allowedVersions(ownVersion: string, isInDowngrade: boolean): VersionRange {
  const own = maybeParseVersion(ownVersion);
  assert(own !== undefined, 'this server has a version');
  if (!isInDowngrade) return { from: oldestClusterVersion, to: own };
  const above = { ...own, minor: own.minor + 1 };
  return { from: above, to: above };
}

function isWithin({ from, to }: VersionRange, version: EtcdVersion): boolean {
  return compareVersions(from, version) <= 0 && compareVersions(version, to) <= 0;
}

function peerUrlsOfOthers(config: Config): readonly string[] {
  return config.initialCluster
    .filter(({ name }) => name !== config.name)
    .flatMap(({ peerUrls }) => peerUrls)
    .sort();
}

async function firstAnswer(
  urls: readonly string[],
  log: Log,
  ask: PeerQueries,
): Promise<FetchedMembers> {
  const failures: string[] = [];
  for (const url of urls) {
    try {
      return await ask.members(url, ask.timeout(MEMBERS_TIMEOUT_MS));
    } catch (error) {
      log.warn('failed to get the member list of a peer', { address: url, error });
      failures.push(`${url}: ${(error as Error).message}`);
    }
  }
  const reasons = failures.length === 0 ? '--initial-cluster names no other member' : failures;
  throw exitError(
    'NoPeer',
    'cannot fetch cluster info from peer urls: could not retrieve cluster information from the ' +
      `given URLs (${String(reasons)}): --initial-cluster-state=existing needs a running member`,
  );
}

function urlSet(urls: readonly string[]): string {
  return [...urls].sort().join(',');
}
