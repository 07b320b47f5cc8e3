import { latin1Text } from '../../../base/bytes.ts';
import { type KeyRange, RangeTree } from './range-tree.ts';
import type { Watcher } from './watcher.ts';

type Claim = (watchers: Set<Watcher>) => boolean;

/** The synced watchers, found by the key of a change: a map for single keys, a tree for ranges. */
export class WatcherGroup {
  /** Most keys have one watcher, and a set would be larger than that. */
  readonly #byKey = new Map<string, Watcher | Set<Watcher>>();
  readonly #byRange = new RangeTree<Watcher>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(watcher: Watcher): void {
    this.#size += 1;
    const { target } = watcher;
    if (typeof target !== 'string') return this.#byRange.add(target, watcher);
    const found = this.#byKey.get(target);
    if (found instanceof Set) found.add(watcher);
    else this.#byKey.set(target, found === undefined ? watcher : new Set([found, watcher]));
  }

  remove(watcher: Watcher): void {
    this.#size -= 1;
    const { target } = watcher;
    if (typeof target !== 'string') return this.#byRange.remove(target, watcher);
    const found = this.#byKey.get(target);
    if (found instanceof Set) found.delete(watcher);
    if (found instanceof Set ? found.size === 0 : found === watcher) this.#byKey.delete(target);
  }

  /**
   * Visits every watcher that covers the key. The group must not change meanwhile. Each set of
   * watchers with the same target is first offered to `claim`. If `claim` returns true, those
   * watchers are removed from the group and not visited.
   */
  visitCovering(key: Uint8Array, visit: (watcher: Watcher) => void, claim?: Claim): void {
    if (this.#byKey.size > 0) {
      const target = latin1Text(key);
      const found = this.#byKey.get(target);
      if (found instanceof Set) {
        if (this.#offer(found, visit, claim)) this.#byKey.delete(target);
      } else if (found !== undefined) visit(found);
    }
    if (this.#byRange.isEmpty) return;
    const claimed: KeyRange[] = [];
    this.#byRange.visitContaining(key, (watchers, range) => {
      if (this.#offer(watchers, visit, claim)) claimed.push(range);
    });
    for (const range of claimed) this.#byRange.removeAll(range);
  }

  /** Returns true if the set was claimed. */
  #offer(watchers: Set<Watcher>, visit: (watcher: Watcher) => void, claim?: Claim): boolean {
    const isClaimed = claim?.(watchers) === true;
    if (isClaimed) this.#size -= watchers.size;
    else for (const watcher of watchers) visit(watcher);
    return isClaimed;
  }
}
