/** The ten ways in which a trial damages a member. Each hits bytes that the member still needs. */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, truncateSync, writeSync } from 'node:fs';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { pageBytes } from '../../../src/etcd/storage/backend/lmdb/prepare-file.ts';
import { decodeKeyValue } from '../../../src/proto/generated/mvccpb.ts';
import { pick } from '../../sim/operator/draw.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { storeFiles } from '../../support/storage/damage.ts';
import {
  mapBbolt,
  mapLmdb,
  type Span,
  type StoredRecord,
  type Table,
} from '../../support/storage/store-map.ts';
import { newestSegment, readFrames } from '../../support/storage/wal-frames.ts';
import { shuffled } from './calls.ts';
import { keys as allKeys } from './written.ts';

/** A checksum covers a `record` and the `log`. Only a walk can find damage to the `tree`. */
export const damages = [
  { name: 'a bit of a value', hits: 'record', aim: flipValue },
  { name: 'a bit of a key', hits: 'record', aim: flipKey },
  { name: 'a bit of the index', hits: 'record', aim: flipIndex },
  { name: 'a bit of a lease', hits: 'record', aim: flipLease },
  { name: 'a bit of a user or role', hits: 'record', aim: flipUser },
  { name: 'a bit of an inner page', hits: 'tree', aim: flipInnerPage },
  { name: 'a zeroed page', hits: 'tree', aim: zeroPage },
  { name: 'a lost write', hits: 'tree', aim: loseWrite },
  { name: 'a truncated file', hits: 'tree', aim: cutFile },
  { name: 'a bit of the log', hits: 'log', aim: flipLog },
] as const;

export type DamageKind = (typeof damages)[number];

export type Damage = {
  readonly what: string;
  readonly path?: string;
  readonly at: number;
  /** Without them the file ends there. */
  readonly bytes?: Buffer;
  /** The table of a damaged record. */
  readonly table?: string;
  /** The keys whose calls may need the damaged bytes. The likeliest is first. */
  readonly keys?: readonly string[];
};

type Target = {
  readonly member: MemberProcess;
  readonly random: Random;
  readonly store: Store;
  /** The same file at earlier times, newest first. */
  readonly earlier: readonly Store[];
};

function storePath(member: MemberProcess): string {
  const [path, ...others] = storeFiles(member).filter((one) => /\/(db|state\.lmdb)$/.test(one));
  assert.ok(path !== undefined && others.length === 0, `${member.name} has not one store`);
  return path;
}

/** Go etcd has no index on its disk. */
export function canDamage(server: string, kind: DamageKind): boolean {
  return server !== 'etcd' || kind.aim !== flipIndex;
}

/** Changes the file in place, so that a running member sees it through its map. */
export function damage(
  member: MemberProcess,
  kind: DamageKind,
  seed: number,
  earlier: readonly Store[],
): Damage {
  const done = kind.aim({ member, random: seededRandom(seed), store: new Store(member), earlier });
  const { path = storePath(member), at, bytes } = done;
  if (bytes === undefined) truncateSync(path, at);
  else {
    const fd = openSync(path, 'r+');
    writeSync(fd, bytes, 0, bytes.length, at);
    closeSync(fd);
  }
  return done;
}

/** A copy of a member's store, with its map. */
export class Store {
  readonly file: Buffer;
  readonly tables: readonly Table[];
  readonly history: Table;

  constructor(member: MemberProcess) {
    const isGo = member.config.kind === 'etcd';
    this.file = readFileSync(storePath(member));
    this.tables = (isGo ? mapBbolt : mapLmdb)(this.file).filter((one) => one.records.length > 0);
    this.history = this.named(isGo ? 'key' : 'history')[0] ?? assert.fail('no history');
  }

  /** A name that is given twice is drawn twice as often. */
  named(...names: readonly string[]): Table[] {
    return names.flatMap((name) => this.tables.filter((table) => table.name === name));
  }

  bytes({ start, end }: Span): Buffer {
    return this.file.subarray(start, end);
  }

  page(number: number): Buffer {
    return this.file.subarray(number * pageBytes, (number + 1) * pageBytes);
  }

  /** The client's key that a record belongs to, if any. */
  keyOf({ key, value }: StoredRecord): string | undefined {
    const head = Buffer.concat([this.bytes(key), this.bytes(value).subarray(0, 100)]);
    return /\/team-\d\/object-\d{4}/.exec(head.toString('latin1'))?.[0];
  }

  /** The parts of a record of the history. Ours has a header, whose first byte is its length. */
  partsOf({ value: whole }: StoredRecord): { readonly key: Span; readonly value: Span } {
    const record = this.bytes(whole);
    const headerBytes = this.history.name === 'key' ? 0 : (record[0] as number);
    const { key, value } = decodeKeyValue(record.subarray(headerBytes));
    const spanOf = (part: Uint8Array): Span => {
      const start = whole.start + record.indexOf(part, headerBytes);
      return { start, end: start + part.length };
    };
    return { key: spanOf(key), value: spanOf(value) };
  }
}

const sizeOf = ({ start, end }: Span): number => end - start;

function flip(random: Random, file: Buffer, span: Span): { at: number; bytes: Buffer } {
  const at = span.start + random.below(sizeOf(span));
  return { at, bytes: Buffer.of((file[at] as number) ^ (1 << random.below(8))) };
}

/**
 * A changed key of the tree can mislead every search in its leaf, and is the neighbour of the
 * records on both sides of that leaf. A lookup that misses needs the records beside the gap.
 */
function keysNeeding(store: Store, table: Table, record: StoredRecord, isKey: boolean): string[] {
  const { records } = table;
  const isNear = (one: StoredRecord): boolean =>
    isKey ? one.leaf === record.leaf : one === record;
  const [first, last] = [records.findIndex(isNear), records.findLastIndex(isNear)];
  const near = isKey ? records.slice(Math.max(0, first - 1), last + 2) : [];
  const [before, after] = [records[first - 1], records[last + 1]].map(
    (one) => one && store.keyOf(one),
  );
  const isBetween = (key: string): boolean => key > (before ?? '') && key < (after ?? '~');
  const between = table.name === 'index' ? allKeys.filter(isBetween) : [];
  return [...new Set([...[record, ...near].flatMap((one) => store.keyOf(one) ?? []), ...between])];
}

function flipIn({ random, store }: Target, table: Table, record: StoredRecord, span: Span): Damage {
  const keys = keysNeeding(store, table, record, span === record.key);
  const { at, bytes } = flip(random, store.file, span);
  const part = span === record.key ? 'key' : 'value';
  const name = store.keyOf(record) ?? `0x${store.bytes(record.key).toString('hex')}`;
  const change = `0x${store.file[at]?.toString(16)} to 0x${bytes.toString('hex')}`;
  const where = `byte ${at - record[part].start} of ${sizeOf(record[part])} of the ${part}`;
  return {
    what: `${table.name}, ${name}: ${where}, ${change}`,
    at,
    bytes,
    table: table.name,
    keys,
  };
}

/** Mostly the newest version of a key, since most calls need no other. */
function drawVersion({ random, store }: Target, bytesMin: number): StoredRecord {
  const { records } = store.history;
  const newest = new Map(records.map((record) => [store.keyOf(record), record]));
  const among = random.below(4) === 0 ? records : [...newest.values()];
  const found = shuffled(random, among).find((one) => sizeOf(store.partsOf(one).value) >= bytesMin);
  return found ?? assert.fail(`no value has ${bytesMin} bytes`);
}

/** A small value, a large one, or the revisions and the lease around a value. */
function flipValue(target: Target): Damage {
  const { random, store } = target;
  const choice = pick(random, ['small', 'small', 'large', 'around']);
  const record = drawVersion(target, choice === 'large' ? pageBytes : 1);
  const { key, value } = store.partsOf(record);
  const around = [
    { start: record.value.start, end: key.start },
    { start: key.end, end: value.start },
    { start: value.end, end: record.value.end },
  ].filter((span) => sizeOf(span) > 0);
  return flipIn(target, store.history, record, choice === 'around' ? pick(random, around) : value);
}

/** The client's key, or the revision under which the history has it. */
function flipKey(target: Target): Damage {
  const { random, store } = target;
  const record = drawVersion(target, 0);
  return flipIn(
    target,
    store.history,
    record,
    pick(random, [store.partsOf(record).key, record.key]),
  );
}

function flipRecordOf(target: Target, ...names: readonly string[]): Damage {
  const table = pick(target.random, target.store.named(...names));
  const record = pick(target.random, table.records);
  const parts = [record.key, record.value].filter((span) => sizeOf(span) > 0);
  return flipIn(target, table, record, pick(target.random, parts));
}

function flipIndex(target: Target): Damage {
  return flipRecordOf(target, 'index', 'index', 'index', 'index', 'graves');
}

function flipLease(target: Target): Damage {
  return flipRecordOf(target, 'lease', 'lease', 'lease_keys');
}

function flipUser(target: Target): Damage {
  return flipRecordOf(target, 'authUsers', 'authRoles', 'auth');
}

/** Many bits of a key in an inner page change no search, and those are left out. */
function flipInnerPage({ random, store }: Target): Damage {
  // The keys of the free list are numbers, which do not sort as bytes.
  const isFit = ({ name, pages }: Table): boolean =>
    name !== 'free list' && pages[0]?.kind === 'inner';
  const table = drawTable(random, store, isFit);
  const inner = table.pages.filter(({ kind }) => kind === 'inner');
  const page = pick(random, inner);
  // A search ignores the key of the first element.
  const link = pick(random, page.links.slice(1));
  const part = pick(random, ['key', 'key', 'child', 'child', 'place'] as const);
  const element = page.links.indexOf(link);
  const what = `${table.name}, page ${page.number}: the ${part} of element ${element}`;
  const [before, after] = table.records.slice(link.first - 1).map(({ key }) => store.bytes(key));
  assert.ok(before !== undefined && after !== undefined);
  // A flip of the highest bit of a key's first byte always misleads, so the draws end.
  for (;;) {
    const { at, bytes } = flip(random, store.file, link[part]);
    if (part !== 'key') return { what, at, bytes };
    const key = Buffer.from(store.bytes(link.key));
    key.set(bytes, at - link.key.start);
    if (key.compare(before) <= 0 || key.compare(after) > 0) return { what, at, bytes };
  }
}

/** The history or the index in two draws of three, and otherwise any table. */
function drawTable(random: Random, store: Store, isFit: (table: Table) => boolean): Table {
  const large = [store.history, ...store.named('index')].filter(isFit);
  return pick(random, random.below(3) > 0 && large.length > 0 ? large : store.tables.filter(isFit));
}

function zeroPage({ random, store }: Target): Damage {
  const table = drawTable(random, store, ({ pages }) => pages.length > 0);
  const kinds = Map.groupBy(table.pages, ({ kind }) => kind);
  const page = pick(random, pick(random, [table.pages, ...kinds.values()]));
  // The last page of a long value may hold only zeros.
  const number = page.number + random.below(Math.max(1, page.count - 1));
  const what = `${table.name}, ${page.kind} page ${number}`;
  return { what, at: number * pageBytes, bytes: Buffer.alloc(pageBytes) };
}

function loseWrite(target: Target): Damage {
  const { random, store } = target;
  const lossesIn = pick(random, [earlierContents, earlierLeaves]);
  const table = drawTable(random, store, (one) => lossesIn(target, one).length > 0);
  return pick(random, lossesIn(target, table));
}

/** Pages with what the file had in their place before. That is mostly a part of another tree. */
function earlierContents({ store, earlier }: Target, table: Table): Damage[] {
  return table.pages.flatMap(({ number, kind }) => {
    const now = store.page(number);
    const bytes = earlier.map((old) => old.page(number)).find((page) => !page.equals(now));
    if (bytes?.some((byte) => byte !== 0) !== true) return [];
    const what = `${table.name}, ${kind} page ${number} has its earlier content`;
    return [{ what, at: number * pageBytes, bytes }];
  });
}

/**
 * Leaves with their own earlier version, which looks intact. A lost write leaves that when a leaf
 * returns to a page that it had before. Few do in a short life, so the earlier version is given
 * the page's number, with which both formats begin.
 */
function earlierLeaves({ store, earlier }: Target, table: Table): Damage[] {
  const before = earlier.flatMap((old) => old.named(table.name).map((one) => leavesOf(old, one)));
  return [...leavesOf(store, table)].flatMap(([firstKey, { number, content }]) => {
    const old = before
      .map((all) => all.get(firstKey))
      .find((one) => one && one.content !== content);
    if (old === undefined) return [];
    const bytes = Buffer.from(old.page);
    bytes.writeUInt32LE(number);
    const what = `${table.name}, page ${number} has an earlier version of the same leaf`;
    const keys = table.records.flatMap((one) => (one.leaf === number && store.keyOf(one)) || []);
    return [{ what, at: number * pageBytes, bytes, keys: [...new Set(keys)] }];
  });
}

/** The leaves of one page each, by their first key. */
function leavesOf(store: Store, { pages, records }: Table) {
  const text = (span: Span): string => store.file.toString('latin1', span.start, span.end);
  const byLeaf = Map.groupBy(records, ({ leaf }) => leaf);
  return new Map(
    pages.flatMap(({ number, count }) => {
      const own = byLeaf.get(number) ?? [];
      if (own[0] === undefined || count > 1) return [];
      const content = own.map(({ key, value }) => text(key) + text(value)).join();
      return [[text(own[0].key), { number, content, page: store.page(number) }] as const];
    }),
  );
}

/** The file loses at least one live page: just the last ones, or any part. */
function cutFile({ random, store }: Target): Damage {
  const last = Math.max(...store.tables.flatMap(({ pages }) => pages.map(({ number }) => number)));
  const pages = last - random.below(pick(random, [8, last - 2]));
  const at = pages * pageBytes - pick(random, [0, random.below(pageBytes)]);
  return { what: `cut from ${store.file.length} to ${at} bytes`, at };
}

function flipLog({ member, random }: Target): Damage {
  const path = newestSegment(member);
  const segment = readFileSync(path);
  const frames = readFrames(segment);
  const index = random.below(frames.length);
  const { offset, length, padding } = frames[index] ?? assert.fail('the log is empty');
  const { at, bytes } = flip(random, segment, { start: offset, end: offset + length - padding });
  const what = `record ${index + 1} of ${frames.length}, byte ${at - offset} of ${length}`;
  return { what, path, at, bytes };
}
