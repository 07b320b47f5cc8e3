import { type Action, type ActionOf, event } from '../../../core/action.ts';
import { reconcileLimits } from '../../../core/limits.ts';
import type { Observed } from '../../../core/observed.ts';
import type { ReconcileResult } from '../../../core/pass.ts';
import { haltReasonOf } from '../../../core/state.ts';
import type { StepInput } from '../../../core/step.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { inPass } from '../../../pass-log.ts';
import { planFailover } from '../forget-dead-leader.ts';
import { failoverBounds } from '../rate-limit.ts';
import { planUnready, type UnreadyAction } from '../unready.ts';
import { Failovers } from './failovers.ts';

/**
 * The pause before a silent member's pod is marked as not ready again. That is needed if its
 * kubelet has undone the mark, or if the write has failed.
 */
const MARK_PAUSE_MS = { done: 10_000, failed: 1_000 };

/**
 * The most pods that are being marked at once. A lost zone silences a member of every cluster, and
 * the further pods wait for a later check.
 */
const MARKS_MAX = 32;

class FleetMarks {
  underWay = 0;
}

/**
 * Replaces a dead leader without waiting for a reconcile pass. When a member's Failover.Observe
 * stream breaks, this decides from what is already known, because asking the members or the API
 * server first would prolong the outage.
 */
export class FailoverIo implements FeatureIo {
  readonly #context: Context;
  readonly #failovers: Failovers;
  /** When each marked pod may be marked again. */
  readonly #marked = new Map<string, number>();
  #isCheckDue = false;
  #isClosed = false;

  constructor(context: Context) {
    this.#context = context;
    this.#failovers = new Failovers(context.clock, () => context.members.streams());
  }

  recall(): Partial<Observed> {
    return { failovers: this.#failovers.records };
  }

  /** A failover does not wait for the API server. */
  planned({ batches }: ReconcileResult): Promise<number | undefined> | undefined {
    const batch = batches.find((one) => this.claim(one));
    if (batch === undefined) return undefined;
    if (this.#failovers.isUnderWay) return Promise.resolve(failoverBounds.afterwardsMs);
    const { notYetMs } = reconcileLimits;
    return this.#context.executeAll(batch).then((isDone) => (isDone ? undefined : notYetMs));
  }

  claim(batch: readonly Action[]): boolean {
    return batch.some(({ kind }) => kind === 'forget-leader');
  }

  readonly execute = {
    'forget-leader': async (action: ActionOf<'forget-leader'>) => {
      const { members, log, metrics } = this.#context;
      const { namespace, name } = this.#context.cluster().metadata;
      const isDone = await this.#failovers.run(action, members.clientOf, log);
      if (isDone) metrics?.failover(namespace, name, action.evidence);
      return isDone;
    },
  };

  /**
   * The check waits until all received reports are read, because a report that proves the leader
   * alive may be queued behind the event that caused the check.
   */
  changed(): void {
    const seconds = this.#failovers.takeElectionSeconds();
    if (seconds !== undefined) this.#context.metrics?.failoverEnded(seconds);
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    this.#context.members.whenCaughtUp(() => {
      this.#isCheckDue = false;
      this.#check();
    });
  }

  tick(): void {
    if (this.#failovers.isSuspicious) this.#check();
  }

  close(): void {
    this.#isClosed = true;
  }

  #check(): void {
    const context = this.#context;
    const { platform, settings, clock, log, named, isPassive } = context;
    const cluster = context.cluster();
    if (this.#isClosed || this.#failovers.isUnderWay) return;
    if (!isPassive && !platform.mayAct(cluster)) return;
    context.guarded(() => {
      const observed = { ...context.known(), ...this.recall() };
      const input = { cluster, observed, nowMs: clock.wallMs(), settings };
      const outcome = isPassive ? undefined : planFailover(input);
      const failed = (error: unknown): void => log.warn('failover failed', { ...named, error });
      if (outcome?.then === 'act')
        return void inPass(() => context.executeAll(outcome.actions).catch(failed));
      const marks = context.fleet.the(FleetMarks);
      if (haltReasonOf(cluster) || marks.underWay >= MARKS_MAX) return;
      for (const mark of this.#unready(input)) {
        marks.underWay += 1;
        void inPass(() => this.#mark(mark).catch(failed)).finally(() => (marks.underWay -= 1));
      }
    });
  }

  /**
   * A kubelet that still reaches the member undoes a mark, so a pod is not marked again at once.
   */
  #unready(input: StepInput): readonly UnreadyAction[] {
    for (const [uid, untilMs] of this.#marked) if (untilMs <= input.nowMs) this.#marked.delete(uid);
    return planUnready(input).filter(({ podUid }) => !this.#marked.has(podUid));
  }

  /**
   * This is the only write that needs no lease. It is safe because it names the pod's UID, and a
   * living kubelet undoes it.
   */
  async #mark(mark: UnreadyAction): Promise<void> {
    const { platform, clock } = this.#context;
    const pause = (ms: number) => this.#marked.set(mark.podUid, clock.wallMs() + ms);
    pause(MARK_PAUSE_MS.done);
    await this.#context.execute(mark).catch((error: unknown) => {
      pause(MARK_PAUSE_MS.failed);
      throw error;
    });
    const message = `${mark.memberName} is unresponsive, and gets no new connections`;
    await platform.record(this.#context.cluster(), event('Warning', 'MemberSilent', message));
  }
}
