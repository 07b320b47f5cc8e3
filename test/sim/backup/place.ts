/** The place, the scratch files and the keys of a backup, in memory. */
import { DamagedBackup } from '../../../src/backup/destination/backups.ts';
import type { Encryption } from '../../../src/backup/destination/encryption.ts';
import type { OfHistory } from '../../../src/backup/destination/record.ts';
import { FileExists, type Store } from '../../../src/backup/destination/store.ts';
import type { Scratch } from '../../../src/backup/work/scratch.ts';
import { BboltFile } from '../../../src/etcd/storage/snap/bbolt-reader.ts';
import { byteSourceOf } from '../../support/storage/byte-source.ts';
import type { World } from '../event-queue.ts';
import type { Line } from './line.ts';
import type { Caller } from './members.ts';

export class Place {
  readonly files = new Map<string, { bytes: Buffer; modifiedMs: number }>();
  /** The line whose data began each history. */
  readonly lines = new Map<string, Line | undefined>();
  /** The share of requests that fail, half of them after they have taken effect. */
  failing = 0;
  /** Counts the writes, as a versioned bucket does. */
  versions = 0;
  /** Files whose bytes were changed behind the programs' backs. */
  readonly altered = new Set<string>();
  /** Until then, a fault may keep a stream from reading or storing the users. */
  disturbedMs = 0;
  /** The revisions that were stored with their users first, as `LINE REVISION`. */
  readonly calmlyStored = new Set<string>();
  readonly #doubtful = new Set<string>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  #attribute(metadata: Buffer, { line }: Caller): void {
    const { id, history = '', mark } = JSON.parse(String(metadata)) as OfHistory & { id?: string };
    if (id !== undefined) this.lines.set(id, line);
    if (id !== undefined && mark?.term === 0) this.#doubtful.add(id);
    // A Go etcd that was restored to just a straggler's revision goes on in that history.
    if (id === undefined && mark?.term !== 0 && this.#doubtful.delete(history)) {
      this.lines.set(history, line);
    }
  }

  storeFor(caller: Caller): Store {
    const { files } = this;
    const world = this.#world;
    const request = async <T>(run: () => T): Promise<T> => {
      await caller.process.sleep(world.between(1, 40));
      if (world.chance(this.failing / 2)) throw new Error('the store does not answer');
      const result = run();
      if (world.chance(this.failing / 2)) throw new Error('the answer of the store is lost');
      return result;
    };
    const put = (name: string, bytes: Buffer, isNew: boolean): boolean => {
      if (isNew && files.has(name)) return false;
      if (/\.(history|json|stream)$/.test(name) && isNew) this.#attribute(bytes, caller);
      const [, series, first, last] = /^([^.]*Z)\.(\d+)-(\d+)\..*jsonl/.exec(name) ?? [];
      if (series !== undefined) world.tell('place', name);
      const isMerge = [...files.keys()].some((one) => one.startsWith(`${series}.${first}-`));
      if (isMerge) world.count('merge');
      const isCalm = !isMerge && caller.isRoot && world.nowMs > this.disturbedMs;
      for (let revision = Number(first); isCalm && revision <= Number(last); revision += 1) {
        this.calmlyStored.add(`${caller.line?.number} ${revision}`);
      }
      this.versions += 1;
      files.set(name, { bytes, modifiedMs: world.nowMs });
      return true;
    };
    return {
      location: 'place/',
      list: () =>
        request(() =>
          [...files].map(([name, file]) => ({ ...file, name, bytes: file.bytes.length })),
        ),
      create: (name, text) => request(() => put(name, Buffer.from(text), true)),
      replace: (name, text) => request(() => void put(name, Buffer.from(text), false)),
      readText: (name) => request(() => files.get(name)?.bytes.toString()),
      async write(name, chunks) {
        const bytes = await whole(chunks);
        if (!(await request(() => put(name, bytes, true)))) throw new FileExists(name);
      },
      async *read(name) {
        const bytes = await request(() => files.get(name)?.bytes);
        if (bytes === undefined) throw new Error(`${name} does not exist`);
        yield bytes;
      },
      pathOf: () => undefined,
      remove: (name) => request(() => void files.delete(name)),
      removeUnfinished: () => request(() => {}),
    };
  }
}

async function whole(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(chunk);
  return Buffer.concat(parts);
}

export function memoryScratch(): Scratch {
  const kept: Buffer[] = [];
  const read = (path: string): Buffer => kept[Number(path)] as Buffer;
  const open = (path: string): BboltFile => new BboltFile(byteSourceOf(read(path)));
  return {
    read,
    keep: async (chunks) => String(kept.push(await whole(chunks)) - 1),
    async *chunks(path) {
      yield read(path);
    },
    withSnapshot: async (path, use) => use(open(path)),
    async withRestored(path, _progress, use) {
      const file = open(path);
      const buckets = file.buckets().map((name) => ({ name, entries: () => file.entries(name) }));
      return use({ buckets });
    },
    clear: () => void kept.splice(0),
  };
}

/** Stands in for age, whose threads no seed can repeat. Only a reader may decrypt. */
export function keys(world: World, recipients: readonly string[], isReader: boolean): Encryption {
  const flipped = async (chunks: AsyncIterable<Uint8Array>) =>
    (await whole(chunks)).map((byte) => ~byte);
  const assertCanOpen = (wanted: readonly string[], what: string): void => {
    if (!isReader && wanted.length > 0) world.violate(`a writer needs the private key for ${what}`);
  };
  return {
    recipients,
    ownRecipients: isReader ? recipients : [],
    assertCanOpen,
    canOpen: (wanted) => isReader || wanted.length === 0,
    async *encrypt(chunks) {
      yield Buffer.concat([Buffer.of(1), await flipped(chunks)]);
    },
    async *decrypt(chunks, what) {
      assertCanOpen(['any'], what);
      const bytes = await flipped(chunks);
      if (bytes[0] !== 0xfe) throw new DamagedBackup(`${what} cannot be decrypted`);
      yield bytes.subarray(1);
    },
  };
}
