/** Where the live pages and records of an intact store lie in its file, for lmdb and bbolt. */
import assert from 'node:assert/strict';
import * as lmdb from '../../../src/etcd/storage/backend/lmdb/lmdb-page.ts';
import { pageBytes } from '../../../src/etcd/storage/backend/lmdb/prepare-file.ts';
import * as bbolt from '../../../src/etcd/storage/snap/bbolt-format.ts';

/** Offsets in the file. */
export type Span = { readonly start: number; readonly end: number };

export type StoredRecord = {
  readonly key: Span;
  readonly value: Span;
  readonly leaf: number;
};

/** An element of an inner page. */
export type Link = {
  readonly key: Span;
  readonly child: Span;
  /** The bytes that say where the element or its key lies in the page. */
  readonly place: Span;
  /** The index of the first record below it. */
  readonly first: number;
};

export type Page = {
  readonly number: number;
  /** More than one if large values follow the header. */
  readonly count: number;
  readonly kind: 'inner' | 'leaf' | 'overflow';
  readonly links: readonly Link[];
};

export type Table = {
  readonly name: string;
  readonly pages: Page[];
  /** In key order. */
  readonly records: StoredRecord[];
};

const span = (start: number, bytes: number): Span => ({ start, end: start + bytes });

export function mapLmdb(file: Buffer): Table[] {
  const tables: Table[] = [];
  const addTable = (name: string, root: lmdb.TreeRoot): void => {
    const table: Table = { name, pages: [], records: [] };
    tables.push(table);
    if (root.page !== undefined) visit(table, root.page);
  };
  const visit = (table: Table, number: number): void => {
    const base = number * pageBytes;
    const page = file.subarray(base, base + pageBytes);
    assert.equal(lmdb.nodePageProblem(page, number), undefined, `page ${number} of ${table.name}`);
    const links: Link[] = [];
    table.pages.push({ number, count: 1, kind: lmdb.isLeaf(page) ? 'leaf' : 'inner', links });
    for (let i = 0; i < lmdb.keyCountOf(page); i += 1) {
      const node = lmdb.nodeAt(page, i);
      const key = span(base + node + lmdb.nodeHeadBytes, lmdb.keyAt(page, node).length);
      if (!lmdb.isLeaf(page)) {
        const place = span(base + lmdb.headerBytes + 2 * i, 2);
        links.push({ key, child: span(base + node, 2), place, first: table.records.length });
        visit(table, lmdb.childAt(page, node));
        continue;
      }
      const flags = lmdb.nodeFlagsAt(page, node);
      const start = flags === lmdb.nodeFlag.bigData ? lmdb.overflowStartAt(page, node) : key.end;
      const valueBytes = lmdb.valueLengthAt(page, node);
      table.records.push({ key, value: span(start, valueBytes), leaf: number });
      if (flags === lmdb.nodeFlag.subData) {
        addTable(lmdb.tableNameAt(page, node), lmdb.readRoot(file, start));
      } else if (flags === lmdb.nodeFlag.bigData) {
        const [first, count] = [
          lmdb.overflowAt(page, node).page,
          lmdb.overflowPagesFor(valueBytes),
        ];
        table.pages.push({ number: first, count, kind: 'overflow', links: [] });
      }
    }
  };
  const meta = lmdb.newestMeta(file);
  addTable(lmdb.tablesName, meta.tables);
  addTable('free list', meta.freeList);
  return tables;
}

export function mapBbolt(file: Buffer): Table[] {
  const tables: Table[] = [];
  /** A small bucket lies within a leaf of the root, and has no page of its own. */
  const visit = (table: Table, base: number): void => {
    const { flags, count, overflow } = bbolt.readPageHeader(file.subarray(base));
    const number = Math.floor(base / pageBytes);
    const kind = flags === bbolt.PageFlag.leaf ? 'leaf' : 'inner';
    const links: Link[] = [];
    if (base % pageBytes === 0) table.pages.push({ number, count: 1 + overflow, kind, links });
    for (let i = 0; i < count; i += 1) {
      const element = base + bbolt.PAGE_HEADER_BYTES + i * bbolt.ELEMENT_BYTES;
      const field = (n: number): number => file.readUInt32LE(element + 4 * n);
      if (kind === 'inner') {
        const [key, child] = [span(element + field(0), field(1)), span(element + 8, 2)];
        links.push({ key, child, place: span(element, 2), first: table.records.length });
        visit(table, field(2) * pageBytes);
        continue;
      }
      const key = span(element + field(1), field(2));
      table.records.push({ key, value: span(key.end, field(3)), leaf: number });
      if (field(0) !== bbolt.BUCKET_ELEMENT) continue;
      const root = file.readUInt32LE(key.end) * pageBytes;
      addTable(
        file.toString('latin1', key.start, key.end),
        root || key.end + bbolt.BUCKET_HEADER_BYTES,
      );
    }
  };
  const addTable = (name: string, base: number): void => {
    const table: Table = { name, pages: [], records: [] };
    tables.push(table);
    visit(table, base);
  };
  const [meta] = [0, pageBytes]
    .flatMap((at) => bbolt.maybeReadMeta(file.subarray(at + bbolt.PAGE_HEADER_BYTES)) ?? [])
    .sort((a, b) => Number(b.txid - a.txid));
  assert.equal(meta?.pageBytes, pageBytes, "the size of bbolt's pages");
  addTable(lmdb.tablesName, meta.root * pageBytes);
  return tables;
}
