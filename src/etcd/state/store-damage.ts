/** Holds what this member has found damaged in its own store, and tells listeners of a change. */
export class StoreDamage {
  readonly #listeners = new Set<() => void>();
  #finding: string | undefined;

  /** One sentence, which never holds a value. Undefined while no damage is known. */
  get finding(): string | undefined {
    return this.#finding;
  }

  /** The first finding stays, so that reads of several damaged records do not change the report. */
  found(finding: string): void {
    if (this.#finding === undefined) this.#change(finding);
  }

  clear(): void {
    if (this.#finding !== undefined) this.#change(undefined);
  }

  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #change(finding: string | undefined): void {
    this.#finding = finding;
    for (const listener of Array.from(this.#listeners)) listener();
  }
}
