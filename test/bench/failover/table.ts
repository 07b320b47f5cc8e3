/**
 * How long no write succeeds when the leader dies, at the default election timeout. KILLS (10) is
 * the number of trials per cell. COLUMNS_ONLY and ROWS_ONLY pick by the keys below. A run of the
 * default table with at least ten trials writes it into docs/reference/benchmarks.md.
 *
 * The row `cut` needs `unshare`, `ip` and `ss`. The row `unharmed` shows the machine's noise.
 */

import { percentile } from '../../support/percentile.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { measuredBy, writeMarkedSection } from '../../support/text/marked-section.ts';
import { writeOverview } from '../overview.ts';
import { pick } from '../pick.ts';
import { prepareNetwork } from './cut.ts';
import { goSubject, type Subject, upSubject } from './subjects.ts';
import { type Fault, Trials } from './trials.ts';

type Row = Fault & { readonly title: string; readonly isCallAlone?: true };

const allRows: Readonly<Record<string, Row>> = {
  killed: { title: 'killed', kind: 'kill' },
  'killed-alone': { title: 'killed, no operator', kind: 'kill', freezesOperator: true },
  'killed-call': { title: "killed, the operator's call alone", kind: 'kill', isCallAlone: true },
  frozen: { title: 'frozen', kind: 'freeze' },
  cut: { title: 'cut off', kind: 'cut' },
  'frozen-alone': {
    title: 'frozen, and so is the operator',
    kind: 'freeze',
    freezesOperator: true,
  },
  stopped: { title: 'stopped in order', kind: 'stop' },
  unharmed: { title: 'left alone', kind: 'none' },
};

const allColumns: Readonly<Record<string, (isCallAlone: boolean) => Promise<Subject>>> = {
  secured: (isCallAlone) => upSubject('secured', isCallAlone),
  'go-secured': () => goSubject('secured'),
  up: (isCallAlone) => upSubject('failover', isCallAlone),
  plain: () => upSubject('plain'),
  go: () => goSubject('open'),
};

const { KILLS = '10', COLUMNS_ONLY, ROWS_ONLY } = process.env;
const kills = Number(KILLS);
if (!(kills >= 1)) throw new Error(`KILLS=${KILLS}: write a number from 1 up`);
const canCut = process.argv.includes('--own-network');
if (canCut) prepareNetwork();
const rows = pick(allRows, ROWS_ONLY)
  .map(([, row]) => row)
  .filter(({ kind }) => canCut || kind !== 'cut');

const columns = new Map<string, ReadonlyMap<Row, readonly number[]>>();
const missingGo = missingPeers('etcd');
for (const [key, start] of pick(allColumns, COLUMNS_ONLY ?? 'secured,go-secured')) {
  if (key.startsWith('go') && missingGo !== false) {
    console.log(`Go etcd: left out, ${missingGo}`);
    continue;
  }
  // The operator's call alone needs members with other settings, and an operator that makes it.
  for (const isCallAlone of ['secured', 'up'].includes(key) ? [false, true] : [false]) {
    const own = rows.filter((row) => (row.isCallAlone ?? false) === isCallAlone);
    if (own.length === 0) continue;
    const subject = await start(isCallAlone);
    try {
      const before = columns.get(subject.title) ?? [];
      columns.set(subject.title, new Map([...before, ...(await measure(subject, own))]));
    } finally {
      await subject.close();
    }
  }
}
const text = `${measuredBy(`KILLS=${kills} make failover`)}\n${formatTable()}`;
console.log(`\n${text}`);
const isWhole = (COLUMNS_ONLY ?? ROWS_ONLY) === undefined && canCut && missingGo === false;
if (kills >= 10 && isWhole) {
  writeMarkedSection('docs/reference/benchmarks.md', 'failover', text);
  writeOverview();
}

async function measure(subject: Subject, asked: readonly Row[]) {
  const own = asked.filter(({ freezesOperator }) => !freezesOperator || subject.operatorPid);
  const gaps = new Map(own.map((row) => [row, [] as number[]]));
  // Rows take turns, so that a noisy minute does not fall on one of them. Those with restarts come
  // last: a start on the same machine delays the other members, which makes them more patient.
  // The order shifts, because members are ended in turn too: a row must not always hit the same.
  const turnsOf = (rows: readonly Row[]): readonly Row[] =>
    Array.from({ length: kills }, (_, round) => {
      const first = round % rows.length;
      return [...rows.slice(first), ...rows.slice(0, first)];
    }).flat();
  const restarts = ({ kind }: Row): boolean => kind === 'kill' || kind === 'stop';
  const turns = [own.filter((row) => !restarts(row)), own.filter(restarts)].flatMap(turnsOf);
  const trials = new Trials(subject);
  try {
    for (const row of turns) {
      const ms = await trials.run(row);
      const count = `${gaps.get(row)?.push(ms)}/${kills}`;
      const at = `${process.uptime().toFixed(1)} s`;
      console.log(`${at}, ${subject.title}: ${row.title}, ${count}: ${ms.toFixed(0)} ms`);
    }
  } finally {
    trials.close();
  }
  return gaps;
}

function formatTable(): string {
  const head = ['the leader is', ...columns.keys()];
  const body = rows.map((row) => [
    row.title,
    ...[...columns.values()].map((gaps) => cell(gaps.get(row))),
  ]);
  return [
    'Milliseconds without a successful write: the median, and in brackets the worst.',
    '',
    ...[head, head.map(() => '---'), ...body].map((cells) => `| ${cells.join(' | ')} |`),
    '',
  ].join('\n');
}

function cell(values: readonly number[] | undefined): string {
  if (values === undefined) return 'does not apply';
  return `${Math.round(percentile(values, 0.5, 'upper'))} (${Math.round(percentile(values, 1))})`;
}
