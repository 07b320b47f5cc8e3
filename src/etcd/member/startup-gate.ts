import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Message } from '../../proto/generated/raftpb.ts';
import type { ClaimedIdentity } from '../bootstrap/first-start-check.ts';
import { type PeerReport, PeerVerdicts } from '../bootstrap/peer-verdicts.ts';
import { fetchDowngradeEnabled, fetchMembers } from '../consensus/peer/peer-client.ts';
import type { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import type { Member } from '../state/membership/member.ts';

/**
 * Keeps a member out of raft until `awaitPeerApproval` admits it. While the gate is closed, peer
 * messages are only inspected for their senders' log terms and then dropped.
 */
export class StartupGate {
  #isClosed: boolean;
  #listener: (message: Message) => void = () => {};

  constructor(isClosed: boolean) {
    this.#isClosed = isClosed;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  open(): void {
    this.#isClosed = false;
    this.#listener = () => {};
  }

  listen(listener: (message: Message) => void): void {
    this.#listener = listener;
  }

  overhear(message: Message): void {
    this.#listener(message);
  }
}

type FirstContactOptions = {
  readonly claimed: ClaimedIdentity;
  /**
   * Closed for a log that has seen no leader (first-start-check.ts): the peers must then confirm
   * that the member is new.
   */
  readonly gate: StartupGate;
  readonly dialer: PeerDialer;
  /** True when the answer no longer matters: the member is stopping or follows a leader. */
  readonly isOver: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
};

/** Timeouts for one request. A live peer answers at once unless it needs a quorum first. */
const ASK_TIMEOUT_MS = { plain: 1_000, current: 5_000 } as const;
/** Backoff between requests to one peer. It starts short, since members often start together. */
const ASK_AGAIN_MS = { first: 25, longest: 1_000 } as const;
/** Interval between log lines about what this member is waiting for. */
const REMINDER_MS = 30_000;

/**
 * Resolves when enough peers have answered without objecting to this member (peer-verdicts.ts), or
 * rejects with the objection. There is no timeout: an initial member can do nothing without its
 * peers anyway.
 */
export async function awaitPeerApproval(options: FirstContactOptions): Promise<void> {
  const { gate, clock } = options;
  const { memberId } = options.claimed;
  // Learners do not count towards a quorum.
  const members = options.claimed.members.filter((one) => !one.isLearner || one.id === memberId);
  const verdicts = new PeerVerdicts({ ...options.claimed, members }, gate.isClosed);
  const others = members.filter(({ id }) => id !== memberId);
  const done = new AbortController();
  const reminder = clock.every(REMINDER_MS, () => remind(options, others, verdicts));
  try {
    await new Promise<void>((resolve, reject) => {
      const weigh = (): void => {
        if (verdicts.isEnough || options.isOver()) resolve();
      };
      gate.listen((message) => {
        verdicts.overheard(message);
        weigh();
      });
      weigh();
      for (const other of others) {
        void askUntilDone(options, other, verdicts, done.signal, (problem) => {
          if (problem !== undefined) reject(problem);
          else weigh();
        });
      }
    });
  } finally {
    reminder();
    done.abort();
  }
}

function remind(
  { gate, log, claimed }: FirstContactOptions,
  others: readonly Member[],
  verdicts: PeerVerdicts,
): void {
  if (!gate.isClosed) return;
  const silent = others.filter(({ id }) => !verdicts.hasAgreed(id));
  const awaited = verdicts.needsCurrent ? 'a member with a leader' : 'other members';
  log.warn(`waiting for ${awaited} to confirm that this member may take part`, {
    'data-dir': claimed.dataDir,
    'not-heard': silent.flatMap(({ peerUrls }) => peerUrls),
  });
}

/** Polls one peer until `done`. A peer that agreed is asked again if stronger proof is needed. */
async function askUntilDone(
  options: FirstContactOptions,
  other: Member,
  verdicts: PeerVerdicts,
  done: AbortSignal,
  onAnswer: (problem: Error | undefined) => void,
): Promise<void> {
  let waitMs: number = ASK_AGAIN_MS.first;
  while (!done.aborted) {
    const said = verdicts.hasAgreed(other.id)
      ? undefined
      : await askMember(options, other, verdicts.needsCurrent, done);
    if (done.aborted) return;
    onAnswer(said === undefined ? undefined : verdicts.heard(other.id, said));
    await options.clock.after(waitMs, done).catch(() => undefined);
    waitMs = Math.min(waitMs * 1.5, ASK_AGAIN_MS.longest);
  }
}

async function askMember(
  { dialer, clock }: FirstContactOptions,
  { peerUrls }: Member,
  isCurrent: boolean,
  done: AbortSignal,
): Promise<PeerReport | undefined> {
  for (const url of peerUrls) {
    try {
      const timeoutMs = isCurrent ? ASK_TIMEOUT_MS.current : ASK_TIMEOUT_MS.plain;
      const signal = AbortSignal.any([done, clock.timeout(timeoutMs)]);
      // This forces a linearizable read, in Go etcd too, so the member list below is current.
      if (isCurrent) await fetchDowngradeEnabled(url, signal, dialer);
      const said = await fetchMembers(url, signal, dialer);
      if (said.members.length > 0) return { ...said, isCurrent };
    } catch {
      // The peer is not up yet or is busy, and will be asked again.
    }
  }
  return undefined;
}
