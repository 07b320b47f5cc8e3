/**
 * Watches a cluster, and stores its changes in the folder or bucket of its backups.
 *
 * A series is a gapless sequence of change files, which `backup stream` writes between snapshots.
 * When a series cannot be continued, as after a compaction, the stream begins a new one.
 */
import { noProgress } from '../../base/progress.ts';
import { ChangeFeed, ClusterReplaced, SeriesEnded } from '../../client/change-feed.ts';
import type { Connection } from '../../client/connection.ts';
import { mentions } from '../../proto/errors.ts';
import { snapshotFile } from '../destination/backups.ts';
import { timeText } from '../destination/metadata.ts';
import { formatJson, type Mark } from '../destination/record.ts';
import { seriesSuffix } from '../destination/series.ts';
import { judge } from '../history/identify.ts';
import { ReportFile } from '../save/report-file.ts';
import { saveBackup } from '../save/save-snapshot.ts';
import type { Source } from '../source/source.ts';
import type { Work } from '../work/work.ts';
import { AccessRecorder } from './access-recorder.ts';
import { ChangesWriter } from './changes-writer.ts';
import type { MemberChoice } from './member-choice.ts';
import { type Before, type Started, startSeries } from './series-start.ts';
import type { StreamClaim } from './stream-claim.ts';

export type StreamSettings = {
  readonly lagMs: number;
  /** The stream switches members after this long without an answer. */
  readonly frozenMs: number;
  readonly mergeEveryFiles: number;
};

export type StreamOptions = StreamSettings & {
  readonly work: Work;
  readonly source: Source;
  readonly members: MemberChoice;
  readonly claim: StreamClaim;
  readonly onPasswordRefused: () => void;
};

/**
 * Why the stream does not keep up. `isFailing` is true for an error, which a restart may cure, and
 * false for slow progress.
 */
export type Stall = { readonly message: string; readonly isFailing: boolean };

/** At this time the cluster had no changes beyond this revision. */
type Complete = { readonly atMs: number; readonly revision: number };

/** What a stream knows of the series that it writes. */
type Running = Started & {
  readonly writer: ChangesWriter;
  readonly access: AccessRecorder;
  mark: Mark | undefined;
  /**
   * `stored` is the latest `Complete` whose changes are all in files. `waiting` is a later one
   * whose changes are still being written.
   */
  stored?: Complete;
  waiting?: Complete | undefined;
  /** When the series' metadata was last written, by the monotonic clock. */
  progressSavedMs: number;
};

/** The time for the final flush, out of the twenty seconds allowed for shutdown. */
const lastWriteMs = 14_000;
/**
 * An idle stream writes its metadata less and less often, because a bucket may keep every version.
 */
const progressIntervalMs = { least: 10_000, most: 15 * 60_000 };
/** A lasting error is logged again at this interval. */
const remindMs = 60_000;
/** The pause between attempts to start grows, because each attempt lists the destination. */
const startRetryMs = { first: 100, most: 8_000 };
const snapshotRetryMs = 30_000;
/** Switching to another member takes less than this, and does not count as a stall. */
const stallGraceMs = 10_000;

export class ChangeStream {
  readonly #options: StreamOptions;
  /** The last logged error; empty while healthy. */
  #trouble = '';
  #troubleLoggedMs = 0;
  /** When the stream last kept up, and the latest error since then. */
  #health: { atMs: number; error: string };
  /**
   * The time of the last change, by the monotonic clock. The longer ago it is, the less often the
   * metadata is written.
   */
  #changedMs = 0;
  #hasSnapshot = false;
  #snapshotError = '';
  /** True until the stream first has a snapshot and has caught up. Only then is it healthy. */
  isStarting = true;

  constructor(options: StreamOptions) {
    this.#options = options;
    this.#health = { atMs: options.work.clock.monotonicMs(), error: '' };
  }

  get clusterId(): string {
    return this.#options.members.clusterId;
  }

  /** Why the stream is not doing its job; undefined while it keeps up. */
  get stall(): Stall | undefined {
    const { work, lagMs } = this.#options;
    const { atMs, error } = this.#health;
    if (work.clock.monotonicMs() - atMs > lagMs + stallGraceMs) {
      const message = error || 'changes are being stored later than the maximum lag allows';
      return { message, isFailing: error !== '' };
    }
    if (this.#snapshotError === '') return undefined;
    return { message: `the first snapshot failed: ${this.#snapshotError}`, isFailing: false };
  }

  /**
   * Makes an idle stream update its metadata soon, so that another cluster that backs up to the
   * same folder or bucket can see that this cluster is running.
   */
  showLife(): void {
    this.#changedMs = this.#options.work.clock.monotonicMs();
  }

  /** Runs until stopped or the cluster is replaced, then writes everything that was received. */
  async run(): Promise<void> {
    const { work, members } = this.#options;
    let before: Before | undefined;
    let pauseMs = startRetryMs.first;
    while (!work.stop.aborted) {
      let started: Started | undefined;
      try {
        started = await startSeries(work, members, before);
        if (before?.history !== started.metadata.history) {
          this.#say(`the cluster is in history ${started.metadata.history}`);
          members.forgetLeases();
        }
        await this.#follow(started);
      } catch (error) {
        if (error instanceof ClusterReplaced) {
          return this.#say(`${error.message}; starting over with it, in a separate history`);
        }
        if (started === undefined) this.#troubled(error as Error);
        else if (error instanceof SeriesEnded) {
          before = { history: started.metadata.history, end: error };
          this.#say(`the changes so far cannot be continued: ${error.message}`);
        } else throw error;
        pauseMs = started ? startRetryMs.first : Math.min(2 * pauseMs, startRetryMs.most);
        await work.clock.after(pauseMs, work.stop).catch(() => {});
      }
    }
  }

  async #follow(started: Started): Promise<void> {
    const { work, members, lagMs, frozenMs } = this.#options;
    const { clock, stop } = work;
    const ended = new AbortController();
    const over = AbortSignal.any([stop, ended.signal]);
    const troubled = (error: Error): void => this.#troubled(error);
    this.#changedMs = clock.monotonicMs();
    const running = this.#open(started, over);
    const { writer, access } = running;
    // Store the users and roles before the snapshot is taken. The snapshot then has the password
    // hashes of those users, which Go etcd does not reveal otherwise.
    if (started.needsSnapshot) await access.check();
    const feed = new ChangeFeed(started.position, started.fromMs, {
      clock,
      stop: over,
      askMs: lagMs / 4,
      frozenMs,
      troubled,
      connect: (bytesMax) => members.connect(bytesMax),
      recognise: (connection, revision) => this.#recognise(running, connection, revision),
    });
    const giveUp = new AbortController();
    const limit = (): void => {
      void clock.after(lastWriteMs, ended.signal).then(
        () => giveUp.abort(new Error('the last received changes could not be written')),
        () => {},
      );
    };
    stop.addEventListener('abort', limit, { once: true });
    const writing = writer.run(giveUp.signal).finally(() => ended.abort());
    writing.catch(() => {}); // Awaited below.
    const snapshot = this.#keepSnapshot(started, over);
    try {
      for await (const news of feed.news()) {
        if (news.kind === 'complete') await this.#completed(running, feed.revision, news.atMs);
        else {
          this.#changedMs = clock.monotonicMs();
          await writer.add(news);
        }
      }
    } finally {
      writer.close();
      // Check the users a last time. A change of users creates no revision, so `ChangesWriter`,
      // which checks the users before each file of changes, may have missed it.
      const checking = stop.aborted ? access.check() : undefined;
      await Promise.allSettled([writing, checking]);
      await access.close();
      await writing.finally(() => stop.removeEventListener('abort', limit));
      await this.#saveProgress(running, true);
      await snapshot;
    }
    work.print(`stopped at revision ${feed.revision}`);
  }

  #open(started: Started, over: AbortSignal): Running {
    const { work, source, members, claim, lagMs, mergeEveryFiles } = this.#options;
    const troubled = (error: Error): void => this.#troubled(error);
    const assertHeld = (): Promise<void> => claim.assertHeld();
    const access = new AccessRecorder(started, {
      work,
      source,
      members,
      lagMs,
      over,
      troubled,
      assertHeld,
      marks: () => marksOf(running),
      say: (words) => this.#say(words),
      onChange: () => {
        this.showLife();
        running.progressSavedMs = -Infinity;
      },
    });
    const writer = new ChangesWriter({
      work,
      clusterId: members.clusterId,
      series: started.name,
      holdMs: lagMs / 2,
      troubled,
      mergeEveryFiles,
      assertHeld,
      ttlsOf: (leases) => members.ttlsOf(leases),
      recordAccess: (revision) => access.check(revision),
    });
    if (started.position.isStored) writer.revision = started.position.revision;
    const { mark } = started.metadata;
    const running: Running = { ...started, writer, access, mark, progressSavedMs: -Infinity };
    return running;
  }

  async #recognise(running: Running, connection: Connection, revision: number): Promise<number> {
    const { members } = this.#options;
    const seen = await members.probeMember(connection);
    if (judge(marksOf(running), revision, seen) !== 'same') {
      const wentBack = `the cluster is at revision ${seen.revision} and was at ${revision} before`;
      const renewed = 'the cluster was restored, forced or started empty';
      throw new SeriesEnded(seen.revision < revision ? wentBack : renewed);
    }
    running.mark = seen.mark;
    this.#say(`following ${members.name} from revision ${revision}`);
    return seen.revision;
  }

  async #completed(running: Running, revision: number, atMs: number): Promise<void> {
    const { work, lagMs } = this.#options;
    const { writer, access } = running;
    void access.check();
    promote(running);
    if (running.waiting === undefined || running.waiting.revision === revision) {
      running.waiting = { atMs, revision };
    }
    if (writer.isFailing || writer.waitingMs > lagMs || !(await this.#saveProgress(running, false)))
      return;
    if (!access.isCurrent) return;
    this.#health = { atMs: work.clock.monotonicMs(), error: '' };
    if (!this.#hasSnapshot || running.stored === undefined) return;
    if (this.#trouble !== '') this.#say('all is well again');
    this.#trouble = '';
    this.isStarting = false;
  }

  /**
   * Records the time up to which all changes are stored, so that a restore can also reach a time
   * without changes, and can notice a lost file. Returns false if that fails.
   */
  async #saveProgress(running: Running, isLast: boolean): Promise<boolean> {
    const { work, lagMs } = this.#options;
    promote(running);
    const { name, metadata, mark, stored, progressSavedMs } = running;
    const nowMs = work.clock.monotonicMs();
    const dueMs = Math.max(
      progressIntervalMs.least,
      lagMs,
      Math.min(progressSavedMs - this.#changedMs, progressIntervalMs.most),
    );
    if (stored === undefined || (!isLast && nowMs - progressSavedMs < dueMs)) return true;
    const completeAt = new Date(stored.atMs).toISOString();
    const progress = { completeAt, completeRevision: stored.revision, mark };
    const text = formatJson({ ...metadata, ...progress, access: running.access.lastCheck });
    try {
      await work.store.replace(name + seriesSuffix, text);
      running.progressSavedMs = nowMs;
      return true;
    } catch (error) {
      this.#troubled(error as Error);
      return false;
    }
  }

  /** Ensures that the series has a snapshot, without which its changes cannot be restored. */
  async #keepSnapshot(started: Started, stop: AbortSignal): Promise<void> {
    const { work, source } = this.#options;
    const quiet = { ...work, stop, progress: noProgress };
    this.#hasSnapshot = !started.needsSnapshot;
    while (!this.#hasSnapshot && !stop.aborted) {
      try {
        const wanted = { request: '', report: new ReportFile(''), keepsPlain: false };
        const saved = await saveBackup(quiet, source, wanted);
        this.#say(`saved ${work.store.location}${snapshotFile(saved)}`);
        const { history, revision } = saved.metadata;
        this.#hasSnapshot =
          history === started.metadata.history && revision >= started.position.revision;
      } catch (error) {
        if (stop.aborted) return;
        this.#snapshotError = (error as Error).message;
        this.#log(`the first snapshot failed: ${this.#snapshotError}`);
      }
      if (!this.#hasSnapshot) await work.clock.after(snapshotRetryMs, stop).catch(() => {});
    }
    if (this.#hasSnapshot) this.#snapshotError = '';
  }

  #troubled({ message }: Error): void {
    if (this.#options.work.stop.aborted) return;
    if (mentions(message, 'AuthFailed')) return this.#options.onPasswordRefused();
    this.#health.error = message;
    this.#log(message);
  }

  #log(trouble: string): void {
    const nowMs = this.#options.work.clock.monotonicMs();
    if (this.#trouble === trouble && nowMs - this.#troubleLoggedMs < remindMs) return;
    this.#troubleLoggedMs = nowMs;
    this.#trouble = trouble;
    this.#say(`${trouble}; it is tried again`);
  }

  #say(words: string): void {
    const { clock, say } = this.#options.work;
    say(`${timeText(clock.wallMs())} ${words}`);
  }
}

function marksOf({ marks, mark }: Running): readonly Mark[] {
  return mark === undefined ? marks : [...marks, mark];
}

function promote(running: Running): void {
  const { waiting, writer } = running;
  if (waiting === undefined || waiting.revision > writer.revision) return;
  running.stored = waiting;
  running.waiting = undefined;
}
