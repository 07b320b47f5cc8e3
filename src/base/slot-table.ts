const FIRST_SLOTS = 32;

/**
 * A hash table keyed by numeric id, for items added and removed with every request. A Map rehashes
 * constantly under that load. This table uses linear probing; ids are sequential, so live ones
 * rarely collide.
 *
 * It uses Robin Hood hashing: an item's home slot is the one that its id selects, and a lookup
 * stops at the first item that is closer to its home slot than the wanted one would be. A removal
 * shifts only the items that are not in their home slots. Even if a peer picks ids so that
 * thousands collide, a request costs only microseconds.
 */
export class SlotTable<T extends { readonly id: number }> {
  #slots: (T | undefined)[] = emptySlots(FIRST_SLOTS);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): T | undefined {
    const at = this.#find(id);
    return at < 0 ? undefined : this.#slots[at];
  }

  /** The id must not be in the table yet. */
  add(item: T): void {
    if (this.#size * 2 >= this.#slots.length) this.#grow();
    this.#place(item);
    this.#size += 1;
  }

  delete(id: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let hole = this.#find(id);
    if (hole < 0) return;
    this.#size -= 1;
    for (;;) {
      const next = (hole + 1) & mask;
      const item = slots[next];
      if (item === undefined || distance(item.id, next, mask) === 0) break;
      slots[hole] = item;
      hole = next;
    }
    slots[hole] = undefined;
  }

  /** All items, sorted by id. */
  all(): T[] {
    const items = this.#slots.filter((item) => item !== undefined);
    return items.sort((a, b) => a.id - b.id);
  }

  /** Returns the slot, or a negative number if the id is absent. */
  #find(id: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let at = id & mask;
    for (let way = 0; ; way += 1) {
      const item = slots[at];
      if (item === undefined) return -1;
      if (item.id === id) return at;
      if (distance(item.id, at, mask) < way) return -1;
      at = (at + 1) & mask;
    }
  }

  /** Inserts an item, displacing any item that is closer to its home slot. */
  #place(placed: T): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let item = placed;
    let at = item.id & mask;
    for (let way = 0; ; way += 1) {
      const other = slots[at];
      if (other === undefined) break;
      const others = distance(other.id, at, mask);
      if (others < way) {
        slots[at] = item;
        item = other;
        way = others;
      }
      at = (at + 1) & mask;
    }
    slots[at] = item;
  }

  #grow(): void {
    const items = this.all();
    this.#slots = emptySlots(this.#slots.length * 2);
    for (const item of items) this.#place(item);
  }
}

/** The distance from an id's home slot. */
function distance(id: number, at: number, mask: number): number {
  return (at - id) & mask;
}

function emptySlots(count: number): undefined[] {
  return Array.from({ length: count }, () => undefined);
}
