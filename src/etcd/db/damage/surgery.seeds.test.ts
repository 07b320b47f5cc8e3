import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import {
  makeSampleState,
  openState,
  pagesWithHeader,
} from '../../../../test/support/storage/sample-state.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import { seededRandom } from '../../../base/random.ts';
import { limits } from '../../config/limits.ts';
import { exportBuckets } from '../../state/apply/state-transfer.ts';
import { scheduledCompactKey } from '../../state/mvcc/compaction.ts';
import { historyKey } from '../../state/mvcc/revision.ts';
import type { Changes } from '../../storage/backend/backend.ts';
import { LmdbBackend } from '../../storage/backend/lmdb/lmdb-backend.ts';
import { childAt, isLeaf, keyCountOf, nodeAt } from '../../storage/backend/lmdb/lmdb-page.ts';
import { pageBytes } from '../../storage/backend/lmdb/prepare-file.ts';
import { WriteBehindBackend } from '../../storage/backend/write-behind/write-behind.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { runDb } from '../db.ts';
import { checkDir } from './check.ts';
import { LmdbFile } from './lmdb-file.ts';
import { LmdbReads } from './lmdb-reads.ts';

const seed = testSeed();
const root = mkdtempSync(join(tmpdir(), 'db-surgery-'));
const sample = join(root, 'sample');

before(async () => {
  console.log(`db surgery seed ${seed}`);
  await makeSampleState(sample, seed);
});
after(() => rmSync(root, { recursive: true }));

const data = (dir: string): string => join(dir, 'state.lmdb');
const compactionKey = Buffer.from(scheduledCompactKey).toString('hex');
let copies = 0;
const newDir = (): string => join(root, `dir-${copies++}`);

async function surgery(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  let out = '';
  let err = '';
  const code = await runDb(['surgery', ...argv], {
    out: { write: (text) => (out += text) },
    err: { write: (text) => (err += text) },
  });
  return { code, out, err };
}

/** All of etcd's buckets, with every version of every key. */
function contents(dir: string): string[] {
  const file = new LmdbFile(data(dir));
  const [meta] = file.metas;
  assert.ok(meta);
  const lines: string[] = [];
  for (const { name, entries } of exportBuckets(new LmdbReads(file, meta)).buckets) {
    for (const [key, value] of entries()) {
      const digest = createHash('sha256').update(value).digest('hex').slice(0, 16);
      lines.push(`${name} ${Buffer.from(key).toString('hex')} ${digest}`);
    }
  }
  file.close();
  return lines;
}

function rootOf(dir: string, table: string): number {
  const file = new LmdbFile(data(dir));
  const [meta] = file.metas;
  assert.ok(meta);
  const number = new LmdbReads(file, meta).root(table)?.page;
  file.close();
  assert.ok(number !== undefined, table);
  return number;
}

/** A copy of the sample with zeros in these pages. */
function damagedAt(numbers: readonly number[]): string {
  const dir = newDir();
  cpSync(sample, dir, { recursive: true });
  const bytes = readFileSync(data(dir));
  for (const number of numbers) bytes.fill(0, number * pageBytes, (number + 1) * pageBytes);
  writeFileSync(data(dir), bytes);
  return dir;
}

test('surgery never changes its input or overwrites existing output', async () => {
  const withoutOutput = await surgery('rebuild-derived', sample);
  assert.equal(withoutOutput.code, 1);
  assert.match(withoutOutput.err, /--output is needed/);
  const onItself = await surgery('rebuild-derived', sample, '--output', sample);
  assert.match(onItself.err, /already exists/);
  const link = newDir();
  symlinkSync(join(root, 'nowhere'), link);
  const onLink = await surgery('rebuild-derived', sample, '--output', link);
  assert.match(onLink.err, /already exists/);
  assert.ok(lstatSync(link).isSymbolicLink());
});

test('rebuild-derived on an intact store loses nothing', async () => {
  const output = newDir();
  const { code, out, err } = await surgery('rebuild-derived', sample, '--output', output);
  assert.deepEqual([code, err], [0, ''], `seed ${seed}`);
  assert.match(out, /^entries lost: none$/m);
  assert.deepEqual(contents(output), contents(sample));
  assert.deepEqual(
    readdirSync(output).filter((name) => !name.endsWith('-lock')),
    ['checkpoint', 'state.lmdb'],
  );
});

test('every derived table can be lost and rebuilt', async () => {
  for (const table of ['index', 'index_long', 'graves', 'lease_keys']) {
    const cleared = newDir();
    const first = await surgery('clear-table', sample, table, '--output', cleared);
    assert.equal(first.code, 2, `${table}: ${first.out}${first.err}`);
    assert.match(first.out, new RegExp(`lost: table ${table}: cleared, with \\d+ entr(y|ies)`));
    const output = newDir();
    const second = await surgery('rebuild-derived', cleared, '--output', output);
    assert.equal(second.code, 0, `${table}, seed ${seed}: ${second.out}`);
    assert.deepEqual(contents(output), contents(sample));
  }
});

test('surgery brings no deleted key back, and lets no start take live keys for deleted', async () => {
  /** A store as 0.2.0 compacted it. With an orphan, it has missed a version of the key `gone`. */
  const oldStore = async (hasOrphan: boolean): Promise<string> => {
    const dir = newDir();
    const backend = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
    const machine = new StateMachine(backend);
    machine.apply({ put: { key: utf8Bytes('gone') } });
    const record = backend.read((txn) => txn.get('history', historyKey(2, 0))) as Uint8Array;
    machine.apply({ deleteRange: { key: utf8Bytes('gone') } });
    machine.apply({ put: { key: utf8Bytes('live') } });
    await machine.apply({ compaction: { revision: 4 } }).compaction?.done;
    backend.write((txn) => {
      if (hasOrphan) txn.put('history', historyKey(2, 0), record);
      txn.delete('local', utf8Bytes('sweptRev'));
    });
    await backend.close();
    return dir;
  };
  const refused = await surgery('rebuild-derived', await oldStore(true), '--output', newDir());
  assert.match(refused.err, /versions of deleted keys, which surgery would bring back/);
  const [cleared, rebuilt] = [newDir(), newDir()];
  await surgery('clear-table', await oldStore(false), 'index', '--output', cleared);
  const started = await LmdbBackend.open({ dir: cleared, disk: nodeDisk, log: silentLog });
  await new StateMachine(started).state.store.resumeCompaction();
  await started.close();
  assert.equal((await surgery('rebuild-derived', cleared, '--output', rebuilt)).code, 0);
  assert.equal((await checkDir(rebuilt, '')).tables?.keys, 1);
});

test('a damaged page of the index loses no data', async () => {
  const dir = damagedAt([rootOf(sample, 'index')]);
  assert.equal((await checkDir(dir, '')).findings.isDamaged, true);
  const output = newDir();
  const { code, out } = await surgery('rebuild-derived', dir, '--output', output);
  assert.equal(code, 0, out);
  assert.deepEqual(contents(output), contents(sample));
});

test('unreadable data is named and refused, unless skipping it is requested', async () => {
  const dir = damagedAt([rootOf(sample, 'history')]);
  const output = newDir();
  const refused = await surgery('rebuild-derived', dir, '--output', output);
  assert.equal(refused.code, 1);
  assert.match(refused.err, /table history, page \d+.*--skip-damaged/);
  assert.equal(existsSync(output), false);
  const { out } = await surgery('rebuild-derived', dir, '--output', output, '--skip-damaged');
  assert.match(out, /lost: table history, page \d+: keys from the beginning to the end/);
  assert.match(out, /entries lost: \d+ of history/);
});

test('a damaged history keeps all other versions, with consistent tables', async () => {
  const random = seededRandom(seed);
  const pages = pagesWithHeader(sample);
  for (let round = 0; round < rounds(4); round++) {
    const dir = damagedAt([pages[random.below(pages.length)] as number]);
    const output = newDir();
    const { out, err } = await surgery(
      'rebuild-derived',
      dir,
      '--output',
      output,
      '--skip-damaged',
      '-w',
      'json',
    );
    // Without the table of tables there is nothing to copy.
    if (err.includes('table of tables')) continue;
    const { lostEntries } = JSON.parse(out) as { lostEntries: Record<string, number> };
    const kept = new Set(contents(sample));
    for (const line of contents(output)) {
      // A bump's record has no value, and this is the hash of none.
      const isBump = 'history' in lostEntries && /^key \w+ e3b0c44298fc1c14/.test(line);
      const isRoot = 'authUsers' in lostEntries && line.startsWith('authUsers 726f6f74 ');
      const isMadeUp =
        isBump || isRoot || line.startsWith('auth ') || line.startsWith(`meta ${compactionKey} `);
      assert.ok(kept.has(line) || isMadeUp, `seed ${seed}: ${line} ${err}`);
    }
    const report = await checkDir(output, '');
    const kinds = [...report.findings.counts.keys()];
    const structural = [
      'page',
      'reference',
      'used-twice',
      'count',
      'free-and-used',
      'index-record',
    ];
    assert.deepEqual(
      kinds.filter((kind) => structural.includes(kind)),
      [],
      `seed ${seed}`,
    );
    if (Object.keys(lostEntries).length === 0) {
      assert.deepEqual(contents(output), contents(sample), `seed ${seed}`);
    }
    rmSync(dir, { recursive: true });
    rmSync(output, { recursive: true });
  }
});

test('without the table of tables only the previous state can be recovered', async () => {
  const file = new LmdbFile(data(sample));
  const number = file.metas[0]?.tables.page ?? 0;
  file.close();
  const output = newDir();
  const { code, err } = await surgery(
    'rebuild-derived',
    damagedAt([number]),
    '--output',
    output,
    '--skip-damaged',
  );
  assert.equal(code, 1);
  assert.match(err, /the table of tables cannot be read; surgery revert-meta may help/);
  assert.equal(existsSync(output), false);
});

function leavesBelow(file: LmdbFile, number: number): number[] {
  const page = file.page(number);
  if (isLeaf(page)) return [number];
  const elements = Array.from({ length: keyCountOf(page) }, (_, i) => i);
  return elements.flatMap((i) => leavesBelow(file, childAt(page, nodeAt(page, i))));
}

test('clear-page leaves out one page and reports its key range', async () => {
  const file = new LmdbFile(data(sample));
  const [meta] = file.metas;
  assert.ok(meta);
  // Pick a history leaf, because a free list leaf holds no data to lose.
  const [leaf] = leavesBelow(file, rootOf(sample, 'history')).filter(
    (page) => keyCountOf(file.page(page)) > 1,
  );
  assert.ok(leaf !== undefined);
  file.close();
  const output = newDir();
  const { out } = await surgery('clear-page', sample, String(leaf), '--output', output);
  assert.match(out, new RegExp(`lost: table .*, page ${leaf}: keys from .* to .*: cleared`));
  assert.match(out, /entries lost: \d+ of /);
  // The free list is never copied.
  assert.ok(meta.freeList.page !== undefined);
  const none = newDir();
  const { err } = await surgery('clear-page', sample, `${meta.freeList.page}`, '--output', none);
  assert.match(err, /holds no table data to clear/);
  assert.ok(!existsSync(none));
});

test('clear-page with a range leaves out these elements only', async () => {
  const members = rootOf(sample, 'authUsers');
  const output = newDir();
  const { out, code } = await surgery(
    'clear-page',
    sample,
    String(members),
    '--from',
    '0',
    '--to',
    '0',
    '--output',
    output,
  );
  assert.match(out, /entries lost: 1 of authUsers/);
  assert.equal(code, 0);
  const kept = new Set(contents(output));
  const lost = contents(sample).filter((line) => !kept.has(line));
  assert.equal(lost.length, 1);
  assert.match(lost[0] ?? '', /^authUsers /);
});

test('revert-meta goes back by one transaction and opens', async () => {
  const file = new LmdbFile(data(sample));
  const [newest, previous] = file.metas;
  file.close();
  assert.ok(newest && previous);
  const dir = damagedAt([newest.tables.page ?? 0]);
  const output = newDir();
  const { code, out } = await surgery('revert-meta', dir, '--output', output);
  assert.equal(code, 0, out);
  assert.match(out, new RegExp(`store: transaction ${previous.transaction},`));
  const backend = await openState(output);
  backend.write((txn) => txn.put('local', Buffer.from('test'), Buffer.from('1')));
  await backend.close();
  assert.equal((await checkDir(output, '')).findings.isDamaged, false);
});

test('revert-meta goes back to the checkpoint', async () => {
  const dir = newDir();
  cpSync(sample, dir, { recursive: true });
  const checkpoint = readFileSync(join(dir, 'checkpoint'));
  const backend = await openState(dir);
  backend.write((txn) => txn.put('local', Buffer.from('later'), Buffer.from('1')));
  await backend.close();
  writeFileSync(join(dir, 'checkpoint'), checkpoint);
  const output = newDir();
  const { code } = await surgery('revert-meta', dir, '--to', 'checkpoint', '--output', output);
  assert.equal(code, 0);
  assert.deepEqual(contents(output), contents(sample));
});

/** The sample after a kill between the parts of a commit, with its checkpoint file lost. */
async function killedWithinCommit(partsCommitted: number): Promise<string> {
  const [dir, killed] = [newDir(), newDir()];
  cpSync(sample, dir, { recursive: true });
  const below = await openState(dir);
  const commit = below.commit.bind(below);
  below.commit = (parts, isWhole) => {
    function* watched(): Iterable<Changes> {
      let count = 0;
      for (const part of parts) {
        if (count++ === partsCommitted) cpSync(data(dir), data(killed));
        yield part;
      }
    }
    return commit(watched(), isWhole);
  };
  const backend = new WriteBehindBackend(below, new ManualClock());
  const machine = new StateMachine(backend);
  for (let i = 0; i < 1.25 * limits.commit.partChangesMax; i++) {
    machine.apply({ put: { key: Buffer.from(`key/${String(i).padStart(4, '0')}`), lease: 1n } });
  }
  await backend.close();
  return killed;
}

test('a commit that is only partly in the file is found, and taken back whole', async () => {
  for (const partsCommitted of [1, 2]) {
    const dir = await killedWithinCommit(partsCommitted);
    assert.equal((await checkDir(dir, '')).findings.counts.get('partial'), 1);
    const cleared = await surgery('clear-table', dir, 'alarm', '--output', newDir());
    assert.match(cleared.err, /only partly in the file: run surgery rebuild-derived first/);
    for (const command of ['rebuild-derived', 'revert-meta']) {
      const output = newDir();
      const { code, out, err } = await surgery(command, dir, '--output', output);
      assert.deepEqual([code, err], [0, ''], out);
      assert.deepEqual(contents(output), contents(sample));
    }
  }
});

test('taking a partial commit back refuses to drop unreadable history', async () => {
  const dir = await killedWithinCommit(2);
  const bytes = readFileSync(data(dir));
  const top = bytes.subarray(rootOf(dir, 'history') * pageBytes);
  const page = childAt(top, nodeAt(top, 0));
  writeFileSync(data(dir), bytes.fill(0, page * pageBytes, (page + 1) * pageBytes));
  const { code, err } = await surgery('revert-meta', dir, '--output', newDir());
  assert.equal(code, 1);
  assert.match(err, /cannot be read .*: surgery rebuild-derived --skip-damaged leaves them out/);
});

test('wrong arguments are refused with a message', async () => {
  const rows: readonly [string[], RegExp][] = [
    [['clear-table', sample, 'keys', '--output', 'x'], /TABLE is one of meta, lease/],
    [['clear-page', sample, 'one', '--output', 'x'], /PAGE is a whole number, not "one"/],
    [['clear-page', sample, '1', '--output', 'x'], /page 1 is outside the store's pages, 2 to \d+/],
    [
      ['clear-page', sample, '9999999', '--output', 'x'],
      /page 9999999 is outside the store's pages/,
    ],
    [
      ['clear-page', sample, '5', '--from', '9', '--to', '3', '--output', 'x'],
      /--from 9 is greater than --to 3/,
    ],
    [
      ['revert-meta', sample, '--to', 'now', '--output', 'x'],
      /--to is one of previous, checkpoint/,
    ],
    [['rebuild-derived', sample, '--meta', 'x', '--output', 'x'], /--meta is one of auto, file/],
    [['rebuild-derived', root, '--output', 'x'], /is not a data directory of etcd-ts/],
  ];
  for (const [argv, words] of rows) {
    const { code, err } = await surgery(...argv);
    assert.equal(code, 1);
    assert.match(err, words);
    assert.ok(!existsSync('x'));
  }
});

test('a running member’s state folder is refused, like its data directory', async () => {
  const dir = newDir();
  const state = join(dir, 'member', 'state', '0');
  cpSync(sample, state, { recursive: true });
  const lock = await nodeDisk.lock(join(dir, 'member', 'lock'));
  const { code, err } = await surgery('rebuild-derived', state, '--output', newDir());
  assert.equal(code, 1);
  assert.match(err, /a running member is using /);
  await assert.rejects(checkDir(state, ''), /a running member is using /);
  await lock.release();
  assert.equal((await checkDir(state, '')).findings.isDamaged, false);
});
