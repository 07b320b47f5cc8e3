import { isDeepStrictEqual } from 'node:util';

/**
 * A single foreign change may come from a person, a backup tool, or a late write of the previous
 * lease holder. This many changes within the window come from another operator.
 */
const CHANGES_MIN = 3;
const WINDOW_MS = 600_000;

/**
 * Detects a second operator installation by changes of a cluster's status that this operator has
 * not made. That works whatever the release of the other operator is. An idle cluster gets no
 * writes, and so reveals nothing.
 */
export class OtherWriters {
  /** The status as it was last seen or written; absent while a write's result is unknown. */
  #last: { readonly status: unknown } | undefined;
  #changesMs: readonly number[] = [];
  #toldMs = -Infinity;

  /**
   * Takes the stored status. Returns true, at most once per window, if another operator keeps
   * changing it.
   */
  isFoundIn(status: unknown, nowMs: number): boolean {
    const isChanged = this.#last !== undefined && !isDeepStrictEqual(this.#last.status, status);
    this.#last = { status };
    if (!isChanged) return false;
    this.#changesMs = [...this.#changesMs, nowMs].slice(-CHANGES_MIN);
    const { length } = this.#changesMs.filter((ms) => nowMs - ms < WINDOW_MS);
    if (length < CHANGES_MIN || nowMs - this.#toldMs < WINDOW_MS) return false;
    this.#toldMs = nowMs;
    return true;
  }

  /**
   * Awaits our own write and remembers its result. A write that fails may still have been stored.
   */
  async watch<T extends { readonly status?: unknown }>(
    write: Promise<T | undefined>,
  ): Promise<T | undefined> {
    const before = this.#last;
    this.#last = undefined;
    const stored = await write;
    this.#last = stored === undefined ? before : { status: stored.status };
    return stored;
  }
}

export const secondOperator =
  "another operator changes this cluster's status too. Two can stop two members at once: uninstall one, or " +
  'give them watchNamespaces that do not overlap. To find them: kubectl get pods -A -l etcd-ts.dev/operator=true';
