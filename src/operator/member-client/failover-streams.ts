import type { Clock } from '../../base/clock.ts';
import { whenAllIsRead } from '../../base/end-of-turn.ts';
import { plainRandom } from '../../base/random.ts';
import { isOutageCause } from '../../base/reports/outage.ts';
import type { ObserveResponse } from '../../proto/generated/etcdtspb.ts';
import {
  type FailoverReport,
  findingText,
  type ObservedStream,
} from '../core/observed/failover.ts';
import type { MemberClient } from './member-client.ts';
import { RunningTime, TICK_MS } from './running-time.ts';
import { ServingReports } from './serving-reports.ts';
import { isAccessDenied, isAuthRefusal } from './user-tokens.ts';

/** A member's pod, and its address. */
export type StreamTarget = {
  readonly memberName: string;
  readonly podUid: string;
  readonly endpoint: string;
};

export type ObservableMember = Pick<MemberClient, 'observe' | 'ping' | 'read'>;

export type StreamListeners = {
  /** Something that a reconcile pass or a failover could depend on has changed. */
  readonly onChange: () => void;
  /** Called after each tick, because a member's silence causes no event by itself. */
  readonly onTick: () => void;
};

type Stream = {
  readonly target: StreamTarget;
  readonly member: ObservableMember;
  state: ObservedStream['state'];
  last?: ObserveResponse;
  receivedMs: number;
  /**
   * Since when an answer to a ping has been due. Like the other times called "running time" here,
   * it does not advance while the operator's process is stalled (running-time.ts).
   */
  dueSinceMs?: number | undefined;
  isPinged: boolean;
  isSilent: boolean;
  failures: number;
  /** Ends the call, or the wait for the next one. */
  cancel: () => void;
  isWaiting: boolean;
};

/** The pause before a redial doubles with each failure. Jitter shortens it by up to half. */
const REDIAL_MS = { first: 50, longest: 10_000 };
/** The minimum pause after a refused or unanswered login, because each login costs a slow hash. */
const LOGIN_MS = { refused: 5_000, unanswered: 500 };
/**
 * A member counts as silent if it has not answered a ping for this long, which is also how long a
 * call would wait.
 */
const SILENT = { msMin: 2_000, heartbeats: 10, msMax: 60_000 };
/**
 * A member reports that it misses a peer after about this many heartbeats without a message from
 * that peer.
 */
const MISSED_HEARTBEATS = 3;
/** Bounds the warnings copied into the status; a member has one per kind. */
const STORAGE_WARNINGS_MAX = 8;

/**
 * Keeps one Failover.Observe stream to every member. The kernel closes a dead process's stream
 * within a millisecond, long before the pod status changes, and a refused reconnect confirms it.
 *
 * A member's report stays valid until its next report, so a healthy cluster causes no work and has
 * no timer. When a member misses a peer, the others are pinged, and their reports age until they
 * answer.
 */
export class FailoverStreams {
  readonly #clock: Clock;
  readonly #connect: (target: StreamTarget) => ObservableMember;
  readonly #listeners: StreamListeners;
  readonly #streams = new Map<string, Stream>();
  readonly #running: RunningTime;
  readonly #servingReports: ServingReports;
  /** The running time up to which everything that has arrived has also been read. */
  #caughtUpMs = 0;
  /** The running time until which `onTick` is called at every tick. */
  #alertUntilMs = 0;
  #ticks = 0;
  #stopTicking: (() => void) | undefined;

  constructor(
    clock: Clock,
    connect: (target: StreamTarget) => ObservableMember,
    listeners: StreamListeners,
  ) {
    this.#clock = clock;
    this.#running = new RunningTime(clock);
    this.#servingReports = new ServingReports(clock, () =>
      [...this.#streams.values()].flatMap(({ member, state, last }) =>
        state.kind === 'connected' && last !== undefined ? { member, last } : [],
      ),
    );
    this.#connect = connect;
    this.#listeners = listeners;
  }

  /** Opens streams to new pods, and closes the streams to pods that are no longer targets. */
  setTargets(targets: readonly StreamTarget[]): void {
    for (const [name, { target, cancel }] of this.#streams) {
      if (targets.some((one) => isSameTarget(one, target))) continue;
      this.#streams.delete(name);
      cancel();
    }
    for (const target of targets) if (!this.#streams.has(target.memberName)) this.#open(target);
    if (targets.length === 0) this.#endTicks();
  }

  /**
   * Runs `work` once everything that has arrived has been read. Only then do reports count as
   * older. After a stall of the operator, timers and passes run before the pending reports are
   * read, and a healthy leader would otherwise look silent.
   */
  whenCaughtUp(work: () => void): void {
    const runningMs = this.#running.read();
    whenAllIsRead(() => {
      this.#caughtUpMs = runningMs;
      work();
    });
  }

  observed(): readonly ObservedStream[] {
    return [...this.#streams.values()].map((stream) => {
      const { target, state, last } = stream;
      const { memberName, podUid } = target;
      return { memberName, podUid, state, last: last && this.#reportOf(stream, last) };
    });
  }

  /** Whether every member has a leader, misses no peer, and will report when that changes. */
  get isStable(): boolean {
    return [...this.#streams.values()].every(
      (one) =>
        one.state.kind === 'connected' &&
        !one.isPinged &&
        !missesLeaderOrPeer(one.last) &&
        !one.last?.outage,
    );
  }

  /** Whether a member's first report is still expected. */
  get isConnecting(): boolean {
    return [...this.#streams.values()].some(
      (one) => one.state.kind === 'connecting' && !one.isSilent,
    );
  }

  /** Whether a call to this member would only wait for its timeout. */
  isSilent(memberName: string): boolean {
    return this.#streams.get(memberName)?.isSilent === true;
  }

  /**
   * Reopens the stream of a member that answers calls, without waiting for the end of the back-off.
   */
  redial(memberName: string): void {
    const stream = this.#streams.get(memberName);
    if (stream?.isWaiting === true) this.#listen(stream);
  }

  /**
   * Pings the connected members. The leader's answer counts as overdue by `overdueMs` from the
   * start.
   */
  pingAll(except?: string, overdueMs = 0): void {
    for (const [name, stream] of this.#streams) {
      if (name === except || stream.state.kind !== 'connected') continue;
      this.#ping(stream, stream.last && leads(stream.last) ? overdueMs : 0);
    }
  }

  #reportOf(stream: Stream, last: ObserveResponse): FailoverReport {
    const nowMs = this.#clock.wallMs();
    const isResponsive = stream.state.kind === 'connected' && !stream.isSilent;
    const receivedMs = isResponsive ? nowMs - this.#overdueMs(stream) : stream.receivedMs;
    const hasLeaderContact = leads(last) || !missesLeaderOrPeer(last);
    const leaderSilenceMs = hasLeaderContact
      ? 0
      : last.millisSinceLeader + receivedMs - stream.receivedMs;
    const outage = last.outage?.cause ?? '';
    return {
      memberId: last.header?.memberId ?? 0n,
      leader: last.leaderId,
      term: last.term,
      lastTerm: last.lastTerm,
      lastIndex: last.lastIndex,
      millisSinceLeaderHeard: leaderSilenceMs,
      storageWarnings: last.storageWarnings.slice(0, STORAGE_WARNINGS_MAX),
      dataFormat: last.dataFormat,
      release: releaseOf(last),
      ...(last.fullVolumeBytes > 0 && { fullVolumeBytes: last.fullVolumeBytes }),
      ...(last.isReplica && { isReplica: true }),
      ...(last.clients && { clients: last.clients }),
      ...(isOutageCause(outage) && { outage }),
      ...(last.damage && { damage: findingText(last.damage) }),
      receivedMs,
    };
  }

  #overdueMs({ dueSinceMs = Infinity }: Stream): number {
    return Math.max(0, this.#caughtUpMs - dueSinceMs);
  }

  #open(target: StreamTarget): void {
    const stream: Stream = {
      target,
      member: this.#connect(target),
      cancel: () => {},
      isWaiting: false,
      failures: 0,
      receivedMs: 0,
      isPinged: false,
      isSilent: false,
      state: { kind: 'connecting', sinceMs: this.#clock.wallMs() },
    };
    this.#streams.set(target.memberName, stream);
    this.#listen(stream);
  }

  #isOpen(stream: Stream): boolean {
    return this.#streams.get(stream.target.memberName) === stream;
  }

  #listen(stream: Stream): void {
    if (stream.isWaiting) stream.cancel();
    stream.isWaiting = false;
    stream.cancel = stream.member.observe(
      (report) => this.#isOpen(stream) && this.#reported(stream, report),
      (error) => this.#isOpen(stream) && this.#ended(stream, error),
    );
    // The first report may wait for a login, so a ping shows whether anything listens at the
    // address.
    this.#ping(stream, 0);
  }

  #ping(stream: Stream, overdueMs: number): void {
    if (stream.isPinged) return;
    stream.isPinged = true;
    const askedMs = this.#clock.monotonicMs();
    stream.dueSinceMs = this.#running.read() - overdueMs;
    this.#startTicks();
    void stream.member.ping().then((isAnswered) => {
      stream.isPinged = false;
      // A quick failure does not count as silence either, because a call would also fail at once.
      const isQuick = this.#clock.monotonicMs() - askedMs < SILENT.msMin;
      if (this.#isOpen(stream) && (isAnswered || isQuick)) this.#heard(stream);
    });
  }

  #heard(stream: Stream): void {
    stream.dueSinceMs = stream.isPinged ? this.#running.read() : undefined;
    if (!stream.isSilent) return;
    stream.isSilent = false;
    this.#listeners.onChange();
  }

  #reported(stream: Stream, report: ObserveResponse): void {
    const before = stream.state.kind === 'connected' ? stream.last : undefined;
    stream.receivedMs = this.#clock.wallMs();
    if (before === undefined) stream.state = { kind: 'connected', sinceMs: stream.receivedMs };
    stream.last = report;
    stream.failures = 0;
    this.#heard(stream);
    if (missesLeaderOrPeer(report)) {
      this.pingAll(stream.target.memberName, MISSED_HEARTBEATS * report.heartbeatMillis);
      this.#alert(stream);
    }
    const facts = ['leaderId', 'term', 'stateHash', 'damage'] as const;
    const isNews = facts.some((fact) => before?.[fact] !== report[fact]);
    if (isNews || before?.outage?.cause !== report.outage?.cause) this.#listeners.onChange();
    if (report.outage !== undefined) this.#servingReports.wake();
  }

  #ended(stream: Stream, error: Error): void {
    const isRefused = error.message.includes('ECONNREFUSED');
    const was = stream.state;
    if (was.kind !== 'broken' || (isRefused && !was.isRefused)) {
      const sinceMs = was.kind === 'broken' ? was.sinceMs : this.#clock.wallMs();
      stream.state = { kind: 'broken', sinceMs, isRefused };
      this.#alert(stream);
      this.#listeners.onChange();
    }
    const waiting = new AbortController();
    stream.isWaiting = true;
    stream.cancel = () => waiting.abort();
    // The first reconnect is immediate, because its refusal confirms that the process is dead.
    const waitMs = was.kind === 'connected' ? 0 : redialMs(error, stream.failures++);
    this.#clock.after(waitMs, waiting.signal).then(
      () => waiting.signal.aborted || this.#listen(stream),
      () => {},
    );
  }

  #alert(stream: Stream): void {
    this.#alertUntilMs = this.#running.read() + silentMsOf(stream);
    this.#startTicks();
  }

  #startTicks(): void {
    this.#stopTicking ??= this.#clock.every(TICK_MS, () => this.whenCaughtUp(() => this.#tick()));
  }

  #endTicks(): void {
    this.#stopTicking?.();
    this.#stopTicking = undefined;
  }

  #tick(): void {
    const streams = [...this.#streams.values()];
    const isDue = (one: Stream) => !one.isSilent && one.isPinged;
    for (const stream of streams.filter(isDue)) {
      stream.isSilent = this.#overdueMs(stream) >= silentMsOf(stream);
      if (stream.isSilent) this.#listeners.onChange();
    }
    this.#ticks += 1;
    if (this.#caughtUpMs < this.#alertUntilMs || streams.some(isDue)) this.#listeners.onTick();
    else if (!streams.some((one) => one.isSilent && one.state.kind === 'connected'))
      this.#endTicks();
    // Keep ticking slowly, because marking a silent member's pod as unready may have failed or been
    // undone.
    else if (this.#ticks % 10 === 0) this.#listeners.onTick();
  }
}

export function isSameTarget(one: StreamTarget, other: StreamTarget): boolean {
  const facts = ['memberName', 'podUid', 'endpoint'] as const;
  return facts.every((fact) => one[fact] === other[fact]);
}

function leads({ leaderId, header }: ObserveResponse): boolean {
  return leaderId === header?.memberId;
}

/**
 * The member's etcd-ts release. The reported text goes into the status, so only a version number is
 * taken from it.
 */
function releaseOf({ release, heartbeatMillis }: ObserveResponse): string {
  const version = /^\d{1,4}\.\d{1,4}\.\d{1,4}/.exec(release)?.[0];
  return version ?? (heartbeatMillis > 0 ? '0.9' : 'earlier');
}

function missesLeaderOrPeer(report: ObserveResponse | undefined): boolean {
  return report === undefined || report.leaderId === 0n || report.missedPeers > 0;
}

function silentMsOf({ last }: Stream): number {
  const ms = SILENT.heartbeats * (last?.heartbeatMillis ?? 0);
  return Math.min(Math.max(SILENT.msMin, ms), SILENT.msMax);
}

function redialMs(error: Error, failures: number): number {
  const ms = Math.min(REDIAL_MS.first * 2 ** failures, REDIAL_MS.longest);
  const loginMs = isAuthRefusal(error) ? LOGIN_MS.refused : LOGIN_MS.unanswered;
  return Math.max(ms - plainRandom.below(ms / 2), isAccessDenied(error) ? loginMs : 0);
}
