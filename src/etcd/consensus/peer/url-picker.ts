import { assert } from '../../../base/assert.ts';

/** Picks a peer's URL: the same one until it fails, then the next. */
export class UrlPicker {
  #urls: readonly string[];
  #picked = 0;

  constructor(urls: readonly string[]) {
    assert(urls.length > 0, 'a peer without URLs');
    this.#urls = urls;
  }

  update(urls: readonly string[]): void {
    assert(urls.length > 0, 'a peer without URLs');
    this.#urls = urls;
    this.#picked = 0;
  }

  pick(): string {
    return this.#urls[this.#picked] as string;
  }

  /**
   * Advances only if `url` is the current one, since two connections may report the same failure.
   */
  failed(url: string): void {
    if (this.pick() === url) this.#picked = (this.#picked + 1) % this.#urls.length;
  }
}
