import { latin1Text } from '../../base/bytes.ts';
import { RangeTree } from './range-tree.ts';
import type { Watcher } from './watcher.ts';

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

  /** Visits every watcher that covers the key. The group must not change meanwhile. */
  visitCovering(key: Uint8Array, visit: (watcher: Watcher) => void): void {
    if (this.#byKey.size > 0) {
      const found = this.#byKey.get(latin1Text(key));
      if (found instanceof Set) for (const watcher of found) visit(watcher);
      else if (found !== undefined) visit(found);
    }
    if (!this.#byRange.isEmpty) this.#byRange.visitContaining(key, visit);
  }
}
