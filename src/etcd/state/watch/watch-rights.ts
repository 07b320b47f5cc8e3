import { everyKey, type KeyRanges, noKeys } from '../auth/key-ranges.ts';
import type { Watcher } from './watcher.ts';

/**
 * When a permission moves to another role, it is missing between two requests. So a watcher waits
 * this long for its permission before it is canceled. It gets no events meanwhile. Sending them
 * afterwards is safe, because a user who has the permission may read old revisions anyway.
 */
const WITHHELD_MS = 3_000;
const CHECK_MS = 500;

/** What `WatchRights` needs of `WatchHub`. */
interface RightsHub {
  readonly nowMs: number;
  every(ms: number, run: () => void): () => void;
  /** Stops the watcher's events and keeps its place. */
  withhold(watcher: Watcher): void;
  admit(watcher: Watcher): void;
}

/** Keeps the watchers of one stream within the keys that its user may read. */
export class WatchRights {
  readonly #hub: RightsHub;
  readonly #cancel: (watcher: Watcher) => void;
  /**
   * Covers the keys of every watcher that gets events, so that most changes of permissions need not
   * visit any watcher.
   */
  #checked = noKeys;
  /** The watchers whose events are withheld, each with the time at which it will be canceled. */
  readonly #withheld = new Map<Watcher, number>();
  #stop: (() => void) | undefined;

  constructor(hub: RightsHub, cancel: (watcher: Watcher) => void) {
    this.#hub = hub;
    this.#cancel = cancel;
  }

  /** Returns true if `follow` must run, because the new watcher is beyond the checked keys. */
  add(watcher: Watcher): boolean {
    if (hasKeysOf(this.#checked, watcher)) return false;
    this.#checked = everyKey;
    return true;
  }

  remove(watcher: Watcher): void {
    if (!this.#withheld.delete(watcher) || this.#withheld.size > 0) return;
    this.#stop?.();
    this.#stop = undefined;
  }

  follow(readable: KeyRanges, watchers: Iterable<Watcher>): void {
    for (const watcher of this.#withheld.keys()) {
      if (!hasKeysOf(readable, watcher)) continue;
      this.remove(watcher);
      this.#hub.admit(watcher);
    }
    if (!readable.covers(this.#checked)) {
      for (const watcher of watchers) if (!hasKeysOf(readable, watcher)) this.#withhold(watcher);
    }
    this.#checked = readable;
  }

  #withhold(watcher: Watcher): void {
    if (this.#withheld.has(watcher)) return;
    const hub = this.#hub;
    hub.withhold(watcher);
    this.#withheld.set(watcher, hub.nowMs + WITHHELD_MS);
    this.#stop ??= hub.every(CHECK_MS, () => {
      for (const [one, endMs] of this.#withheld) if (endMs <= hub.nowMs) this.#cancel(one);
    });
  }
}

const openEnd = Uint8Array.of(0);

export function hasKeysOf(ranges: KeyRanges, { target }: Watcher): boolean {
  if (ranges === everyKey) return true;
  return typeof target === 'string'
    ? ranges.hasKey(Buffer.from(target, 'latin1'))
    : ranges.hasRange(target.from, target.to ?? openEnd);
}
