import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { ClaimedIdentity } from '../bootstrap/first-life.ts';
import { PeerVerdicts, type Statement } from '../bootstrap/peer-verdicts.ts';
import type { Member } from '../membership/member.ts';
import { fetchDowngradeEnabled, fetchMembers } from '../peer/peer-client.ts';
import type { PeerDialer } from '../peer/peer-dialer.ts';
import type { Message } from '../proto/generated/raftpb.ts';

/**
 * Closed while a member may not take part in raft: see first-contact.ts. Its peers' messages are
 * lost on it then, like on a network, but for what they tell about their senders.
 */
export class EntryGate {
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
  /** Closed for an untried log (first-life.ts): the others must also know of no earlier life then. */
  readonly gate: EntryGate;
  readonly dialer: PeerDialer;
  /** Nothing depends on the answer any more: the member stops, or follows a leader. */
  readonly isOver: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
};

/** For one question; who is there answers at once, unless it has to hear a quorum first. */
const ASK_TIMEOUT_MS = { plain: 1_000, current: 5_000 } as const;
/** Between two questions to the same member: short while all of them start, then seldom. */
const ASK_AGAIN_MS = { first: 25, longest: 1_000 } as const;
/** How often a log says what this member waits for. */
const REMINDER_MS = 30_000;

/**
 * Resolves when enough members have answered, by peer-verdicts.ts, and none has anything against
 * this one. Rejects with what speaks against it. It asks for as long as that takes: a founder could
 * not do anything alone either.
 */
export async function hearPeers(options: FirstContactOptions): Promise<void> {
  const { gate, clock } = options;
  const { memberId } = options.claimed;
  // Learners have no say in a quorum.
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
          if (problem !== undefined) reject(new Error(problem));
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
  const who = verdicts.needsCurrent ? 'a leader of the others' : 'other members';
  log.warn(`waiting for ${who} to say that this one may take part`, {
    'data-dir': claimed.dataDir,
    'not-heard': silent.flatMap(({ peerUrls }) => peerUrls),
  });
}

/** Until nobody waits any more. One that has agreed is asked again when that is not enough. */
async function askUntilDone(
  options: FirstContactOptions,
  other: Member,
  verdicts: PeerVerdicts,
  done: AbortSignal,
  onAnswer: (problem: string | undefined) => void,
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
  { dialer }: FirstContactOptions,
  { peerUrls }: Member,
  isCurrent: boolean,
  done: AbortSignal,
): Promise<Statement | undefined> {
  for (const url of peerUrls) {
    try {
      const timeoutMs = isCurrent ? ASK_TIMEOUT_MS.current : ASK_TIMEOUT_MS.plain;
      const signal = AbortSignal.any([done, AbortSignal.timeout(timeoutMs)]);
      // Answered by a linearizable read, also in Go etcd: what is committed is applied there then.
      if (isCurrent) await fetchDowngradeEnabled(url, signal, dialer);
      const said = await fetchMembers(url, signal, dialer);
      if (said.members.length > 0) return { ...said, isCurrent };
    } catch {
      // Not there yet, or busy: asked again.
    }
  }
  return undefined;
}
