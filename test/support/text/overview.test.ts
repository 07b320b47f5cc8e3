import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { drawOverview, formatOverview, overviewRows } from '../../bench/overview.ts';
import { mergeRows } from '../../bench/published.ts';
import { formatPublished, formatReport } from '../../bench/report.ts';
import type { Figures, Scenario } from '../../bench/scenario.ts';
import { repositoryRoot } from '../processes/peers.ts';

const read = (name: string): string => readFileSync(join(repositoryRoot, name), 'utf8');

const published = read('docs/reference/benchmarks.md');
/** The formatter pads the cells of tables. */
const unpadded = (text: string): string => text.replace(/ +/g, ' ').replace(/-{3,}/g, '---');

test("the README's table and the chart show what docs/reference/benchmarks.md says", () => {
  const rows = overviewRows(published);
  assert.ok(rows.length > 8, `${rows.length} rows`);
  assert.equal(read('docs/images/throughput.svg'), drawOverview(rows));
  const [, table = ''] = read('README.md').split(/<!-- bench:\w+ -->/);
  assert.equal(unpadded(table).trim(), unpadded(formatOverview(published)).trim());
});

test("the README's table marks the better figure, whichever server has it", () => {
  const changed = published
    .replace(/^\| killed +\|.*/m, '| killed | 1500 (1600) | 900 (2000) |')
    .concat('\n\n| event | trials | Go: wait, s | locks lost |\n| - | - | - | - |\n')
    .concat('| leader tied | 5 | timeout / timeout | 0 / 0 |\n')
    .concat('| leader lost | 5 | never / 7.00 | 3 / 1 |\n')
    .replace(/(?<=^\| 32 clients get +\| )\S+ \/ [\d,]+/m, '9,000 / 10,000')
    .replace(/(?<=^\| 1,000,000 keys: restore +\| )\S+ \/ [\d.]+/m, '0.5 / 2');
  const table = formatOverview(changed);
  assert.match(table, /leader killed \| 1,500 \| \*\*900\*\* \|/);
  assert.match(table, /leader tied( \| a write times out at 5 s; 0 locks lost){2} \|/);
  assert.match(table, /leader lost \| never .*; 3 locks lost \| \*\*7.00\*\*; 1 lock lost \|/);
  assert.match(table, /gets\/s.* \| 9,000 \| \*\*10,000\*\* \|/);
  assert.match(table, /to restore.* \| \*\*0.5\*\* \| 2 \|/);
  assert.throws(() => formatOverview(published.replace('| Three idle', '| Idle')), /no figure/);
});

test("the chart has the everyday rates, also poor ones, and not the server's ceiling", () => {
  const rowOf = (table: Scenario['table'], ours: readonly Figures[], theirs: Figures) => ({
    scenario: { title: `${table} row`, table } as Scenario,
    pairs: ours.map((one) => ({ ours: one, theirs })),
  });
  const rates = [50, 90, 300, 80, 70].map((perSecond) => ({ perSecond }));
  const rows = overviewRows(
    formatReport([
      rowOf('everyday', rates, { perSecond: 100 }),
      rowOf('ceiling', rates, { perSecond: 10 }),
      rowOf('rest', [{ millicores: 5, anonMib: 80 }], { millicores: 10, anonMib: 20 }),
      rowOf('kubernetes', [{ seconds: 1, p99Ms: 3 }], { seconds: 2, p99Ms: 2 }),
    ]),
  );
  assert.deepEqual(drawOverview(rows).match(/\w+ row/g), ['everyday row']);
});

test('a published row has no p50 or working set, and a spread only for its first figure', () => {
  const theirs = { perSecond: 10, p50Ms: 1, p99Ms: 4, workingSetMib: 9 };
  const pairs = [20, 30, 50].map((perSecond) => ({ ours: { ...theirs, perSecond }, theirs }));
  const text = formatPublished({
    scenario: { title: 'get', table: 'everyday' } as Scenario,
    pairs,
  });
  assert.match(text, /^\| Everyday loads \| per second \| p99 ms \|\n/);
  assert.ok(text.endsWith('| get | 30 / 10: **3.00** (2.00–5.00) | 4 / 4: **1.00** |'), text);
  assert.equal(overviewRows(text).length, 2);
});

test('a run replaces only its own rows, and a run without rows is no longer listed', () => {
  const table = (rows: string): string => `| load | ms |\n| --- | --- |\n${rows}`;
  const head = '| load | ms | run |\n| --- | --- | --- |';
  const first = mergeRows('', table('| get | 5 |\n| put | 6 |'), 'old');
  const mixed = mergeRows(first, table('| get | 7 |'), 'new');
  assert.equal(mixed, `1. old\n2. new\n\n${head}\n| get | 7 | 2 |\n| put | 6 | 1 |\n`);
  const whole = mergeRows(mixed, table('| put | 8 |'), 'new');
  assert.equal(whole, `1. new\n\n${table('| get | 7 |\n| put | 8 |')}\n`);
});
