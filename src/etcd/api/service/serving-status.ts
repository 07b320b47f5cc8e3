/** The status that gRPC's health service reports for this member. */
export class ServingStatus {
  readonly #listeners = new Set<(isServing: boolean) => void>();
  /** The number of active suspensions. */
  #reasons = 0;

  get isServing(): boolean {
    return this.#reasons === 0;
  }

  /** Reports NOT_SERVING until the returned function is called, which must happen exactly once. */
  suspend(): () => void {
    this.#reasons += 1;
    if (this.#reasons === 1) this.#tell();
    return () => {
      this.#reasons -= 1;
      if (this.#reasons === 0) this.#tell();
    };
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: (isServing: boolean) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(): void {
    for (const listener of Array.from(this.#listeners)) listener(this.isServing);
  }
}
