import { type Entry, EntryType } from '../../../../proto/generated/raftpb.ts';

const packBytes = 64 * 1024;
const packEntries = 512;
/**
 * Only entries up to this size are copied into packs. Larger entries are few, and stay as they are.
 */
const entryBytesMax = 4 * 1024;
const freePacksMax = 16;

/** A pack is one reusable buffer with copies of small entries that have nearby indexes. */
export class EntryPack {
  firstIndex = 0;
  lastIndex = 0;
  #used = 0;
  readonly #bytes = new Uint8Array(packBytes);
  /** Term, start and end of each entry. */
  readonly #fields = new Float64Array(3 * packEntries);

  begin(firstIndex: number): void {
    this.firstIndex = firstIndex;
    this.#used = 0;
  }

  /** Returns false if the entry does not fit. */
  add({ term, index, data }: Entry): boolean {
    const end = this.#used + data.length;
    if (index - this.firstIndex >= packEntries || end > packBytes) return false;
    const at = 3 * (index - this.firstIndex);
    this.#bytes.set(data, this.#used);
    this.#fields[at] = term;
    this.#fields[at + 1] = this.#used;
    this.#fields[at + 2] = end;
    this.#used = end;
    this.lastIndex = index;
    return true;
  }

  termAt(index: number): number {
    return this.#fields[3 * (index - this.firstIndex)] as number;
  }

  /** The data is copied, because a message may still hold it when the pack is reused. */
  entryAt(index: number): Entry {
    const at = 3 * (index - this.firstIndex);
    const data = this.#bytes.slice(this.#fields[at + 1], this.#fields[at + 2]);
    return { type: EntryType.EntryNormal, term: this.termAt(index), index, data };
  }
}

/**
 * Keeps applied entries in reused buffers. A follower holds thousands of entries in case it is
 * elected. As objects, they would reach V8's old generation, along with the socket buffers that
 * their data points into. Collecting them there would take a fifth of a busy follower's time.
 */
export class EntryPacks {
  /** Oldest first. */
  readonly #used: EntryPack[] = [];
  readonly #free: EntryPack[] = [];

  /** Returns what the log should hold in the entry's place. Indexes must ascend. */
  add(entry: Entry): Entry | EntryPack {
    const { type, data } = entry;
    if (type !== EntryType.EntryNormal || data.length === 0) return entry;
    if (data.length > entryBytesMax) return entry;
    const last = this.#used.at(-1);
    if (last?.add(entry) === true) return last;
    const pack = this.#free.pop() ?? new EntryPack();
    pack.begin(entry.index);
    pack.add(entry);
    this.#used.push(pack);
    return pack;
  }

  /** The log no longer holds the entries up to `index`. */
  release(index: number): void {
    while ((this.#used[0]?.lastIndex ?? Infinity) <= index) {
      const pack = this.#used.shift() as EntryPack;
      if (this.#free.length < freePacksMax) this.#free.push(pack);
    }
  }
}
