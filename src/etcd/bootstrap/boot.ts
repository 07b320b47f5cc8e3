import { equalBytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { exitError } from '../../base/reports/exit-reason.ts';
import { decodeMetadata } from '../../proto/generated/etcdserverpb.ts';
import type { ConfState, Entry, HardState } from '../../proto/generated/raftpb.ts';
import { formatId } from '../../proto/ids.ts';
import { servedEtcdVersion } from '../../version.ts';
import { joinProblem, newClusterProblem, resolveUrl } from '../config/bootstrap-checks.ts';
import type { Config } from '../config/config.ts';
import type { Boot } from '../consensus/boot-state.ts';
import type { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import { emptyRevision } from '../state/first-revision.ts';
import { newLogMetadata } from '../state/log-identity.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import type { Position } from '../storage/wal/replay.ts';
import { skimMarkers } from '../storage/wal/skim-markers.ts';
import { type OpenedWal, Wal, type WalOptions } from '../storage/wal/wal.ts';
import { hasSeenNoLeader } from './first-start-check.ts';
import { forceNewCluster, refuseRemoved } from './force-new-cluster.ts';
import { withDiscoveredCluster, withDnsCluster } from './initial-members.ts';
import { checkFirstStart, checkVersions, joinIdentity, peerQueries } from './join-cluster.ts';
import { type Identity, initialLog, initialMembersIn, newClusterIdentity } from './new-cluster.ts';

/** The log position of the state, which is the member's store on disk; zeros for an empty state. */
export type StatePosition = {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
};

export type BootOptions = {
  readonly config: Config;
  readonly dir: DataDir;
  readonly disk: Disk;
  readonly state: StatePosition;
  /** The metadata of the log that the state was built from. */
  readonly logIdentity?: Uint8Array | undefined;
  /** Whether the state has applied that member's removal. */
  readonly isRemoved?: (id: bigint) => boolean;
  /** Used to query existing members. */
  readonly dialer: PeerDialer;
  readonly clock: Clock;
  readonly log: Log;
  readonly walOptions: WalOptions;
};

/** Restarts from an existing WAL, founds a new cluster, or joins one. */
export async function boot(options: BootOptions): Promise<Boot> {
  const { dir, disk, log } = options;
  const ask = peerQueries(options.dialer, options.clock);
  if (await Wal.exists(dir.wal, disk)) {
    const booted = await restart(options);
    if (!options.config.forceNewCluster)
      return { ...booted, hasSeenNoLeader: hasSeenNoLeader(booted) };
    await refuseRemoved(booted, options.isRemoved?.(booted.memberId) === true);
    return await forceNewCluster(booted, options.state.confState, log);
  }
  if (options.state.index > 0) {
    throw exitError(
      'DamagedData',
      `${dir.root} holds state up to log index ${options.state.index} but no log in ${dir.wal}: ` +
        'the log was moved or deleted; bring it back, or remove this member and add it again',
    );
  }
  const config = await withDnsCluster(options);
  if (config.initialClusterState === 'existing') {
    const problem = joinProblem(config);
    if (problem !== undefined) throw new Error(problem);
    const identity = await joinIdentity(config, log, ask);
    await checkVersions(identity, servedEtcdVersion, log, ask);
    const learners = identity.members.filter(({ isLearner }) => isLearner).length;
    checkLearners(config, learners);
    return await create(options, identity, [], { term: 0, vote: 0n, commit: 0 });
  }
  const problem = await newClusterProblem(config, resolveUrl);
  if (problem !== undefined) throw new Error(problem);
  // A negative limit would otherwise stop the member only at its first restart.
  checkLearners(config, 0);
  const self = newClusterIdentity(config);
  const identity = newClusterIdentity(await withDiscoveredCluster({ ...options, config }, self));
  // Check before writing anything, so that a start with corrected flags finds no leftovers.
  await checkFirstStart({ ...identity, dataDir: dir.root, firstRevision: emptyRevision }, ask);
  const { entries, hardState } = initialLog(identity.members);
  return await create(options, identity, entries, hardState);
}

async function create(
  options: BootOptions,
  identity: Identity,
  entries: readonly Entry[],
  hardState: HardState,
): Promise<Boot> {
  const { memberId, clusterId, members } = identity;
  const wal = await createLog(options, newLogMetadata(identity, options.clock));
  if (entries.length > 0) await wal.append(entries, hardState, true);
  options.log.info(entries.length > 0 ? 'founding a new cluster' : 'joining a cluster', {
    'member-id': formatId(memberId),
    'cluster-id': formatId(clusterId),
    members: members.length,
  });
  return {
    wal,
    memberId,
    clusterId,
    knownMembers: members,
    hardState,
    snapshotIndex: 0,
    snapshotTerm: 0,
    entries,
    isRestart: false,
    hasSeenNoLeader: entries.length > 0,
    firstRevision: identity.firstRevision,
  };
}

/** As in etcd, a new WAL is written in a temporary folder beside its place, and then renamed. */
async function createLog(
  { dir, disk, walOptions }: BootOptions,
  metadata: Uint8Array,
): Promise<Wal> {
  try {
    return await Wal.create(dir.wal, metadata, disk, walOptions);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'EBUSY' && code !== 'ENOTEMPTY') throw cause;
    throw new Error(
      `cannot create the log, because ${dir.wal} ` +
        `${code === 'EBUSY' ? 'is a mount point' : 'holds other files'}: name a new folder ` +
        `inside it, such as --wal-dir=${dir.wal}/wal`,
      { cause },
    );
  }
}

/**
 * Refuses a log that does not belong to the state. A state that has applied nothing fits any log.
 */
async function requireOwnLog({ dir, state, logIdentity }: BootOptions, wal: Wal): Promise<void> {
  if (state.index === 0 || logIdentity === undefined) return;
  if (equalBytes(logIdentity, wal.metadata)) return;
  await wal.close();
  throw exitError(
    'DamagedData',
    `the log in ${dir.wal} belongs to another store than the one in ${dir.state}: start the ` +
      'member with a data directory and a --wal-dir that were made together, or remove this ' +
      'member and add it again',
  );
}

async function restart(options: BootOptions): Promise<Boot> {
  const { config, state, log } = options;
  checkLearners(config, state.confState.learners.length);
  const { opened, marker } = (await maybeOpenAtGuess(options)) ?? (await openLog(options));
  await requireOwnLog(options, opened.wal);
  const { NodeID: memberId, ClusterID: clusterId } = decodeMetadata(opened.metadata);
  log.info('restarting from the data on disk', {
    'member-id': formatId(memberId),
    'cluster-id': formatId(clusterId),
    'snapshot-index': marker.index,
    'applied-index': state.index,
    'commit-index': opened.hardState.commit,
    entries: opened.entries.length,
  });
  const base = {
    wal: opened.wal,
    memberId,
    clusterId,
    knownMembers: state.index === 0 ? initialMembersIn(opened.entries) : [],
    isRestart: true,
    hasSeenNoLeader: false,
  };
  if (isBehind(state, opened, marker)) return await behindState(options, opened, base);
  if (wasNotFounded(opened, state) && config.initialClusterState === 'new') {
    const first = await withDnsCluster(options);
    const identity = newClusterIdentity(first);
    const whole = await withDiscoveredCluster({ ...options, config: first }, identity);
    return await finishFounding(whole, opened.wal, base);
  }
  const { hardState, entries } = opened;
  return { ...base, hardState, entries, snapshotIndex: marker.index, snapshotTerm: marker.term };
}

type LogAtMarker = { readonly opened: OpenedWal; readonly marker: Position };

/**
 * The usual start, which verifies the WAL only once. It guesses the newest snapshot marker (the WAL
 * record that names a snapshot's index), and reading the WAL confirms the guess. Anything unusual
 * is left to `openLog`, which also names the cause of a failure.
 */
async function maybeOpenAtGuess(options: BootOptions): Promise<LogAtMarker | undefined> {
  const { dir, disk, state, log, walOptions } = options;
  let guessed: LogAtMarker;
  try {
    const marker = (await skimMarkers(dir.wal, state.index, disk)).at(-1);
    if (marker === undefined || marker.index > state.index) return undefined;
    guessed = { marker, opened: await Wal.open(dir.wal, marker, disk, log, walOptions) };
  } catch (error) {
    // A failing disk ends the start: a second sync could succeed without having written anything.
    if (/^E[A-Z]+$/.test((error as NodeJS.ErrnoException).code ?? '')) throw error;
    return undefined;
  }
  if (guessed.opened.snapshots.at(-1)?.index === guessed.marker.index) return guessed;
  await guessed.opened.wal.close();
  return undefined;
}

/**
 * Opens the WAL at the newest marker that the state has reached. Markers are written only for
 * durable states, so a marker beyond the state means that the state was lost or replaced by an
 * older one. Replay can rebuild it only if the WAL has every entry since, with no received snapshot
 * or released segment in between.
 */
async function openLog({ dir, disk, state, log, walOptions }: BootOptions): Promise<LogAtMarker> {
  const markers = await Wal.readSnapshots(dir.wal, state.index, disk);
  const marker = markers.findLast(({ index }) => index <= state.index) ?? { index: 0, term: 0 };
  const newest = markers.at(-1)?.index ?? 0;
  const explain = (reason: string, cause?: unknown): Error =>
    exitError(
      'DamagedData',
      `the state in ${dir.state} is missing or older than the start of the log: it ends at index ` +
        `${state.index}, the log has a snapshot at ${newest} (${reason}); bring the state back, ` +
        'or remove this member and add it again',
      { cause },
    );
  let opened: OpenedWal;
  try {
    opened = await Wal.open(dir.wal, marker, disk, log, walOptions);
  } catch (error) {
    if (newest > state.index) throw explain(String(error), error);
    throw error;
  }
  const lastIndex = opened.entries.at(-1)?.index ?? marker.index;
  if (newest > Math.max(state.index, lastIndex)) {
    await opened.wal.close();
    throw explain(`its entries before that end at ${lastIndex}`);
  }
  return { opened, marker };
}

/**
 * A joining member checks this too. With a lower learner limit than the other members, it would
 * reject membership changes that they accept.
 */
function checkLearners({ learnersMax }: Config, learners: number): void {
  if (learners > learnersMax) throw new Error('membership: too many learner members in cluster');
}

type BootBase = Omit<Boot, 'hardState' | 'entries' | 'snapshotIndex' | 'snapshotTerm'>;

/** True if the log ends before the state's index, or has a different, uncommitted entry there. */
function isBehind(
  state: StatePosition,
  opened: OpenedWal,
  marker: { readonly index: number },
): boolean {
  if (state.index <= marker.index) return false;
  return opened.entries[state.index - marker.index - 1]?.term !== state.term;
}

/**
 * True if the first write of a new cluster's log was torn. That write holds the entries that add
 * the initial members, and then their hard state.
 */
function wasNotFounded({ hardState }: OpenedWal, state: StatePosition): boolean {
  return state.index === 0 && hardState.term === 0 && hardState.commit === 0;
}

/**
 * Recovers from a crash between installing a leader's snapshot and writing its marker, or from the
 * loss of the log's end. Everything in the state was committed, so the log continues after it.
 */
async function behindState(options: BootOptions, opened: OpenedWal, base: BootBase): Promise<Boot> {
  const { index, term } = options.state;
  options.log.warn(
    'the log ends before the state and continues from it. That is normal after a crash while ' +
      'catching up with a leader; otherwise the end of the log was lost, with any later writes ' +
      'that no other member has',
    { 'applied-index': index, 'commit-index': opened.hardState.commit },
  );
  const hardState = await continueLogAt(options.state, opened);
  return { ...base, hardState, snapshotIndex: index, snapshotTerm: term, entries: [] };
}

/** Makes the log continue after a durable state that is ahead of it. */
export async function continueLogAt(
  { index, term, confState }: StatePosition,
  opened: Pick<OpenedWal, 'wal' | 'hardState'>,
): Promise<HardState> {
  const { term: votedTerm, vote } = opened.hardState;
  const hardState = {
    term: Math.max(votedTerm, term),
    vote: votedTerm < term ? 0n : vote,
    commit: index,
  };
  await opened.wal.append([], hardState, true);
  await opened.wal.saveSnapshot({ index, term, confState });
  return hardState;
}

/** Rewrites the founding entries after a crash left them incomplete. */
async function finishFounding(config: Config, wal: Wal, base: BootBase): Promise<Boot> {
  const identity = newClusterIdentity(config);
  if (identity.memberId !== base.memberId || identity.clusterId !== base.clusterId) {
    throw new Error('the empty log in the data directory belongs to another cluster or member');
  }
  const { entries, hardState } = initialLog(identity.members);
  await wal.append(entries, hardState, true);
  const { members } = identity;
  return { ...base, knownMembers: members, hardState, snapshotIndex: 0, snapshotTerm: 0, entries };
}
