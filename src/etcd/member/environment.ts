import { join } from 'node:path';
import type { Log } from '../../base/log.ts';
import { plainRandom, type Random, systemRandom } from '../../base/random.ts';
import { ownLimits } from '../../base/system/container-limits.ts';
import { convertEtcd } from '../bootstrap/conversion/conversion.ts';
import { checkForceToken, shouldForceNewCluster } from '../bootstrap/force-once.ts';
import type { Config } from '../config/config.ts';
import {
  HttpPeerTransport,
  type HttpPeerTransportOptions,
} from '../consensus/peer/http-transport.ts';
import type { PeerTransport } from '../consensus/peer/transport.ts';
import type { ThreadSource } from '../scheduling/threads.ts';
import { PasswordHasher, type PasswordHasherOptions } from '../state/auth/password-hasher.ts';
import { type Machine, systemMachine } from '../state/machine.ts';
import { PageFaultMonitor, processPageStats } from '../state/page-fault-monitor.ts';
import { fileDescriptors } from '../state/state-meter.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { checkDataDirKind } from '../storage/data-dir/data-dir-kind.ts';
import { recordLearnersMax } from '../storage/data-dir/learner-limit.ts';
import { AnchoredDisk } from '../storage/file-system/anchored-disk.ts';
import type { DiskLock } from '../storage/file-system/disk.ts';
import { type VolumeSpace, volumeSpace } from '../storage/file-system/volume-space.ts';
import { readStorageFacts, type StorageFacts } from '../storage/volume/storage-facts.ts';
import { checkAuditOutput } from '../telemetry/audit/audit-output.ts';
import { clientConnectionsMax } from '../transport/connection-limit.ts';
import { openAuth, type Passwords } from './auth.ts';
import type { ClientPorts } from './client-ports.ts';
import { preflightPorts } from './port-preflight.ts';
import { type MemberPortsParts, openClientPorts } from './ports.ts';
import { checkSecurity, type MemberSecurity, openSecurity } from './security.ts';
import { workerThreads } from './worker-threads.ts';

/**
 * Everything that a member takes from outside itself. With a simulated one, whole members run in
 * one process under one seed (test/sim).
 */
export type Environment = Machine & {
  /** For timeouts and samples. */
  readonly random: Random;
  /** For tokens, which must not be guessed. */
  readonly secretRandom: Random;
  /** The container's CPU limit in cores; infinite without one. */
  readonly cpus: number;
  /** The worker threads for heavy reads. Without them, all reads run on the event loop. */
  readonly threads?: ThreadSource;
  /** Measures the volume of a folder. Without it, only the quota refuses writes. */
  readonly volumeSpace?: (dir: string) => Promise<VolumeSpace>;
  claim(config: Config, log: Log): Promise<Claim>;
  /** Returns a function that tells whether reads of a store of this size wait for the disk. */
  diskWaits(storeBytes: () => number): () => boolean;
  storageFacts(path: string): Promise<StorageFacts>;
  passwords(options: PasswordHasherOptions): Passwords;
  peerTransport(options: HttpPeerTransportOptions): PeerTransport;
  clientPorts(parts: MemberPortsParts): Promise<OpenPorts>;
};

export type OpenPorts = Pick<ClientPorts, 'listenForProbes' | 'listenForClients' | 'stop'>;

/** A data directory that is locked and in our format, and the means to reach other members. */
type Claim = {
  readonly dir: DataDir;
  readonly lock: DiskLock;
  /**
   * The disk to use for all later calls, until the lock is released. It notices if the directory is
   * moved. A simulation has none, because its folders do not move.
   */
  readonly anchored?: AnchoredDisk;
  readonly security: MemberSecurity;
  /** True if this start is to force a new cluster; see force-once.ts. */
  readonly isForced: boolean;
};

export const systemEnvironment: Environment = {
  ...systemMachine,
  random: plainRandom,
  secretRandom: systemRandom,
  get cpus() {
    return ownLimits().cpus ?? Number.POSITIVE_INFINITY;
  },
  threads: workerThreads(() => systemEnvironment.cpus),
  volumeSpace,
  claim,
  diskWaits: (storeBytes) => {
    const waits = new PageFaultMonitor(systemMachine.clock, processPageStats(storeBytes));
    return () => waits.areFrequent;
  },
  storageFacts: readStorageFacts,
  passwords: (options) => new PasswordHasher(options),
  peerTransport: (options) => new HttpPeerTransport(options),
  clientPorts: openClientPorts,
};

/**
 * Runs every check that can refuse the start, and only then converts a data directory of Go etcd,
 * because the conversion changes Go etcd's files.
 */
async function claim(config: Config, log: Log): Promise<Claim> {
  const { disk, clock } = systemMachine;
  clientConnectionsMax(fileDescriptors()?.limit);
  const dir = new DataDir(config.dataDir, config.walDir);
  await checkDataDirKind(disk, dir.root, log);
  await dir.refuseUnfinished(disk);
  await preflightPorts(config, dir, disk);
  checkForceToken(config.forceNewClusterOnce);
  await checkSecurity(config, log);
  await openAuth(config.auth, systemEnvironment);
  const lock = await dir.lock(disk);
  try {
    checkAuditOutput(config.audit, clock);
    const security = await openSecurity(config, log);
    const { electionTimeoutMs, quotaBytes, holdsClusterVersion, learnersMax } = config;
    const conversion = { dir, disk, clock, log: log.child('takeover'), learnersMax };
    await convertEtcd({ ...conversion, electionTimeoutMs, quotaBytes, holdsClusterVersion });
    await recordLearnersMax(dir, disk, learnersMax);
    const isForced = await shouldForceNewCluster(
      dir,
      config.forceNewClusterOnce,
      log.child('boot'),
    );
    const anchored = new AnchoredDisk();
    await anchored.anchor(join(dir.root, 'member'));
    const release = async (): Promise<void> => {
      await anchored.close();
      await lock.release();
    };
    return { dir, lock: { release }, anchored, security, isForced };
  } catch (error) {
    await lock.release();
    throw error;
  }
}
