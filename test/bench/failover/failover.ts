/**
 * `make failover`: how long no write succeeds when the leader dies, at the default election
 * timeout. KILLS (default 20) is the number of kill -9 per column; half as many SIGTERMs follow.
 * COLUMNS_ONLY=go,up,secured,plain picks columns. A run of at least 20 kills writes its rows into
 * the table in docs/benchmarks.md; the other rows stay, marked with their own date.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { missingPeers } from '../../support/processes/peers.ts';
import { measuredBy, writeMarkedSection } from '../../support/text/marked-section.ts';
import { until } from '../../support/until.ts';
import { findLeader, goSubject, type Subject, upSubject } from './subjects.ts';
import { WriteGap } from './write-gap.ts';

const kills = Number(process.env['KILLS'] ?? 20);
const only = process.env['COLUMNS_ONLY']?.split(',');

const columns: readonly { key: string; start: () => Promise<Subject> }[] = [
  { key: 'up', start: () => upSubject('failover') },
  { key: 'secured', start: () => upSubject('secured') },
  { key: 'plain', start: () => upSubject('plain') },
  { key: 'go', start: goSubject },
];

type Row = { readonly title: string; readonly kill: number[]; readonly term: number[] };

const rows: Row[] = [];
for (const { key, start } of columns) {
  if (only !== undefined && !only.includes(key)) continue;
  const missing = missingPeers('etcd');
  if (key === 'go' && missing !== false) {
    console.log(`Go etcd: left out, ${missing}`);
    continue;
  }
  const subject = await start();
  try {
    rows.push(await measure(subject));
  } finally {
    await subject.close();
  }
}
const text = `${measuredBy(`KILLS=${kills} make failover`)}\n${formatTable(rows)}`;
console.log(`\n${text}`);
const page = 'docs/benchmarks.md';
if (kills >= 20) writeMarkedSection(page, 'failover', text + earlierRows());

/** The rows of the published table that this run has not measured. */
function earlierRows(): string {
  const [section = ''] = /failover:begin.*failover:end/s.exec(readFileSync(page, 'utf8')) ?? [];
  const [date = ''] = /\d{4}-\d\d-\d\d/.exec(section) ?? [];
  return [...section.matchAll(/^\| (.+) \((\d+)(?:, ([\d-]+))?\) +(\|.*)$/gm)]
    .filter(([, title]) => !rows.some((row) => row.title === title))
    .map(([, title, count, own = date, cells]) => `| ${title} (${count}, ${own}) ${cells}\n`)
    .join('');
}

async function measure(subject: Subject): Promise<Row> {
  const clients = subject.endpoints.map((endpoint) => subject.connect(endpoint, 10_000));
  const row: Row = { title: subject.title, kill: [], term: [] };
  const gap = new WriteGap(clients);
  try {
    for (let i = 0; i < kills; i += 1) row.kill.push(await measureOne(subject, 'SIGKILL', gap));
    for (let i = 0; i < Math.ceil(kills / 2); i += 1) {
      row.term.push(await measureOne(subject, 'SIGTERM', gap));
    }
  } finally {
    gap.stop();
    for (const client of clients) client.close();
  }
  return row;
}

async function measureOne(
  subject: Subject,
  signal: 'SIGKILL' | 'SIGTERM',
  gap: WriteGap,
): Promise<number> {
  await subject.whole();
  const leader = await until('the members agree on a leader', () => findLeader(subject));
  const before = gap.successCount;
  await until('writes flow', () => gap.successCount > before + 50);
  const killedMs = performance.now();
  subject.kill(leader, signal);
  // A write that was already on its way may still succeed; half a second of steady writes means
  // that a leader serves again.
  await until('writes flow again', async () => {
    const steadyFrom = gap.successCount;
    await sleep(500);
    const isSteady = gap.successCount > steadyFrom + 50;
    return isSteady && performance.now() - gap.lastSuccessMs < 100;
  });
  const longest = gap.longestGapMs(killedMs - 20);
  console.log(`${subject.title}: ${signal} ${longest.toFixed(0)} ms`);
  await sleep(Math.max(0, subject.paceMs - (performance.now() - killedMs)));
  return longest;
}

function formatTable(all: readonly Row[]): string {
  const lines = all.map(({ title, kill, term }) => {
    const cells = [median(kill), Math.max(...kill), median(term), Math.max(...term)];
    return `| ${title} (${kill.length}) | ${cells.map((ms) => ms.toFixed(0)).join(' | ')} |`;
  });
  return [
    'Milliseconds without a successful write; in brackets the number of kills.',
    '',
    '| | kill -9: median | worst | SIGTERM: median | worst |',
    '|---|---|---|---|---|',
    ...lines,
    '',
  ].join('\n');
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? NaN;
}
