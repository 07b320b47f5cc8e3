import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import type { MemberTraffic } from '../../base/page/top-picture.ts';
import { mergeQuotas } from '../../base/page/top-quotas.ts';
import type { QuotaUsage } from '../../proto/generated/etcdtspb.ts';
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

function quota(prefix: string, usedBytes: number, more: Partial<QuotaUsage> = {}): QuotaUsage {
  const flags = { isEnforced: true, isCounted: true, isHistoryLimited: false };
  const counts = { liveKeys: 1, usedBytes, historyBytes: 0, refusals: 2 };
  return { prefix, sizeBytes: 1_024, ...flags, ...counts, ...more };
}

test('quotas come fullest first, with a finished count and the refusals of all members', () => {
  const quotas = mergeQuotas([
    quota('/a/', 5, { isCounted: false }),
    quota('/b/', 100),
    quota('/c/', 0, { isCounted: false, isEnforced: false }),
    quota('/d/', 0),
    quota('/a/', 1_024),
    quota('/b/', 100, { isHistoryLimited: true }),
  ]);
  const sample = { ...lookAt(member('m1', 1_000, { a: 1 })), quotas };
  const text = reportLines(sample, view).join('\n');
  assert.match(
    text,
    /^Quotas: .b. 9% .history limited., .a. 100%, .c. 0% .counting., and 1 more$/m,
  );
  assert.match(text, /^! \/a\/ +Enforce +1 KiB +1 KiB +0 B +4 +100%\n\/c\/ +Warn /m);
  assert.match(screenLines(sample, { ...view, table: 11 }, 80, 24).join(), /P QUOTAS.*1-9, w, p/);
  assert.doesNotMatch(reportLines({ ...sample, quotas: [] }, view).join(), /quotas/i);
});

test('a screen fits its terminal, and obeys nothing that a server sends', () => {
  const hostile = '\x1b]0;title\x07\r\n\u009b2J\u202e';
  const counts = { [hostile]: 3, ['long'.repeat(100)]: 2, ['鍵'.repeat(90)]: 1 };
  const quotas = [quota(hostile, 1)];
  const sample = { ...lookAt(member(hostile, 1_000, counts)), quotas, problems: [hostile] };
  const obeyed = /[\p{Cc}\u202e]/u;
  for (const line of reportLines(sample, view)) assert.doesNotMatch(line, obeyed);
  for (const [columns, rows] of [
    [80, 24],
    [200, 70],
    [30, 5],
    [1, 1],
  ] as const) {
    for (const table of [0, 5, 9, 11]) {
      const lines = screenLines(sample, { ...view, table }, columns, rows);
      assert.equal(lines.length, rows);
      for (const line of lines) {
        assert.doesNotMatch(line.replace(/^.\[[\d;]+m|.\[0m$/g, ''), obeyed);
        assert.ok(stripVTControlCharacters(line).replaceAll('鍵', '..').length <= columns, line);
      }
    }
  }
});
