import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { type Disk, readWholeFile, replaceFile } from '../file-system/disk.ts';
import { type DataDir, indexOfState } from './data-dir.ts';

const fileName = 'compared-state';

/**
 * Tells whether the store is a copy. It is a copy if it came from a leader's snapshot, a restore or
 * the conversion of Go etcd's data, and no comparison has found all voters equal since then. A copy
 * shares any damage of its source.
 *
 * A state's folder is named after the log index that the state was made from, which is 0 if the
 * member has applied every entry itself. The file `compared-state` holds the index of the state
 * that was found equal. So loading a snapshot need not write a mark that a crash could lose, and a
 * snapshot that an earlier release has loaded counts as a copy too.
 */
export class CopiedStore {
  readonly #folder: string;
  readonly #disk: Disk;
  readonly #statePath: () => string;
  #equalIndex = 0;

  /** A file that is missing or damaged only costs a comparison. */
  static async open(dir: DataDir, disk: Disk, statePath: () => string): Promise<CopiedStore> {
    const opened = new CopiedStore(join(dir.root, 'member'), disk, statePath);
    const bytes = await readWholeFile(disk, join(opened.#folder, fileName)).catch(() => undefined);
    if (bytes !== undefined) opened.#equalIndex = Number(utf8Text(bytes));
    return opened;
  }

  private constructor(folder: string, disk: Disk, statePath: () => string) {
    this.#folder = folder;
    this.#disk = disk;
    this.#statePath = statePath;
  }

  /** The log index at which the store was copied, or undefined if the store is not a copy. */
  get index(): number | undefined {
    const index = indexOfState(this.#statePath());
    return index === 0 || index === this.#equalIndex ? undefined : index;
  }

  get isCopy(): boolean {
    return this.index !== undefined;
  }

  /** Pass the `index` from before the comparison, because a snapshot may have arrived meanwhile. */
  async foundEqual(index: number): Promise<void> {
    this.#equalIndex = index;
    await replaceFile(this.#disk, this.#folder, fileName, utf8Bytes(`${index}\n`));
  }
}
