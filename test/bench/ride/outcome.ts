/** What one application saw of a trial. */
import type { Harm } from '../../clients/application/journal.ts';
import { type Application, type Kind, keys } from './applications.ts';
import type { Role } from './cluster.ts';

/** Wall-clock times, and what the witness saw. */
export type Observations = {
  readonly calmFromMs: number;
  readonly faultMs: number;
  /** The fault's start or, if it takes the quorum away, the quorum's return. */
  readonly waitsFromMs: number;
  readonly endMs: number;
  /** The keys of locks and leases that existed before the fault, and not at the end. */
  readonly goneKeys: readonly string[];
  /** How long the dead client's lease lasted once the cluster could end it. */
  readonly deadLeaseMs: number;
};

export type Outcome = Harm & {
  readonly kind: Kind;
  readonly name: string;
  readonly home: Role | undefined;
  /** The longest time without a write or an event; Infinity if the trial's end cut it short. */
  readonly waitMs: number;
  /** Its rate of writes after `reactionMs`, as a share of that before the fault. */
  readonly rateKept: number;
  readonly events: number;
  readonly hasLocked: boolean;
  readonly logins: number;
  /** When it opened new watch streams. */
  readonly watchStreamsMs: readonly number[];
  readonly deadLeaseMs: number;
};

/** The time in which applications are to be served again. */
export const reactionMs = 5_000;

export function outcomeOf({ kind, home, journal }: Application, seen: Observations): Outcome {
  const { calmFromMs, faultMs, waitsFromMs, endMs, goneKeys, deadLeaseMs } = seen;
  const { name } = journal;
  const harm = journal.harm(faultMs);
  const gone = goneKeys.filter((key) => key.startsWith(`${keys.locks}${name}/`));
  const waitMsSince = (fromMs: number): number =>
    Math.max(journal.longestStallMs(fromMs, endMs), journal.longestSilenceMs(fromMs, endMs));
  const isStuck = waitMsSince(endMs - reactionMs) === reactionMs;
  return {
    kind,
    name,
    home,
    ...harm,
    // The application may not have noticed yet.
    locksLost: Math.max(harm.locksLost, gone.length),
    waitMs: isStuck ? Infinity : waitMsSince(waitsFromMs),
    rateKept:
      journal.writesPerSecond(waitsFromMs + reactionMs, endMs) /
      journal.writesPerSecond(calmFromMs, faultMs),
    events: journal.timesOf('event', faultMs).length,
    hasLocked: journal.timesOf('locked', faultMs).length > 0,
    logins: journal.timesOf('login', faultMs).length,
    watchStreamsMs: journal.timesOf('watch-stream', faultMs),
    deadLeaseMs,
  };
}
