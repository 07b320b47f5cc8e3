import { atEndOfTurn } from '../../base/end-of-turn.ts';
import { Endings } from '../telemetry/calls/endings.ts';
import type { AccountParts } from './memory-account.ts';
import { MemoryAccount } from './memory-account.ts';
import type { Metered } from './meter.ts';
import { unmetered } from './meter.ts';
import { Scheduler } from './scheduler.ts';
import { Threads, type ThreadsParts } from './threads.ts';

/**
 * The scheduler and the memory budget, which divide a member's time and memory among its clients
 * (docs/adr/0022-sharing.md).
 */
export type Sharing = Metered & {
  readonly scheduler: Scheduler;
  readonly memory: MemoryAccount;
  readonly endings: Endings;
};

type SharingParts = AccountParts & {
  readonly threads?: Pick<ThreadsParts, 'source' | 'log'> | undefined;
};

export function createSharing(parts: SharingParts): Sharing {
  const { clock, meter, endings } = parts;
  const memory = new MemoryAccount(parts);
  const threads = parts.threads && new Threads({ ...parts.threads, clock, memory });
  return { clock, meter, scheduler: new Scheduler(parts, threads), memory, endings };
}

/**
 * A `Sharing` for code that runs outside a member, as in offline tools. It times and limits
 * nothing.
 */
export function unshared(parts: Partial<SharingParts> = {}): Sharing {
  return createSharing({
    atEndOfTurn,
    clock: { monotonicMs: () => 0, every: () => () => {} },
    meter: unmetered,
    endings: new Endings(),
    capacityBytes: Number.POSITIVE_INFINITY,
    ...parts,
  });
}
