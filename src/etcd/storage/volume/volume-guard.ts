import { constants } from 'node:os';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { humanBytes } from '../../../base/text/human-bytes.ts';
import { limits } from '../../config/limits.ts';
import type { VolumeSpace } from '../file-system/volume-space.ts';

const mib = 1024 * 1024;
const sqliteFull = 13;
/**
 * The reserve is the free space for the writes in flight, the WAL's next segment, and later
 * deletions.
 */
const reserve = { bytesMin: 64 * mib, storeShare: 1 / 32, volumeShareMax: 1 / 3 };
/**
 * A volume counts as nearly full if its free space is less than this multiple of the reserve. The
 * margin leaves time to enlarge the volume before any alarm.
 */
const reservesMin = 1.5;
/** The next check of the free space comes before writes at this rate could reach the reserve. */
const look = { bytesPerMs: 0.5 * mib, msMin: 25, msMax: 1_000 };
/** A proposal is written to the WAL, and to pages of the store that it may fill only by half. */
const bytesPerProposedByte = 3;
/**
 * If the store is less than this fraction of the volume's used space, other files have filled it.
 */
const causeShareMin = 1 / 8;
/**
 * An automatic defragmentation must free at least this much, and the next one waits for `restMs`.
 */
const reclaim = { bytesMin: 64 * mib, shareMin: 1 / 4, restMs: 60_000 };

/** The member as the guard sees it. */
export interface GuardedMember {
  readonly dataDir: string;
  /** Undefined if the log is inside `dataDir`. */
  readonly walDir: string | undefined;
  readonly quotaBytes: number | undefined;
  spaceOf(dir: string): Promise<VolumeSpace>;
  /** The store's file, without pending writes. */
  fileBytes(): Promise<number>;
  inUseBytes(): number;
  revision(): number;
  /** The size of this member's proposals that are not applied yet. */
  proposedBytes(): number;
  /** True if this member has raised NOSPACE. */
  hasAlarm(): boolean;
  /** False for a learner, and while a leader's snapshot takes space that will be freed again. */
  mayRaiseAlarm(): Promise<boolean>;
  /** True if the voters that this member reaches are a quorum without it. */
  isDispensable(): boolean;
  raiseAlarm(): Promise<unknown>;
  releaseLog(): Promise<void>;
  defragment(): Promise<void>;
  /**
   * Releases the store that a defragmentation has replaced. Returns true while a second store still
   * takes space.
   */
  releaseCopy(): boolean;
}

type Room = VolumeSpace & { readonly dir: string; readonly reserveBytes: number };

/**
 * Keeps a member's volumes from filling up. The quota alone cannot: free pages do not count against
 * it, but a larger value cannot use them, and the volume may be smaller than the quota.
 *
 *   the file grows beside many free pages, past the quota or towards the reserve: defragment
 *   the reserve is reached:               remove old log segments, and wait for a copy to go
 *   the file grows into the reserve:      refuse writes, and raise NOSPACE
 *   half of the reserve is left:          the same for any write
 *   a quarter is left:                    /health fails, whatever it is told to exclude
 *
 * What is applied never depends on the volume. The guard only refuses requests before they are
 * proposed, and its alarm goes through the log like any other.
 */
export class VolumeGuard {
  readonly #member: GuardedMember;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #stopping = new AbortController();
  #looking: Promise<Room> | undefined;
  #isRefusing = false;
  #isInReserve = false;
  #fullVolumeBytes = 0;
  #proposedBytesMax = Number.POSITIVE_INFINITY;
  /**
   * The store's file may keep this size although the free space is below the reserve, so that the
   * file's free pages can be used again.
   */
  #toleratedBytes: number | undefined;
  #last: { readonly fileBytes: number; readonly revision: number } | undefined;
  #isShort = false;
  #isRaising = false;
  #reclaimsAtMs = 0;

  constructor(member: GuardedMember, clock: Clock, log: Log) {
    this.#member = member;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Resolves after the first check, so that whatever space can be freed is free before the log is
   * replayed.
   */
  async start(): Promise<void> {
    void this.#watch(await this.#tryLook());
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#looking?.catch(() => {});
  }

  /** Why a write that adds data may not be proposed now. Costs no system call. */
  refusal(): 'NoSpace' | 'RequestTooManyRequests' | undefined {
    // The applier would refuse it too, but only after it has taken room in the log.
    if (this.#isRefusing || (this.#isInReserve && this.#member.hasAlarm())) return 'NoSpace';
    const isCrowded = this.#member.proposedBytes() > this.#proposedBytesMax;
    return isCrowded ? 'RequestTooManyRequests' : undefined;
  }

  /** The size of the store's volume while it is nearly full, and otherwise 0. */
  get fullVolumeBytes(): number {
    return this.#fullVolumeBytes;
  }

  /** Defined if a volume is so full that any write may end the member. It says what to do. */
  async fullVolume(): Promise<string | undefined> {
    const room = await this.#tryLook();
    return room !== undefined && room.freeBytes < room.reserveBytes / 4 ? advice(room) : undefined;
  }

  async #watch(first: Room | undefined): Promise<void> {
    const { signal } = this.#stopping;
    for (let room = first; ; room = await this.#tryLook()) {
      const isKnown = room !== undefined && room.totalBytes > 0;
      const ms =
        room && isKnown ? (room.freeBytes - room.reserveBytes) / look.bytesPerMs : Infinity;
      const bounded = Math.min(Math.max(ms, look.msMin), look.msMax);
      await this.#clock.after(bounded, signal).catch(() => {});
      if (signal.aborted) return;
    }
  }

  /** Errors are ignored, because the next write reports them. */
  async #tryLook(): Promise<Room | undefined> {
    if (this.#stopping.signal.aborted) return undefined;
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    });
    return await this.#looking.catch((error: unknown) => {
      this.#log.debug('cannot find the free space of the volume', { error });
      return undefined;
    });
  }

  async #look(): Promise<Room> {
    const member = this.#member;
    const fileBytes = await member.fileBytes();
    let rooms = await roomsOf(member, fileBytes);
    let hasCopy = false;
    const lacksSegment =
      rooms.log.freeBytes < 2 * limits.walSegmentBytes && rooms.log.totalBytes > 0;
    if (lacksSegment || isBelow(rooms.store, 1) || isBelow(rooms.log, 1)) {
      // Ask before measuring again, so that the measurement cannot include a copy that is already
      // gone.
      hasCopy = isBelow(rooms.store, 1) && member.releaseCopy();
      await member.releaseLog();
      rooms = await roomsOf(member, fileBytes);
    }
    const room = isBelow(rooms.log, 1 / 2) ? rooms.log : rooms.store;
    const revision = member.revision();
    const last = this.#last ?? { fileBytes, revision };
    this.#last = { fileBytes, revision };
    this.#isInReserve = isBelow(room, 1);
    this.#fullVolumeBytes = isBelow(rooms.store, reservesMin) ? rooms.store.totalBytes : 0;
    if (!this.#isInReserve || hasCopy || member.hasAlarm()) this.#toleratedBytes = undefined;
    this.#toleratedBytes ??= fileBytes + room.reserveBytes / 16;
    const isShort = !hasCopy && (isBelow(room, 1 / 2) || fileBytes > this.#toleratedBytes);
    // If other files fill the volume of one member, losing it is better than stopping all writes.
    const isNeeded = (): boolean =>
      fileBytes >= causeShareMin * (room.totalBytes - room.freeBytes) || !member.isDispensable();
    this.#isRefusing = isShort && isNeeded() && (await member.mayRaiseAlarm());
    this.#proposedBytesMax = proposedBytesMax(rooms.store);
    this.#tell(room, isShort);
    // An alarm stays raised after the shortage is over, so it is raised only if clients are
    // writing.
    if (this.#isRefusing && revision !== last.revision) void this.#raiseAlarm();
    if (fileBytes > last.fileBytes) void this.#reclaim(rooms.store, fileBytes);
    return room;
  }

  #tell(room: Room, isShort: boolean): void {
    if (isShort === this.#isShort || (!isShort && this.#isInReserve)) return;
    this.#isShort = isShort;
    const fields = { dir: room.dir, 'free-bytes': room.freeBytes };
    if (isShort) this.#log.warn(advice(room), { ...fields, 'refuses-writes': this.#isRefusing });
    else this.#log.info('the volume has room again', fields);
  }

  async #raiseAlarm(): Promise<void> {
    if (this.#isRaising || this.#member.hasAlarm()) return;
    this.#isRaising = true;
    await this.#member.raiseAlarm().catch((error: unknown) => {
      this.#log.warn('failed to raise an alarm', { error });
    });
    this.#isRaising = false;
  }

  /** Defragments a file that has outgrown the quota, or that will soon be too large to copy. */
  async #reclaim({ freeBytes }: Room, fileBytes: number): Promise<void> {
    const member = this.#member;
    const copyBytes = (inUseBytes: number): number => inUseBytes + limits.defragmentSpareBytes;
    const isOverQuota = fileBytes > (member.quotaBytes ?? Number.POSITIVE_INFINITY);
    if (!isOverQuota && freeBytes >= 2 * copyBytes(fileBytes)) return;
    if (fileBytes < reclaim.bytesMin || this.#clock.monotonicMs() < this.#reclaimsAtMs) return;
    try {
      const inUseBytes = member.inUseBytes();
      const unusedBytes = fileBytes - inUseBytes;
      const isWorthwhile = unusedBytes >= Math.max(reclaim.bytesMin, reclaim.shareMin * fileBytes);
      const isPressing = isOverQuota || freeBytes < 2 * copyBytes(inUseBytes);
      if (!isWorthwhile || !isPressing || freeBytes < copyBytes(inUseBytes)) return;
      this.#reclaimsAtMs = Number.POSITIVE_INFINITY;
      this.#log.info(
        'defragmenting, because the store grows beside free pages that it cannot use',
        {
          'file-bytes': fileBytes,
          'in-use-bytes': inUseBytes,
          'free-bytes': freeBytes,
        },
      );
      await member.defragment();
    } catch {
      // The defragmentation has logged why, and changed nothing.
    }
    this.#reclaimsAtMs = this.#clock.monotonicMs() + reclaim.restMs;
  }
}

async function roomsOf(
  member: GuardedMember,
  fileBytes: number,
): Promise<{ store: Room; log: Room }> {
  const roomOf = async (dir: string, storeBytes: number): Promise<Room> => {
    const space = await member.spaceOf(dir);
    const reserveBytes = Math.min(
      reserve.bytesMin + reserve.storeShare * storeBytes,
      reserve.volumeShareMax * space.totalBytes,
      // A defragmentation must not run into the reserve.
      limits.defragmentSpareBytes,
    );
    return { ...space, dir, reserveBytes };
  };
  const store = await roomOf(member.dataDir, fileBytes);
  return { store, log: member.walDir === undefined ? store : await roomOf(member.walDir, 0) };
}

function isBelow({ freeBytes, reserveBytes }: Room, share: number): boolean {
  return freeBytes < share * reserveBytes;
}

/**
 * Proposals in flight are applied before any alarm can stop them, so they must fit on the volume.
 */
function proposedBytesMax({ freeBytes, totalBytes, reserveBytes }: Room): number {
  // Some file systems report no size at all.
  if (totalBytes === 0) return Number.POSITIVE_INFINITY;
  const bytes = (freeBytes - reserveBytes / 2) / bytesPerProposedByte;
  return Math.max(bytes, 2 * limits.sharing.writesBytes);
}

function advice({ dir, freeBytes, reserveBytes }: Room): string {
  return (
    `the volume of ${dir} has ${humanBytes(freeBytes)} free, and the member needs ` +
    `${humanBytes(reserveBytes)}: enlarge the volume or remove other files from it (none from ` +
    "the member's own folders). While the member runs, deleting keys and compacting also makes " +
    'room inside the store. Then clear NOSPACE, if it is raised, with `etcdctl alarm disarm`'
  );
}

/** Prefixes an error with advice if a volume has too little free space for the member. */
export async function withSpaceAdvice(
  error: unknown,
  dirs: readonly string[],
  spaceOf: GuardedMember['spaceOf'],
): Promise<unknown> {
  const freeBytesMax = freeBytesAfter(error);
  // A disk that has failed in another way may never answer.
  if (freeBytesMax === undefined) return error;
  for (const dir of dirs) {
    const space = await spaceOf(dir).catch(() => undefined);
    if (space === undefined || space.freeBytes >= freeBytesMax) continue;
    const message =
      `the volume of ${dir} is full (${humanBytes(space.freeBytes)} free): enlarge it or remove ` +
      "other files from it (none from the member's own folders) until " +
      `${humanBytes(limits.defragmentSpareBytes)} are free, and start the member again`;
    return new Error(message, { cause: error });
  }
  return error;
}

/**
 * If a full volume can cause this error, returns the most free space that such a volume could show
 * afterwards. Otherwise returns undefined.
 */
function freeBytesAfter(error: unknown): number | undefined {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code, errcode } = at as { code?: unknown; errcode?: unknown };
    // The unfinished file has been removed again, so some space is free by now.
    if (code === 'ENOSPC' || code === constants.errno.ENOSPC) return 2 * limits.walSegmentBytes;
    // lmdb's error codes are numbers, and it reports a short write as an I/O error.
    if (code === constants.errno.EIO) return mib;
    // The data directory's lock is an SQLite file.
    if (errcode === sqliteFull) return mib;
  }
  return undefined;
}
