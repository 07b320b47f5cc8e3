/** States that look odd, but that etcd's API, its tools or a crash make: none is damage. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import { noProgress } from '../../../base/progress.ts';
import type { InternalRaftRequestInit } from '../../../proto/generated/etcdserverpb.ts';
import { encodeKeyValue } from '../../../proto/generated/mvccpb.ts';
import { importBuckets } from '../../state/apply/state-import.ts';
import { exportBuckets } from '../../state/apply/state-transfer.ts';
import { finishedCompactKey, scheduledCompactKey } from '../../state/mvcc/compaction.ts';
import { etcdRevisionKey } from '../../state/mvcc/revision.ts';
import type { Backend, Entry } from '../../storage/backend/backend.ts';
import { dataName, prepareFile } from '../../storage/backend/lmdb/prepare-file.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { checkDir } from './check.ts';
import { checkTables, type TableStats } from './check-tables.ts';
import { Findings } from './findings.ts';

type Buckets = Readonly<Record<string, readonly Entry[]>>;

function assertSound(backend: Backend): TableStats {
  const findings = new Findings();
  const figures = backend.read((txn) => checkTables(txn, findings, noProgress));
  assert.deepEqual(findings.described, []);
  return figures;
}

async function imported(buckets: Buckets): Promise<Backend> {
  const backend = new MemoryBackend();
  const source = {
    buckets: () => Object.keys(buckets),
    entries: (name: string) => buckets[name] ?? [],
  };
  await importBuckets(backend, source, () => Promise.resolve());
  return backend;
}

/** What a snapshot of this store gives to another member. */
function snapshotOf(backend: Backend): Buckets {
  return backend.read((txn) =>
    Object.fromEntries(
      exportBuckets(txn).buckets.map(({ name, entries }) => [name, [...entries()]]),
    ),
  );
}

const user = (name: string) => ({ authUserAdd: { name, options: { noPassword: true } } });
const grant = (name: string, role: string) => ({ authUserGrantRole: { user: name, role } });
const key = utf8Bytes('k');
const longName = 'n'.repeat(3_000);
const byteOrderMark = '\ufeff';

const requests: Readonly<Record<string, readonly InternalRaftRequestInit[]>> = {
  'the role root without a record': [user('root'), grant('root', 'root'), { authEnable: {} }],
  'names too long for a key': [
    user(longName),
    { authRoleAdd: { name: longName } },
    grant(longName, longName),
  ],
  'names that differ in a byte order mark': [
    ...['r', `${byteOrderMark}r`].map((name) => ({ authRoleAdd: { name } })),
    ...['u', `${byteOrderMark}u`].flatMap((name) => [
      user(name),
      grant(name, 'r'),
      grant(name, `${byteOrderMark}r`),
    ]),
    { authRoleDelete: { role: 'r' } },
  ],
  'leases with the lowest and highest ids and TTLs': [-(2n ** 63n), -1n, 2n ** 63n - 1n].flatMap(
    (ID) => [
      { leaseGrant: { ID, TTL: ID === -1n ? -5 : 9_000_000_000 } },
      { put: { key: utf8Bytes(`${ID}`), lease: ID } },
      { put: { key: utf8Bytes(`${longName}${ID}`), lease: ID } },
    ],
  ),
  'an alarm of no member': [{ alarm: { action: 1, memberID: 0n, alarm: 1 } }],
  'a compaction of the empty store': [
    { compaction: { revision: 0 } },
    { compaction: { revision: 1 } },
  ],
  'a compaction at the deletion of the only key': [
    { put: { key } },
    { deleteRange: { key } },
    { compaction: { revision: 3 } },
    { put: { key } },
  ],
};

for (const [what, list] of Object.entries(requests)) {
  test(`${what}: sound, and after a snapshot too`, async () => {
    const backend = new MemoryBackend();
    const machine = new StateMachine(backend);
    for (const request of list) {
      const applied = machine.apply(request);
      assert.equal(applied.outcome.kind, 'answer');
      await applied.compaction?.done;
      assertSound(backend);
    }
    assertSound(await imported(snapshotOf(backend)));
  });
}

test('every step of a compaction is sound, and so is a snapshot of it', async () => {
  const backend = new MemoryBackend();
  let steps = 0;
  const rest = async (): Promise<void> => {
    steps += 1;
    assertSound(backend);
    const other = await imported(snapshotOf(backend));
    assertSound(other);
    await new StateMachine(other).restart();
    assertSound(other);
  };
  // A compaction ignores a rest that fails.
  const failures: unknown[] = [];
  const compactionBatch = {
    recordsMax: 1,
    sleepMs: 0,
    sleep: () => rest().catch((error: unknown) => void failures.push(error)),
  };
  const machine = new StateMachine(backend, { compactionBatch });
  for (let i = 0; i < 40; i++) {
    const one = utf8Bytes(i % 4 === 0 ? longName : `k${i % 4}`);
    machine.apply(i % 3 === 2 ? { deleteRange: { key: one } } : { put: { key: one } });
    const revision = machine.state.store.currentRevision - 2;
    if (i % 20 === 19) await machine.apply({ compaction: { revision } }).compaction?.done;
  }
  assert.deepEqual(failures, []);
  assert.ok(steps > 20);
});

const revisionKey = (main: number): Uint8Array => etcdRevisionKey(main, 0, false);
const firstPut: Entry = [
  revisionKey(2),
  encodeKeyValue({ key, createRevision: 2, modRevision: 2, version: 1 }),
];
const marks = (finished: number, scheduled: number): Entry[] => [
  [finishedCompactKey, revisionKey(finished)],
  [scheduledCompactKey, revisionKey(scheduled)],
];

test('etcd before 3.5.16 compacted the last revision away: sound, at that revision', async () => {
  const figures = assertSound(await imported({ key: [firstPut], meta: marks(9, 9) }));
  assert.equal(figures.lastRevision, 9);
});

test('a restore that bumped such a store by less than it had lost is sound', async () => {
  const bump: Entry = [revisionKey(5), emptyBytes];
  assertSound(await imported({ key: [firstPut, bump], meta: marks(9, 5) }));
});

test('the former cluster’s configuration, which etcdutl’s restore leaves, is sound', async () => {
  const entry = (name: string, json: string): Entry[] => [[utf8Bytes(name), utf8Bytes(json)]];
  const members = entry('7', '{"id":7,"peerURLs":["http://a:2380"]}');
  const meta = entry('confState', '{"voters":[1,2,3],"auto_leave":false}');
  assertSound(await imported({ members, meta }));
});

/** A power loss before the first checkpoint can leave anything in the store's file. */
async function youngMember(t: TestContext): Promise<DataDir> {
  const dir = new DataDir(mkdtempSync(join(tmpdir(), 'check-sound-')), '');
  t.after(() => rmSync(dir.root, { recursive: true }));
  await prepareFile({ dir: dir.statePath(0), disk: nodeDisk, log: silentLog });
  writeFileSync(join(dir.statePath(0), dataName), Buffer.alloc(20_000, 0xab));
  return dir;
}

test('before the first checkpoint only the log counts', async (t) => {
  const dir = await youngMember(t);
  const wal = await Wal.create(dir.wal, emptyBytes, nodeDisk, { segmentBytes: 4_096 });
  await wal.append([{ type: 0, term: 1, index: 1, data: emptyBytes }], undefined, true);
  await wal.close();
  const report = await checkDir(dir.root, '');
  assert.deepEqual([report.findings.described, report.wal?.lastIndex], [[], 1]);
  assert.ok((await checkDir(dir.root, '', 'file')).findings.isDamaged);
});

test('a first start that made no log leaves nothing to check', async (t) => {
  const dir = await youngMember(t);
  await assert.rejects(checkDir(dir.root, ''), /the store is empty and .* has no log/);
});
