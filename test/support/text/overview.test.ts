import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { drawOverview, formatOverview, overviewRows } from '../../bench/overview.ts';
import { mergeRows } from '../../bench/published.ts';
import { formatReport } from '../../bench/report.ts';
import type { Figures, Scenario } from '../../bench/scenario.ts';
import { repositoryRoot } from '../processes/peers.ts';

const read = (name: string): string => readFileSync(join(repositoryRoot, name), 'utf8');

test('README and its picture show what docs/reference/benchmarks.md says', () => {
  const rows = overviewRows(read('docs/reference/benchmarks.md'));
  assert.ok(rows.length > 8, `${rows.length} rows`);
  assert.equal(read('docs/images/throughput.svg'), drawOverview(rows));
  assert.ok(read('README.md').includes(formatOverview(rows)));
});

test('README lists what Go etcd does better, with idle memory; the chart has no ceiling', () => {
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
  assert.equal(
    formatOverview(rows),
    'Go etcd is ahead in everyday row, idle memory (three members together: 20 MiB, ours 80), ' +
      'and p99\nunder kube-apiserver.\n',
  );
  assert.deepEqual(drawOverview(rows).match(/\w+ row/g), ['everyday row']);
});

test('a run replaces only its own rows, and a run without rows is no longer listed', () => {
  const table = (rows: string): string => `| load | ms |\n| --- | --- |\n${rows}`;
  const head = '| load | ms | run |\n| --- | --- | --- |';
  const first = mergeRows('', table('| get | 5 |\n| put | 6 |'), 'old');
  const mixed = mergeRows(first, table('| get | 7 |'), 'new');
  assert.equal(mixed, `1. old\n2. new\n\n${head}\n| get | 7 | 2 |\n| put | 6 | 1 |\n`);
  const whole = mergeRows(mixed, table('| put | 8 |'), 'new');
  assert.equal(whole, `1. new\n\n${head}\n| get | 7 | 1 |\n| put | 8 | 1 |\n`);
});
