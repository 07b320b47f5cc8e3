/**
 * A replica is a cluster that is kept as a live copy of another cluster, its source. The follower
 * is the process that watches the source and replays its changes on the replica; it is not a raft
 * follower. It sends them as steps of the `Replay` call, one step for each revision.
 *
 * The follower has no state of its own, because its position is the replica's revision. So it may
 * be killed at any point, and two may run at once.
 */

import type { Mark } from '../backup/destination/record.ts';
import { contradicts } from '../backup/history/identify.ts';
import { deadlineOf } from '../backup/source/source.ts';
import { MemberChoice } from '../backup/stream/member-choice.ts';
import { messageOf } from '../base/text/error-text.ts';
import { humanBytes } from '../base/text/human-bytes.ts';
import { hasEtcdError } from '../client/call-error.ts';
import { ChangeFeed, type FeedNews, type Revision, SeriesEnded } from '../client/change-feed.ts';
import type { Connection } from '../client/connection.ts';
import { inBatches } from '../client/in-batches.ts';
import { limits } from '../etcd/config/limits.ts';
import { mentions } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { RevisionInit, StopInit } from '../proto/generated/replicapb.ts';
import { hasSameEnd, mayBeShort, shortestStep, wholeBytes, wholeStep } from './revision-step.ts';
import { Refusal, requireSource, type Sides } from './sides.ts';
import { Upkeep } from './upkeep.ts';

const turnMs = 1_000;
const retryMs = 250;
const reachStepMs = 10;
/** The follower leaves a member of the source that does not answer for this long. */
const frozenMs = 3_000;
/**
 * The most bytes in one `Replay` call. Each step counts as at least `stepBytes`, so a call has at
 * most half the steps that members allow.
 */
const batchBytesMax = 1024 * 1024;
const stepBytes = (2 * batchBytesMax) / limits.replay.stepsMax;
/**
 * If the replica is more revisions behind than this, the user is advised to copy it anew from a
 * snapshot. Go etcd reads the whole backlog again for every 1,000 revisions that it sends.
 */
const behindAdvisedMax = 100_000;

const jobs = {
  source: 'read the source',
  replay: 'write to the replica',
  report: 'report to the replica',
};

class TooLarge extends Error {}

export class Follower {
  readonly #sides: Sides;
  readonly #ended = new AbortController();
  readonly #over: AbortSignal;
  readonly #upkeep: Upkeep;
  /**
   * The connection that the watch reads from. It is set once the source is known not to have been
   * restored or emptied since the replica copied it.
   */
  #source: Connection | undefined;
  /**
   * The NOSPACE error with which the replica has refused the next revision, for as long as it has
   * no room.
   */
  #noSpace: Error | undefined;
  /** When the replica last had every change, by the wall clock and by the monotonic clock. */
  #complete: { readonly wallMs: number; readonly monotonicMs: number } | undefined;
  readonly #seen = { sourceRevision: 0, sourceBytes: 0, mark: '' };
  /**
   * The current problem of each job. Only the first is reported, so causes come before effects: for
   * example, copying leases also fails while either cluster is down.
   */
  readonly #problems = new Map<string, Problem | undefined>([
    [jobs.source, undefined],
    [jobs.replay, undefined],
  ]);

  constructor(sides: Sides) {
    this.#sides = sides;
    this.#over = AbortSignal.any([sides.stop, this.#ended.signal]);
    this.#upkeep = new Upkeep(sides, (revision) => this.#reach(revision));
  }

  /** Why the follower cannot go on for now; empty while it can. */
  get problem(): string {
    return this.trouble.problem;
  }

  /** The text of `problem`, together with its reason code. */
  get trouble(): Problem {
    return [...this.#problems.values()].find(Boolean) ?? { problem: '', problemReason: '' };
  }

  /**
   * Runs until `stop` aborts, or the replica has stopped following for good or was promoted. Every
   * other failure is retried.
   */
  async run(): Promise<void> {
    await Promise.all([
      this.#repeat(jobs.source, retryMs, () => this.#follow()),
      this.#repeat(jobs.report, turnMs, () => this.#report()),
      // These jobs copy leases, users and compactions. A single failure of one is not reported,
      // because their connection is closed whenever the watch moves to another member.
      ...this.#upkeep.steps.map(({ job, turn }) =>
        this.#repeat(job, turnMs, async () => this.#source && turn(this.#source), 1),
      ),
    ]);
  }

  async #repeat(job: string, pauseMs: number, work: () => Promise<unknown>, quietFailures = 0) {
    const { replica, clock } = this.#sides;
    for (let failures = 0; !this.#over.aborted; ) {
      const error = await work().then(
        () => undefined,
        (cause: Error) => cause,
      );
      failures = error === undefined ? 0 : failures + 1;
      if (failures === 0 || failures > quietFailures) this.#troubled(job, error);
      if (replica.hasEnded) this.#ended.abort();
      await clock.after(pauseMs * Math.min(failures + 1, 8), this.#over).catch(() => {});
    }
  }

  #troubled(job: string, error: unknown): void {
    if (job === jobs.replay)
      this.#noSpace = hasEtcdError(error, 'NoSpace') ? (error as Error) : undefined;
    const found = error === undefined ? undefined : problemOf(job, error);
    if (found && found.problem !== this.#problems.get(job)?.problem && !this.#over.aborted)
      this.#sides.say(`${found.problem}; trying again`);
    this.#problems.set(job, found);
  }

  async #report(): Promise<void> {
    const { source, replica } = this.#sides;
    const asking = this.#source?.call(methods.Maintenance.Status, {}, deadlineOf(source));
    const { header, dbSize = 0 } = (await asking?.catch(() => undefined)) ?? {};
    if (header) Object.assign(this.#seen, { sourceRevision: header.revision, sourceBytes: dbSize });
    const { report: users } = this.#upkeep.users;
    const [, problem] = [...this.#problems].find(([job, one]) => one && job !== jobs.report) ?? [];
    await replica.replay([{ report: { ...this.#seen, ...this.#times(), ...users, ...problem } }]);
  }

  /**
   * Returns the present time, and when the replica last had every change. For that second time, it
   * takes the earlier of what the two clocks say, because the wall clock may be set back, and the
   * monotonic clock stands still while a machine sleeps.
   */
  #times(): { readonly atMs: number; readonly completeMs: number } {
    const { clock } = this.#sides;
    const atMs = clock.wallMs();
    if (this.#complete === undefined) return { atMs, completeMs: 0 };
    const sinceMs = Math.floor(clock.monotonicMs() - this.#complete.monotonicMs);
    return { atMs, completeMs: Math.min(this.#complete.wallMs, atMs - sinceMs) };
  }

  async #reach(revision: number): Promise<void> {
    const { replica, clock } = this.#sides;
    const source = this.#source;
    while (replica.revision < revision) {
      if (this.#source !== source) throw new Error('the follower has changed members');
      if (this.#noSpace !== undefined) throw this.#noSpace;
      await clock.after(reachStepMs, this.#over);
    }
  }

  async #follow(): Promise<void> {
    const { source, replica, clock } = this.#sides;
    const round = new AbortController();
    let members: MemberChoice | undefined;
    try {
      const lost = await replica.refresh().then(
        () => undefined,
        (error: Error) => error,
      );
      if (lost !== undefined || replica.hasEnded) return this.#troubled(jobs.replay, lost);
      const choice = await MemberChoice.of(source);
      members = choice;
      requireSource(replica.record, choice.clusterId);
      const position = { revision: replica.revision, isStored: false };
      const feed = new ChangeFeed({ ...position, changes: undefined, completeMs: undefined }, 0, {
        clock,
        stop: AbortSignal.any([this.#over, round.signal]),
        askMs: turnMs,
        frozenMs: Math.max(frozenMs, source.answerMs),
        connect: (bytesMax) => choice.connect(bytesMax),
        recognise: (connection, revision) => this.#recognise(choice, connection, revision),
        troubled: (error) => {
          this.#source = undefined;
          this.#troubled(jobs.source, error);
        },
      });
      for await (const batch of inBatches(feed.news(), bytesOf, batchBytesMax))
        await this.#replayAll(batch, position.revision);
    } catch (error) {
      const stop = stopFor(error, replica.revision);
      // The source has compacted what the replica needs next. Wait before giving up, because
      // another follower may still be replaying what it received before the compaction.
      if (stop.reason === 'Gap') await clock.after(turnMs, this.#over);
      // Report before stopping. If the replica is later promoted to an ordinary cluster by force,
      // its revision must be raised beyond the source's revision in that report.
      await this.#report();
      await replica.replay([{ stop }]);
    } finally {
      round.abort();
      members?.close();
      this.#source = undefined;
    }
  }

  async #recognise(members: MemberChoice, connection: Connection, revision: number) {
    const { replica, say } = this.#sides;
    // The mark is a fingerprint of the source, which shows whether it was restored since. Read it
    // before the probe: it must be older than the probe, and another follower may report a newer
    // mark meanwhile.
    const mark = this.#seen.mark || replica.record.report?.mark;
    const seen = await members.probeMember(connection);
    this.#seen.sourceRevision = seen.revision;
    if (contradicts(mark ? [JSON.parse(mark) as Mark] : [], revision, seen))
      throw new SeriesEnded('it was restored, forced or started empty', { hasDiverged: true });
    this.#seen.mark = JSON.stringify(seen.mark);
    this.#source = connection;
    say(`following ${members.name} from revision ${revision}`);
    if (seen.revision - revision > behindAdvisedMax) {
      const behind = `the replica is ${seen.revision - revision} revisions behind`;
      say(`Warning: ${behind}, and catching up slows Go etcd: a new seed costs it less`);
    }
    return seen.revision;
  }

  /**
   * Replays what the watch has delivered. The watch begins with the revision `overlap`, which the
   * replica already has, so that revision is only compared.
   */
  async #replayAll(batch: readonly FeedNews[], overlap: number): Promise<void> {
    const { replica, clock } = this.#sides;
    let small: RevisionInit[] = [];
    let complete = this.#complete;
    for (const news of batch) {
      if (news.kind === 'complete') {
        const sinceMs = Math.max(0, clock.wallMs() - news.atMs);
        complete = { wallMs: news.atMs, monotonicMs: clock.monotonicMs() - sinceMs };
      } else if (news.revision === overlap) {
        if (!(await hasSameEnd(replica, news)))
          throw new SeriesEnded(`its revision ${overlap} is another one`, { hasDiverged: true });
      } else if (mayBeShort(news) || wholeBytes(news) > batchBytesMax) {
        await this.#send(small);
        small = [];
        await this.#send([await this.#largeStep(news)], true);
      } else small.push(wholeStep(news));
    }
    await this.#send(small);
    this.#complete = complete;
    for (const job of [jobs.source, jobs.replay]) this.#troubled(job, undefined);
  }

  async #largeStep(next: Revision): Promise<RevisionInit> {
    const { replica } = this.#sides;
    const step = await shortestStep(replica, next);
    if (wholeBytes(step) <= limits.replay.bytesMax) return step;
    // Another follower may have replayed this revision while its keys were counted.
    await replica.refresh();
    if (replica.revision >= next.revision) return { revision: next.revision };
    const sizes = `${humanBytes(wholeBytes(step))}, more than ${humanBytes(limits.replay.bytesMax)}`;
    throw new TooLarge(`revision ${next.revision} of the source has ${sizes}`);
  }

  /**
   * Replays the revisions, and retries after errors. An error may come after some of them were
   * applied, so the replica's revision is read again before each retry.
   */
  async #send(revisions: readonly RevisionInit[], isLarge = false): Promise<void> {
    const { replica, clock } = this.#sides;
    for (let failures = 1; !replica.hasEnded; failures += 1) {
      const due = revisions.filter(({ revision = 0 }) => revision > replica.revision);
      if (due.length === 0) return;
      try {
        await replica.replay(
          due.map((revision) => ({ revision })),
          isLarge,
        );
        return;
      } catch (error) {
        this.#troubled(jobs.replay, error);
        await clock.after(retryMs * Math.min(failures, 8), this.#over);
        await replica.refresh().catch(() => {});
        // A replica that has recovered from a lost quorum may be further back than this batch.
        if (replica.revision < (due[0]?.revision ?? 0) - 1) throw error;
      }
    }
    this.#ended.abort();
  }
}

type Problem = { readonly problem: string; readonly problemReason: string };

/** The operator chooses by `problemReason` what to advise the user. */
function problemOf(job: string, error: unknown): Problem {
  if (error instanceof Refusal) return { problem: error.message, problemReason: error.reason };
  const isLogin = job === jobs.source && mentions(error, 'AuthFailed', 'PermissionDenied');
  const problem = `cannot ${job}: ${messageOf(error)}`;
  return { problem, problemReason: isLogin ? 'LoginRefused' : '' };
}

/** Returns why the replica must stop for good. Rethrows the error if a retry may help. */
function stopFor(error: unknown, revision: number): StopInit {
  if (error instanceof TooLarge) return { reason: 'TooLarge', message: error.message };
  if (!(error instanceof SeriesEnded)) throw error;
  if (error.hasDiverged)
    return { reason: 'OtherHistory', message: `the source has another history: ${error.message}` };
  if (error.compactRevision === 0) throw error;
  const message = `the source compacted revision ${error.compactRevision} while the replica was at ${revision}`;
  return { reason: 'Gap', message, revision: error.compactRevision };
}

function bytesOf(news: FeedNews): number {
  return news.kind === 'complete' ? 0 : Math.max(stepBytes, wholeBytes(news));
}
