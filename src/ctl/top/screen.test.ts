import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import type { MemberTraffic } from '../../base/page/top-picture.ts';
import { reportLines, screenLines } from './screen.ts';

const view = { order: undefined, table: 0, rowsMax: 10 };
const lookAt = (...traffic: MemberTraffic[]) => ({
  traffic,
  space: undefined,
  quotas: [],
  problems: [],
});

/** Every table has these names, with their numbers of requests. */
function member(name: string, windowMs: number, counts: Record<string, number>): MemberTraffic {
  const idle = { writes: 0, errors: 0, bytesIn: 0, bytesOut: 0, micros: 0 };
  const rows = Object.entries(counts).map(([one, requests]) => ({
    ...idle,
    name: one,
    client: one,
    requests,
  }));
  const senders = { users: rows, clients: rows, connections: rows, holders: [], shares: [] };
  return {
    member: name,
    windowMs,
    total: rows[0],
    prefixes: rows,
    keys: rows,
    ranges: rows,
    ...senders,
  };
}

test('rates add up over members that have counted for different times', () => {
  const sample = lookAt(member('m1', 60_000, { a: 600, b: 60 }), member('m2', 2_000, { b: 40 }));
  assert.match(reportLines(sample, view).join('\n'), /^CLIENTS.*\nb +21 .*\na +10 /m);
});

test('a prefix is left out if a longer one explains it', () => {
  const sample = lookAt(member('m1', 1_000, { '/a/': 100, '/a/b/': 95, '/a/b/c/': 50 }));
  assert.match(
    reportLines(sample, view).join('\n'),
    /^REQUESTS BY.*\n\/a\/b\/ .*\n\/a\/b\/c\/ .*\n\n/m,
  );
});

test('a screen fits its terminal, and obeys nothing that a server sends', () => {
  const hostile = '\x1b]0;title\x07\r\n\u009b2J\u202e';
  const counts = { [hostile]: 3, ['long'.repeat(100)]: 2, ['鍵'.repeat(90)]: 1 };
  const sample = { ...lookAt(member(hostile, 1_000, counts)), problems: [hostile] };
  const obeyed = /[\p{Cc}\u202e]/u;
  for (const line of reportLines(sample, view)) assert.doesNotMatch(line, obeyed);
  for (const [columns, rows] of [
    [80, 24],
    [200, 70],
    [30, 5],
    [1, 1],
  ] as const) {
    for (const table of [0, 5, 9]) {
      const lines = screenLines(sample, { ...view, table }, columns, rows);
      assert.equal(lines.length, rows);
      for (const line of lines) {
        assert.doesNotMatch(line.replace(/^.\[[\d;]+m|.\[0m$/g, ''), obeyed);
        assert.ok(stripVTControlCharacters(line).replaceAll('鍵', '..').length <= columns, line);
      }
    }
  }
});
