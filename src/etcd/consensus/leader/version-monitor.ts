import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { servedEtcdVersion } from '../../../version.ts';
import {
  compareVersions,
  type EtcdVersion,
  isDowngrade,
  lowestVersion,
  maybeParseVersion,
  oldestClusterVersion,
  shortVersion,
  versionText,
} from '../../state/membership/etcd-version.ts';
import type { Downgrade } from '../../state/membership/membership.ts';
import type { Leadership } from './leader-tasks.ts';

type VersionMonitorOptions = Leadership & {
  readonly clock: Clock;
  readonly log: Log;
  /** The server version of every member, this one included; undefined if it is unreachable. */
  readonly serverVersions: () => Promise<readonly (EtcdVersion | undefined)[]>;
  readonly clusterVersion: () => string | undefined;
  readonly downgrade: () => Downgrade;
  /** Moves this member's store to the cluster's version unless it has it already. */
  readonly followClusterVersion: (cluster: EtcdVersion) => void;
  /** `--downgrade-check-time`; 0 disables the check. */
  readonly downgradeCheckMs: number;
};

/** etcd's interval for checking member and storage versions. */
const VERSION_STEP_MS = 4_000;

/**
 * Maintains the cluster version: that of the oldest server, or one below during a downgrade. The
 * leader decides it, and each member updates its own storage version.
 */
export class VersionMonitor {
  readonly #options: VersionMonitorOptions;
  readonly #stops: (() => void)[] = [];
  #deciding = false;
  #endingDowngrade = false;

  constructor(options: VersionMonitorOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, downgradeCheckMs } = this.#options;
    this.#stops.push(everyShared(clock, VERSION_STEP_MS, () => this.#step()));
    if (downgradeCheckMs <= 0) return;
    this.#stops.push(everyShared(clock, downgradeCheckMs, () => void this.#endDowngrade()));
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    this.#stops.length = 0;
  }

  /** The first entry of this member's own term was applied. */
  leadershipStarted(): void {
    void this.#decide();
  }

  /**
   * Whether the cluster version can change at all. Asking every peer for its version costs an idle
   * cluster time, and delays the writes after an election.
   */
  #mayChange(): boolean {
    const { clusterVersion, downgrade } = this.#options;
    const own = maybeParseVersion(servedEtcdVersion);
    const isHighest = own !== undefined && clusterVersion() === versionText(own);
    return !isHighest || downgrade().enabled;
  }

  #step(): void {
    void this.#decide();
    const cluster = maybeParseVersion(this.#options.clusterVersion() ?? '');
    if (cluster !== undefined) this.#options.followClusterVersion(cluster);
  }

  async #decide(): Promise<void> {
    const { isLeader, term, log, proposeAsLeader, serverVersions } = this.#options;
    if (this.#deciding || !isLeader() || !this.#mayChange()) return;
    this.#deciding = true;
    try {
      const lowest = lowestVersion(await serverVersions());
      const current = maybeParseVersion(this.#options.clusterVersion() ?? '');
      const next = nextClusterVersion(current, lowest, this.#options.downgrade());
      if (next === undefined || !isLeader()) return;
      await proposeAsLeader({ clusterVersionSet: { ver: versionText(next) } }, term());
      const from = current === undefined ? 'none' : shortVersion(current);
      log.info('cluster version is updated', { from, 'cluster-version': shortVersion(next) });
    } catch (error) {
      log.warn('failed to update the cluster version', { error });
    } finally {
      this.#deciding = false;
    }
  }

  /** Ends a downgrade once every server runs the target version. */
  async #endDowngrade(): Promise<void> {
    const { isLeader, term, log, downgrade, proposeAsLeader, serverVersions } = this.#options;
    const { enabled, targetVersion } = downgrade();
    if (!enabled || this.#endingDowngrade || !isLeader()) return;
    this.#endingDowngrade = true;
    try {
      const target = maybeParseVersion(targetVersion);
      const versions = await serverVersions();
      const isThere = (version: EtcdVersion | undefined): boolean =>
        version !== undefined && target !== undefined && compareVersions(version, target) === 0;
      if (!versions.every(isThere) || !isLeader()) return;
      log.info('the cluster has been downgraded', { 'cluster-version': targetVersion });
      await proposeAsLeader({ downgradeInfoSet: { enabled: false } }, term());
    } catch (error) {
      log.warn('failed to cancel downgrade', { error });
    } finally {
      this.#endingDowngrade = false;
    }
  }
}

/**
 * The next cluster version, or undefined for no change. If a server's version is unknown, a new
 * cluster starts at the oldest version and an existing one keeps its own, so that it never
 * overtakes that server. Throws if the current downgrade target is not valid from this version.
 */
export function nextClusterVersion(
  current: EtcdVersion | undefined,
  lowest: EtcdVersion | undefined,
  { enabled, targetVersion }: Downgrade,
): EtcdVersion | undefined {
  if (current === undefined) return lowest ?? oldestClusterVersion;
  if (lowest === undefined) return undefined;
  if (enabled) {
    const target = maybeParseVersion(targetVersion);
    if (target !== undefined && compareVersions(target, current) === 0) return undefined;
    if (target === undefined || !isDowngrade(current, target) || !isDowngrade(lowest, target)) {
      const place = `cluster ${shortVersion(current)}, lowest server ${shortVersion(lowest)}`;
      throw new Error(`invalid downgrade target ${targetVersion} (${place})`);
    }
    return target;
  }
  const isRaised = lowest.major === current.major && lowest.minor > current.minor;
  return isRaised ? lowest : undefined;
}
