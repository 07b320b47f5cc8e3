/** Go etcd reads the files that etcd-ts writes, and the other way round. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { utf8Bytes, utf8Text } from '../../src/base/bytes.ts';
import { silentLog } from '../../src/base/log.ts';
import { bucketStats } from '../../src/etcd/db/inspect/bucket-stats.ts';
import { nodeDisk } from '../../src/etcd/storage/file-system/node-disk.ts';
import { openBbolt } from '../../src/etcd/storage/snap/bbolt-reader.ts';
import {
  type BboltSource,
  planBbolt,
  streamBbolt,
} from '../../src/etcd/storage/snap/bbolt-writer.ts';
import { withTrailer, writeChunks } from '../../src/etcd/storage/snap/snapshot-file.ts';
import { type OpenedWal, Wal } from '../../src/etcd/storage/wal/wal.ts';
import { encodeInternalRaftRequest } from '../../src/proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../src/proto/generated/mvccpb.ts';
import { freePort } from '../support/network/ports.ts';
import { MemberProcess } from '../support/processes/member-process.ts';
import { missingPeers, peerProgram } from '../support/processes/peers.ts';
import { keyBucket, makeEtcdDataDir, memberId } from '../support/storage/etcd-data-dir.ts';

const skip = missingPeers('etcd', 'etcdctl', 'etcdutl');

function folder(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'formats-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

function run(program: 'etcdctl' | 'etcdutl', args: readonly string[]): string {
  return execFileSync(peerProgram(program), [...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

test('etcdutl accepts a database of 100,000 keys and computes the same hash', {
  skip,
}, async (t) => {
  const dir = folder(t);
  const source: BboltSource = {
    buckets: [
      { name: 'meta', entries: () => [] },
      { name: 'key', entries: () => keyBucket(100_000) },
    ],
  };
  const plan = planBbolt(source);
  const path = join(dir, 'ours.db');
  await writeChunks(nodeDisk, path, withTrailer(streamBbolt(source, plan)));
  const status = JSON.parse(run('etcdutl', ['snapshot', 'status', path, '-w=json']));
  assert.equal(status.hash, bucketStats(source).hash);
  assert.equal(status.revision, 100_001);
  assert.equal(status.totalKey, 100_000);
  assert.equal(status.totalSize, plan.sizeBytes);

  run('etcdutl', ['snapshot', 'restore', path, `--data-dir=${join(dir, 'data')}`]);
  const restored = openBbolt(join(dir, 'data/member/snap/db'));
  const expected = keyBucket(100_000)[Symbol.iterator]();
  let count = 0;
  for (const [key, value] of restored.entries('key')) {
    const next = expected.next().value as readonly [Uint8Array, Uint8Array];
    assert.ok(Buffer.from(key).equals(next[0]) && Buffer.from(value).equals(next[1]));
    count += 1;
  }
  assert.equal(count, 100_000);
  restored.close();
});

for (const kind of ['etcd', 'etcd-3.6'] as const) {
  test(
    `the real ${kind} starts on a log and a database of ours, and we read what it made of them`,
    {
      skip: missingPeers(kind, 'etcdctl', 'etcdutl'),
    },
    (t) => moveToEtcdAndBack(t, kind),
  );
}

async function moveToEtcdAndBack(t: TestContext, kind: 'etcd' | 'etcd-3.6'): Promise<void> {
  const dir = folder(t);
  const member = new MemberProcess({
    kind,
    name: 'ours',
    dataDir: join(dir, 'data'),
    logPath: join(dir, 'log'),
    clientPort: await freePort(),
    peerPort: await freePort(),
    flags: [],
  });
  const { dataDir } = member.config;
  await makeEtcdDataDir({ dataDir, peerUrl: member.peerUrl, keys: 3 });
  member.start(`ours=${member.peerUrl}`, 'new');
  t.after(() => member.stop());
  await member.ready();
  const etcdctl = (...args: readonly string[]): string =>
    run('etcdctl', [`--endpoints=${member.endpoint}`, ...args]);
  assert.equal(etcdctl('get', 'b', '--rev=3').slice(0, 6), 'b\n1111');
  for (let i = 0; i < 5; i += 1) etcdctl('put', 'new', `value ${i}`);
  const members = JSON.parse(etcdctl('member', 'list', '-w=json').replace(/:(\d{16,})/g, ':"$1"'));
  assert.equal(BigInt(members.members[0].ID), memberId);
  await member.stop();

  const walDir = join(member.config.dataDir, 'member/wal');
  const log = await Wal.open(walDir, { index: 1, term: 1 }, nodeDisk, silentLog);
  const written = log.entries.filter((entry) => utf8Text(entry.data).includes('value '));
  assert.equal(written.length, 5);
  assert.equal(log.entries.at(-1)?.index, log.hardState.commit);
  assert.deepEqual(
    log.snapshots.map((s) => s.index),
    [0, 1],
  );

  await appendPuts(log);
  const last = readdirSync(walDir).findLast((name) => name.startsWith('0000000000000002'));
  assert.ok(statSync(join(walDir, last ?? 'none')).size < 8_000_000, 'the last segment has grown');

  const db = openBbolt(join(member.config.dataDir, 'member/snap/db'));
  const values = [...db.entries('key')].map(([, value]) => utf8Text(decodeKeyValue(value).value));
  assert.deepEqual(
    values.slice(3),
    [0, 1, 2, 3, 4].map((i) => `value ${i}`),
  );
  assert.ok(db.buckets().includes('authUsers'));
  db.close();

  member.start(`ours=${member.peerUrl}`, 'new');
  await member.ready();
  assert.equal(etcdctl('get', 'appended', '--print-value-only'), 'by us\n');
  await member.stop();
  // Migration scans the whole log for anything newer than the target version.
  const target = kind === 'etcd' ? '3.6' : '3.5';
  run('etcdutl', ['migrate', `--data-dir=${member.config.dataDir}`, `--target-version=${target}`]);
}

/**
 * Appends puts, as a member would, to the log that Go etcd wrote. The large ones leave segments
 * that have grown without zeros: a closed one, and the last.
 */
async function appendPuts({ wal, entries, hardState }: OpenedWal): Promise<void> {
  let index = entries.at(-1)?.index ?? 0;
  for (const value of [...Array(70).fill(new Uint8Array(500_000).fill(1)), utf8Bytes('by us')]) {
    index += 1;
    const put = { key: utf8Bytes('appended'), value };
    const data = encodeInternalRaftRequest({ header: { ID: BigInt(index) }, put });
    const state = { ...hardState, commit: index };
    await wal.append([{ type: 0, term: hardState.term, index, data }], state, true);
  }
  await wal.close();
}
