import type { FileAccess, FileCommit, OpenCursor, PinnedRead } from './backend.ts';
import { countPartially, cursorsOf } from './backend.ts';

/**
 * A handle on a pin, which is a read transaction that stays open. The pin's owner counts the
 * handles, and closes the pin itself.
 */
export class CountedPin implements PinnedRead {
  readonly #pin: PinnedRead;
  readonly #onClose: () => void;

  constructor(pin: PinnedRead, onClose: () => void) {
    this.#pin = pin;
    this.#onClose = onClose;
  }

  get: PinnedRead['get'] = (bucket, key) => this.#pin.get(bucket, key);
  find: PinnedRead['find'] = (bucket, key, place) => this.#pin.find(bucket, key, place);
  range: PinnedRead['range'] = (bucket, from, to, options) =>
    this.#pin.range(bucket, from, to, options);
  count: PinnedRead['count'] = (bucket, from, to) => this.#pin.count(bucket, from, to);
  countSome: NonNullable<PinnedRead['countSome']> = (...range) =>
    countPartially(this.#pin, ...range);
  cursors = (access?: FileAccess): Promise<OpenCursor> => cursorsOf(this.#pin, access);
  laterCommit = async (): Promise<FileCommit | undefined> => await this.#pin.laterCommit?.();

  close(): void {
    this.#onClose();
  }
}
