/** Follows a cluster and stores its changes at a destination, as consecutive series. */
import { systemClock } from '../../base/clock.ts';
import { noProgress } from '../../base/progress.ts';
import { hashKv } from '../../ctl/endpoint-commands.ts';
import type { Session } from '../../ctl/session.ts';
import { type Backup, backupsIn, DamagedBackup } from '../backups.ts';
import { snapshotSuffix, timeText } from '../note.ts';
import { ReportFile } from '../report-file.ts';
import { saveBackup } from '../save.ts';
import type { Store } from '../store.ts';
import { readBytes } from '../store.ts';
import {
  ChangeFeed,
  ClusterReplaced,
  currentRevision,
  HistoryLost,
  type Position,
} from './change-feed.ts';
import { decodeChanges } from './changes-file.ts';
import { ChangesWriter } from './changes-writer.ts';
import type { MemberChoice } from './member-choice.ts';
import { mergeFiles } from './merge-files.ts';
import { formatSeriesNote, type SeriesNote, seriesIn, seriesSuffix, spansOf } from './series.ts';
import type { StreamClaim } from './stream-claim.ts';

export type StreamOptions = {
  readonly session: Session;
  readonly store: Store;
  readonly clusterId: string;
  readonly members: MemberChoice;
  readonly claim: StreamClaim;
  readonly lagMs: number;
  readonly stop: AbortSignal;
};

/** `isFailing` distinguishes errors, which a restart may cure, from slow progress. */
export type Stall = { readonly message: string; readonly isFailing: boolean };

type Started = { readonly name: string; readonly note: SeriesNote; readonly position: Position };

/** The time for the final flush, out of the twenty seconds allowed for shutdown. */
const lastWriteMs = 14_000;
const noteMsMin = 10_000;
/** A lasting error is logged again at this interval. */
const remindMs = 60_000;
const snapshotRetryMs = 30_000;
const mergeEveryFiles = 64;
/** Switching to another member takes less than this, and does not count as a stall. */
const stallGraceMs = 10_000;
const hashMs = 10 * 60_000;

export class ChangeStream {
  readonly #options: StreamOptions;
  /** The last logged error; empty while healthy. */
  #trouble = '';
  #troubleLoggedMs = 0;
  /** The last moment at which nothing was missing. */
  #complete: { readonly atMs: number; readonly revision: number } | undefined;
  /** When the stream last kept up, and the latest error since then. */
  #health = { atMs: systemClock.monotonicMs(), error: '' };
  #snapshotError = '';
  #notedMs = 0;
  #mergedFiles = 0;
  #merging: Promise<void> | undefined;

  constructor(options: StreamOptions) {
    this.#options = options;
  }

  /** Why the stream is not doing its job; undefined while it keeps up. */
  get stall(): Stall | undefined {
    const { atMs, error } = this.#health;
    if (systemClock.monotonicMs() - atMs > this.#options.lagMs + stallGraceMs) {
      const message = error || 'changes are being stored later than the maximum lag allows';
      return { message, isFailing: error !== '' };
    }
    if (this.#snapshotError === '') return undefined;
    return { message: `the first snapshot failed: ${this.#snapshotError}`, isFailing: false };
  }

  /** Runs until stopped or the cluster is replaced, then writes everything that was received. */
  async run(): Promise<void> {
    const { stop } = this.#options;
    let reason = '';
    let started = await this.#lastSeries().catch((error: Error) => {
      if (!(error instanceof DamagedBackup)) throw error;
      reason = error.message;
      return undefined;
    });
    while (!stop.aborted) {
      started ??= await this.#beginSeries(reason);
      try {
        await this.#follow(started);
      } catch (error) {
        if (error instanceof ClusterReplaced) {
          this.#say(`${error.message}; starting over with it, in a separate history`);
          return;
        }
        if (!(error instanceof HistoryLost)) throw error;
        reason = error.message;
        this.#say(`the changes so far cannot be continued: ${reason}`);
        started = undefined;
      }
    }
  }

  /** Finds where the previous stream stopped, if any. Throws if its last file is unreadable. */
  async #lastSeries(): Promise<Started | undefined> {
    const { store, clusterId } = this.#options;
    const own = (await seriesIn(store)).filter(({ note }) => note.clusterId === clusterId);
    const last = own.at(-1);
    await store.removeUnfinished(last?.name ?? clusterId);
    if (last === undefined) return undefined;
    const { name, note, files } = last;
    const file = files.findLast((one) => one.last === spansOf(last).at(-1)?.last);
    if (file === undefined) return undefined; // It ended before it had written anything.
    const contents = await decodeChanges(await readBytes(store, file.name));
    const revision = file.last;
    const changes = contents.changes.filter(({ modRevision }) => modRevision === revision);
    return { name, note, position: { revision, changes } };
  }

  /** Starts at the newest backup if the cluster still has all later changes; otherwise now. */
  async #beginSeries(reason: string): Promise<Started> {
    const { store, clusterId, stop } = this.#options;
    const base = await this.#provedBackup();
    const firstRevision = base?.note.revision ?? (await this.#currentRevision());
    for (;;) {
      const startedAt = timeText(systemClock.wallMs());
      const name = startedAt.replaceAll(':', '');
      const complete = { completeAt: startedAt, completeRevision: firstRevision };
      const about = { clusterId, startedAt, firstRevision, base: base?.name ?? '', reason };
      const note: SeriesNote = { format: 1, ...about, ...complete };
      if (await store.create(name + seriesSuffix, formatSeriesNote(note))) {
        return { name, note, position: { revision: firstRevision, changes: undefined } };
      }
      await systemClock.after(1_000, stop);
    }
  }

  /** Returns the newest intact backup if the cluster's hash at its revision still matches. */
  async #provedBackup(): Promise<Backup | undefined> {
    const { members } = this.#options;
    const backup = (await this.#soundBackups()).at(-1);
    if (backup === undefined) return undefined;
    const { revision, hash, compactRevision } = backup.note;
    const connection = await members.connect();
    const found = await connection
      .call(hashKv, { revision }, systemClock.wallMs() + hashMs)
      .catch(() => undefined);
    const isSame = found?.hash === hash && found.compactRevision === compactRevision;
    return isSame ? backup : undefined;
  }

  async #currentRevision(): Promise<number> {
    return await currentRevision(await this.#options.members.connect());
  }

  async #soundBackups(): Promise<readonly Backup[]> {
    const { store, clusterId } = this.#options;
    return (await backupsIn(store)).filter(({ note, isWhole }) => {
      return isWhole && note.damage === undefined && note.clusterId === clusterId;
    });
  }

  async #follow(started: Started): Promise<void> {
    const { session, store, clusterId, members, claim, lagMs, stop } = this.#options;
    const { name, position } = started;
    this.#complete = undefined;
    this.#mergedFiles = 0;
    const ended = new AbortController();
    const over = AbortSignal.any([stop, ended.signal]);
    const troubled = (error: Error): void => this.#troubled(error);
    const writer = new ChangesWriter({
      ...{ store, clusterId, series: name, holdMs: lagMs / 2, troubled },
      ttlsOf: (leases) => members.ttlsOf(leases),
      assertHeld: () => claim.assertHeld(),
    });
    const connect = async (): ReturnType<MemberChoice['connect']> => {
      const connection = await members.connect();
      this.#say(`following ${members.name} from revision ${feed.revision}`);
      return connection;
    };
    const feed = new ChangeFeed(position, { connect, stop: over, askMs: lagMs / 4, troubled });
    const giveUp = new AbortController();
    const limit = (): void => {
      void systemClock.after(lastWriteMs, ended.signal).then(
        () => giveUp.abort(new Error('the last received changes could not be written')),
        () => {},
      );
    };
    stop.addEventListener('abort', limit, { once: true });
    const writing = writer.run(giveUp.signal).finally(() => {
      writer.close();
      ended.abort();
    });
    writing.catch(() => {}); // Awaited below.
    const snapshot = this.#keepSnapshot(started, over).finally(() => (this.#snapshotError = ''));
    try {
      for await (const news of feed.news()) {
        if (news.kind === 'revision') await writer.add(news.revision, news.changes);
        else await this.#completed(started, writer, feed.revision, news.atMs);
        this.#merge(name, writer.files, over);
      }
    } finally {
      writer.close();
      await writing.finally(() => stop.removeEventListener('abort', limit));
      await this.#note(started);
      await Promise.all([snapshot, this.#merging]);
    }
    session.output.lines([`stopped at revision ${feed.revision}`]);
  }

  /** Records idle periods at intervals, so that a time without changes can be restored too. */
  async #completed(
    started: Started,
    writer: ChangesWriter,
    revision: number,
    atMs: number,
  ): Promise<void> {
    const { lagMs } = this.#options;
    this.#complete = { atMs, revision };
    if (writer.isFailing || writer.waitingMs > lagMs) return;
    if (this.#trouble !== '') this.#say('all is well again');
    this.#trouble = '';
    const isIdle = writer.waitingMs === 0;
    if (isIdle && atMs - this.#notedMs >= Math.max(lagMs, noteMsMin)) await this.#note(started);
    if (this.#trouble === '') this.#health = { atMs: systemClock.monotonicMs(), error: '' };
  }

  /** Merges small files in the background; a failed merge is repeated next time. */
  #merge(series: string, files: number, stop: AbortSignal): void {
    if (this.#merging !== undefined || files - this.#mergedFiles < mergeEveryFiles) return;
    this.#mergedFiles = files;
    this.#merging = mergeFiles(this.#options.store, series, stop)
      .catch((error: Error) => {
        if (!stop.aborted) this.#troubled(error);
      })
      .finally(() => (this.#merging = undefined));
  }

  /** Records the time up to which all changes are stored. */
  async #note({ name, note }: Started): Promise<void> {
    const { store } = this.#options;
    if (this.#complete === undefined) return;
    const { atMs, revision } = this.#complete;
    const complete = { completeAt: new Date(atMs).toISOString(), completeRevision: revision };
    await store
      .replace(name + seriesSuffix, formatSeriesNote({ ...note, ...complete }))
      .then(() => (this.#notedMs = atMs))
      .catch((error: Error) => this.#troubled(error));
  }

  /** Ensures that the series has a snapshot, without which its changes cannot be restored. */
  async #keepSnapshot({ note: series }: Started, stop: AbortSignal): Promise<void> {
    const { session, store } = this.#options;
    const isBase = ({ name, note }: Backup): boolean => {
      const isLater = Date.parse(note.savedAt) >= Date.parse(series.startedAt);
      return name === series.base || (isLater && note.revision >= series.firstRevision);
    };
    while (!stop.aborted) {
      try {
        if ((await this.#soundBackups()).some(isBase)) return;
        const silent = { request: '', report: new ReportFile(''), progress: noProgress };
        const { name, note } = await saveBackup({ store, session, stop, ...silent });
        this.#say(`saved ${store.location}${name}${snapshotSuffix}`);
        if (note.revision >= series.firstRevision) return;
      } catch (error) {
        this.#snapshotError = (error as Error).message;
        if (!stop.aborted) this.#troubled(error as Error);
      }
      await systemClock.after(snapshotRetryMs, stop).catch(() => {});
    }
  }

  #troubled(error: Error): void {
    this.#health.error = error.message;
    const nowMs = systemClock.monotonicMs();
    if (this.#trouble === error.message && nowMs - this.#troubleLoggedMs < remindMs) return;
    this.#troubleLoggedMs = nowMs;
    this.#trouble = error.message;
    this.#say(`${error.message}; it is tried again`);
  }

  #say(words: string): void {
    this.#options.session.output.complaint(`${timeText(systemClock.wallMs())} ${words}`);
  }
}
