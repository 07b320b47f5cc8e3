import type { Clock } from '../../base/clock.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { ObserveResponse } from '../../proto/generated/etcdtspb.ts';
import type { MemberClient } from './member-client.ts';

/** A member whose Failover.Observe stream is open, with its last report. */
type Reporting = { readonly member: Pick<MemberClient, 'read'>; readonly last: ObserveResponse };

/**
 * The pause between two calls to a member that is cut off. The member needs several such calls
 * within its election timeout, which is five heartbeats or more.
 */
const PAUSE = { heartbeats: 3, msMin: 100, msMax: 10_000 };

/**
 * Tells a member that is cut off from the others that one of them still serves, so that the member
 * sends its clients to the others. By itself, the member cannot tell being cut off from a lost
 * quorum. A member whose disk hangs needs no help, because it can ask the others.
 */
export class ServingReports {
  readonly #clock: Clock;
  readonly #reporting: () => readonly Reporting[];
  #isRunning = false;

  constructor(clock: Clock, reporting: () => readonly Reporting[]) {
    this.#clock = clock;
    this.#reporting = reporting;
  }

  /**
   * Starts the calls when a member reports an outage. They end once no member with an open stream
   * reports that it is cut off.
   */
  wake(): void {
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (;;) {
      const all = this.#reporting();
      const cutOff = all.filter(({ last }) => isCutOff(last));
      if (cutOff[0] === undefined) break;
      // A failed call is ignored. What the member was told earlier expires by itself.
      await report(all, cutOff).catch(() => {});
      const pauseMs = PAUSE.heartbeats * cutOff[0].last.heartbeatMillis;
      await this.#clock.after(Math.min(Math.max(pauseMs, PAUSE.msMin), PAUSE.msMax));
    }
    this.#isRunning = false;
  }
}

function isCutOff({ outage, isLearner }: ObserveResponse): boolean {
  if (outage === undefined || outage.token === '' || isLearner) return false;
  return outage.cause === 'NoLeader' || outage.cause === 'Unheard';
}

/**
 * A member's last report stays valid until its next, even if the member was a leader and has died.
 * So the leader must prove its quorum with a linearizable read.
 */
async function report(all: readonly Reporting[], cutOff: readonly Reporting[]): Promise<void> {
  const [leader] = all
    .filter(({ last }) => last.role === 'leader' && last.outage === undefined)
    .sort((a, b) => b.last.term - a.last.term);
  if (leader === undefined) return;
  await leader.member.read(methods.Cluster.MemberList, { linearizable: true });
  const memberId = leader.last.leaderId;
  await Promise.all(
    cutOff.map(({ member, last }) =>
      member.read(methods.Failover.ReportServing, { token: last.outage?.token ?? '', memberId }),
    ),
  );
}
