/**
 * Keeps the users and roles of a cluster beside the changes that `backup stream` stores.
 *
 * No watch shows changes of users, so the stream polls for them; each poll is called a check. A
 * record of users is a file with all users and roles of the cluster at one moment. A series is a
 * gapless sequence of change files, which `backup stream` writes between snapshots. The lag is the
 * value of `--max-lag`: how long a change may take to be stored.
 */

import {
  type AccessState,
  compareVersions,
  isUntouched,
} from '../../etcd/db/restore/access-state.ts';
import {
  type AccessFile,
  accessFileName,
  accessFilesIn,
  byVersion,
} from '../destination/access-names.ts';
import type { Mark } from '../destination/record.ts';
import type { AccessCheck } from '../destination/series.ts';
import { accessLines } from '../format/access-file.ts';
import { writeLines } from '../format/lines-file.ts';
import { judge } from '../history/identify.ts';
import { AccessReader, type AccessStatus, isAccessRefusal } from '../source/access-reader.ts';
import type { Source } from '../source/source.ts';
import type { Work } from '../work/work.ts';
import type { MemberChoice } from './member-choice.ts';
import type { Started } from './series-start.ts';

/**
 * After this long, changes of keys are written without waiting for the check of the users, because
 * the cluster may have just been lost.
 */
const waitMsMax = 2_000;
/**
 * A change of users is normally dated to the check that finds it. But if the previous check is
 * older than both this and the lag, the change is dated to that previous check.
 */
const lateMsMin = 10_000;
/** After a refusal, wait this long before asking again, because a member logs each refusal. */
const refusedRetryMs = 10 * 60_000;
/**
 * The least time between two snapshots for passwords, because each makes the member read all its
 * data.
 */
const snapshotEveryMs = 3_600_000;

export type RecorderOptions = {
  readonly work: Work;
  readonly source: Source;
  readonly members: MemberChoice;
  readonly lagMs: number;
  /** Aborts when the series ends or the stream is stopped. */
  readonly over: AbortSignal;
  /**
   * Fingerprints of the cluster (its term, revision and the ids of its data directories), by which
   * a restored cluster is told from it.
   */
  readonly marks: () => readonly Mark[];
  readonly assertHeld: () => Promise<void>;
  readonly onChange: () => void;
  readonly say: (words: string) => void;
  readonly troubled: (error: Error) => void;
};

/**
 * A record that is yet to be stored. `isPresent` is false if its users were read from a snapshot,
 * so that their permissions may have changed since.
 */
type Unwritten = {
  readonly file: AccessFile;
  readonly lines: readonly string[];
  readonly isPresent: boolean;
};
type Moment = { readonly revision: number; readonly atMs: number };

/** Adds a record of the users and roles to a series whenever a check finds that they changed. */
export class AccessRecorder {
  readonly #options: RecorderOptions;
  readonly #reader: AccessReader;
  readonly #series: string;
  readonly #closed = new AbortController();
  /** The last moment at which the cluster is known to have had the users of `#newest`. */
  #checked: Moment;
  #newest: AccessFile | undefined;
  #number: number;
  /**
   * A record whose write has failed. It is written again under the same name, because the first
   * write may have taken effect.
   */
  #unwritten: Unwritten | undefined;
  /** The running check, and the next check, which waits for it. */
  #checking: Promise<void> = Promise.resolve();
  #nextCheck: Promise<void> | undefined;
  #coveredRevision = 0;
  /**
   * These four times are from the monotonic clock: the last successful check, the last refused
   * check, the last snapshot, and since when passwords have been missing.
   */
  #currentMs = -Infinity;
  #refusedMs = -Infinity;
  #snapshotMs = -Infinity;
  #lacksPasswordsMs = Infinity;
  #download: Promise<void> | undefined;
  #downloaded: { readonly state: AccessState; readonly atMs: number } | undefined;
  #expectsBackup: boolean;
  /** What the series' metadata says about the users. */
  lastCheck: AccessCheck | undefined;

  constructor(started: Started, options: RecorderOptions) {
    const { name, metadata, position, fromMs, accessFiles } = started;
    const { clock } = options.work;
    this.#options = options;
    this.#reader = new AccessReader(options.source);
    this.#series = name;
    this.#expectsBackup = started.needsSnapshot;
    this.lastCheck = metadata.access;
    const own = accessFiles.filter(({ series }) => series === name);
    const named = accessFilesIn([{ name: metadata.access?.file ?? '' }]);
    this.#number = [...own, ...named].reduce((most, { number }) => Math.max(most, number), 0);
    this.#newest = own.toSorted(byVersion).at(-1);
    // If the users were not checked at the revision where the stream resumes, assume that they were
    // checked one revision earlier. A record applies only to revisions after its `first`, and the
    // next record must cover this revision.
    const assumed = position.revision - Number(started.isUnchecked);
    const { checkedRevision = assumed, checkedAt } = metadata.access ?? {};
    this.#checked = {
      revision: Math.max(checkedRevision, this.#newest?.first ?? 0),
      atMs: Math.max(checkedAt ? Date.parse(checkedAt) : fromMs, this.#newest?.fromMs ?? 0),
    };
    if (this.#newest?.hasPasswords === false) this.#lacksPasswordsMs = clock.monotonicMs();
    // The hour between snapshots also holds across restarts. It counts from the last record with
    // passwords.
    const ageMs = accessFiles
      .map((file) => (file.hasPasswords ? clock.wallMs() - file.fromMs : -1))
      .reduce((least, ms) => (ms < 0 ? least : Math.min(least, ms)), Infinity);
    this.#snapshotMs = clock.monotonicMs() - ageMs;
  }

  /** Whether a check has succeeded within the lag, or the cluster refuses all checks. */
  get isCurrent(): boolean {
    const { work, lagMs } = this.#options;
    return this.#isRefused || work.clock.monotonicMs() - this.#currentMs <= lagMs;
  }

  /**
   * Records the present users, unless they were already checked at or after `revision`. This never
   * throws. It waits at most `waitMsMax`, and a slower check continues in the background.
   */
  async check(revision = Infinity): Promise<void> {
    if (revision <= this.#coveredRevision || this.#isRefused) return;
    // Queue a new check, because the running one may have read the users too early for this caller.
    this.#nextCheck ??= this.#checking.then(() => {
      this.#nextCheck = undefined;
      this.#checking = this.#checkOnce().catch((error: Error) => this.#failed(error));
      return this.#checking;
    });
    const done = new AbortController();
    const limit = this.#options.work.clock.after(waitMsMax, done.signal).catch(() => {});
    await Promise.race([this.#nextCheck, limit]);
    done.abort();
  }

  /** Stops the recorder. A check that is still running writes nothing more. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#download;
  }

  get #isRefused(): boolean {
    return this.#options.work.clock.monotonicMs() - this.#refusedMs < refusedRetryMs;
  }

  #failed(error: Error): void {
    const { work, say, troubled } = this.#options;
    if (this.#closed.signal.aborted) return;
    if (!isAccessRefusal(error)) {
      return troubled(new Error(`users and roles are not recorded: ${error.message}`));
    }
    if (this.#refusedMs === -Infinity) {
      say(
        `Warning: users and roles are not recorded, so a restore takes those of its snapshot: ` +
          `that needs a user with the role root, and etcd 3.5 or later (${error.message})`,
      );
    }
    this.#refusedMs = work.clock.monotonicMs();
  }

  async #checkOnce(): Promise<void> {
    const { work, members } = this.#options;
    this.#closed.signal.throwIfAborted();
    await this.#flush();
    const downloaded = this.#downloaded;
    const { connection } = members.followed;
    const atMs = work.clock.wallMs();
    const status = await this.#reader.status(connection);
    if (this.#isNew(status)) await this.#recordPresent();
    if (status.revision >= this.#checked.revision) {
      this.#checked = { revision: status.revision, atMs: Math.max(atMs, this.#checked.atMs) };
    }
    if (downloaded !== undefined) await this.#recordPasswords(downloaded.state, downloaded.atMs);
    this.lastCheck = {
      checkedAt: new Date(this.#checked.atMs).toISOString(),
      checkedRevision: this.#checked.revision,
      file: this.#newest?.name,
    };
    this.#coveredRevision = status.revision;
    this.#currentMs = work.clock.monotonicMs();
    this.#refusedMs = -Infinity;
    if (this.#expectsBackup) this.#lacksPasswordsMs = Infinity;
    this.#expectsBackup = false;
    this.#downloadIfDue();
  }

  #isNew(status: AccessStatus): boolean {
    const newest = this.#newest;
    if (newest === undefined) return !isUntouched(status);
    return compareVersions(status, newest) !== 0 || (status.tellsPasswords && !newest.hasPasswords);
  }

  async #recordPresent(): Promise<void> {
    const { work, members, lagMs } = this.#options;
    const { state, revision: last } = await this.#reader.read(members.followed.connection);
    const atMs = Math.max(work.clock.wallMs(), this.#checked.atMs);
    await this.#assertSameCluster();
    const isLate = atMs - this.#checked.atMs > Math.max(lateMsMin, lagMs);
    const fromMs = isLate || this.#number === 0 ? this.#checked.atMs : atMs;
    const first = Math.min(this.#checked.revision, last);
    await this.#write(state, atMs, { first, last, fromMs }, true);
  }

  /**
   * Records the users of a downloaded snapshot. The permissions have been checked since the
   * download, so the snapshot's users are never newer than the last check.
   */
  async #recordPasswords(state: AccessState, atMs: number): Promise<void> {
    const { revision, atMs: fromMs } = this.#checked;
    this.#downloaded = undefined;
    await this.#write(state, atMs, { first: revision, last: revision, fromMs }, false);
  }

  /** A restored cluster may answer on the same connection, with other users. */
  async #assertSameCluster(): Promise<void> {
    const { members, marks } = this.#options;
    const [known, { revision }] = [marks(), this.#checked];
    const seen = await members.probeMember(members.followed.connection);
    if (judge(known, revision, seen) !== 'same') throw new Error('the cluster was replaced');
  }

  async #write(
    state: AccessState,
    atMs: number,
    when: Pick<AccessFile, 'first' | 'last' | 'fromMs'>,
    isPresent: boolean,
  ): Promise<void> {
    const { authRevision, isEnabled } = state;
    const hasPasswords = state.users.every(({ login }) => login !== undefined);
    const about = { authRevision, isEnabled, hasPasswords, ...when };
    this.#number += 1;
    const file = { series: this.#series, number: this.#number, ...about };
    const name = accessFileName(file, this.#options.work.encryption.recipients.length > 0);
    const lines = accessLines({ ...state, at: new Date(atMs).toISOString() });
    this.#unwritten = { file: { ...file, name }, lines, isPresent };
    await this.#flush();
  }

  async #flush(): Promise<void> {
    if (this.#unwritten === undefined) return;
    const { work, members, assertHeld, onChange, say } = this.#options;
    const { file, lines, isPresent } = this.#unwritten;
    const { signal: stop } = this.#closed;
    await assertHeld();
    stop.throwIfAborted();
    await writeLines(work, file.name, lines, { about: { clusterId: members.clusterId }, stop });
    this.#unwritten = undefined;
    say(
      `recorded ${file.hasPasswords ? 'users and roles' : 'the rights of users'} in ${file.name}`,
    );
    if (isPresent || this.#newest === undefined || byVersion(file, this.#newest) >= 0) {
      this.#newest = file;
    }
    this.#lacksPasswordsMs = this.#newest.hasPasswords
      ? Infinity
      : Math.min(this.#lacksPasswordsMs, work.clock.monotonicMs());
    if (isPresent) onChange();
  }

  /**
   * Downloads a snapshot for its passwords. This waits one lag after a change, so that one snapshot
   * also covers the next commands of a script.
   */
  #downloadIfDue(): void {
    const { work, members, lagMs, over, say } = this.#options;
    const nowMs = work.clock.monotonicMs();
    const isDue =
      nowMs - this.#lacksPasswordsMs >= lagMs && nowMs - this.#snapshotMs >= snapshotEveryMs;
    if (!isDue || this.#download !== undefined || over.aborted) return;
    this.#snapshotMs = nowMs;
    const stop = AbortSignal.any([over, this.#closed.signal]);
    const download = async (): Promise<void> => {
      const atMs = work.clock.wallMs();
      const state = await this.#reader.readSnapshot({ ...work, stop }, members.followed.member);
      await this.#assertSameCluster();
      this.#downloaded = { state, atMs };
    };
    this.#download = download()
      .catch(({ message }: Error) => {
        if (!stop.aborted) say(`Warning: passwords are not recorded for another hour: ${message}`);
      })
      .finally(() => (this.#download = undefined));
  }
}
