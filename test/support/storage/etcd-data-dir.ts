/** Builds a stopped Go etcd's data directory, so that tests need no real etcd. */
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { nodeDisk } from '../../../src/etcd/storage/file-system/node-disk.ts';
import {
  type BboltSource,
  planBbolt,
  streamBbolt,
} from '../../../src/etcd/storage/snap/bbolt-writer.ts';
import { writeSnapFile } from '../../../src/etcd/storage/snap/snap-file.ts';
import { writeChunks } from '../../../src/etcd/storage/snap/snapshot-file.ts';
import { encodeStoreV2 } from '../../../src/etcd/storage/snap/store-v2.ts';
import { Wal } from '../../../src/etcd/storage/wal/wal.ts';
import {
  encodeInternalRaftRequest,
  encodeMetadata,
  type InternalRaftRequestInit,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { encodeKeyValue } from '../../../src/proto/generated/mvccpb.ts';
import { encodeConfChange } from '../../../src/proto/generated/raftpb.ts';

export const memberId = 0x8e9e05c52164694dn;
const clusterId = 0xcdf818194e3a8c32n;

export type EtcdDataDir = {
  readonly dataDir: string;
  readonly walDir?: string;
  readonly peerUrl?: string;
  /** The number of keys in the database, starting at revision 2. */
  readonly keys: number;
  /** The last log entry applied to the database. */
  readonly appliedIndex?: number;
  /** The database lacks that entry's term, as before etcd 3.5. */
  readonly hasNoTerm?: boolean;
  /** Adds etcd 3.5's defects: a voter stored as a learner, and a removed member still listed. */
  readonly hasWrongMembers?: boolean;
  /** Makes it a database of etcd 3.7 that has these learners too. */
  readonly learners?: readonly number[];
  /** The number of later puts (`logged-1` and so on) that exist only in the log. */
  readonly loggedPuts?: number;
  /** The cluster's version, which only the log has. */
  readonly loggedVersion?: string;
  /** Further entries, at the end of the log. */
  readonly logged?: readonly { readonly type: number; readonly data: Uint8Array }[];
  /** The database has no members, and the term and storage version of the snapshot's cluster. */
  readonly isRestoredByOldEtcdctl?: boolean;
};

/** Like etcdutl's restore: one voter, added by the log's first entry. */
export async function makeEtcdDataDir(options: EtcdDataDir): Promise<void> {
  const { dataDir, peerUrl = 'http://127.0.0.1:2380', keys } = options;
  const walDir = options.walDir ?? join(dataDir, 'member/wal');
  const snap = join(dataDir, 'member/snap');
  for (const folder of [snap, dirname(walDir)]) mkdirSync(folder, { recursive: true, mode: 0o700 });
  const member = { id: memberId, name: 'ours', peerUrls: [peerUrl], clientUrls: [] };
  const json = `{"id":${memberId},"peerURLs":["${peerUrl}"],"name":"ours"}`;
  const confState = { voters: [memberId], learners: [], votersOutgoing: [], learnersNext: [] };
  await makeLog(walDir, json, options);

  const body = encodeStoreV2([{ ...member, isLearner: false }], [], undefined);
  const snapshot = { data: body, metadata: { index: 1, term: 1, confState } };
  await writeSnapFile(snap, snapshot, nodeDisk);

  const isOld = options.isRestoredByOldEtcdctl === true;
  const term = Buffer.from(isOld ? '0000000000000005' : '0000000000000001', 'hex');
  const applied = Buffer.alloc(8);
  applied.writeBigUInt64BE(BigInt(options.appliedIndex ?? 1));
  const id = utf8Bytes(memberId.toString(16));
  const members: [Uint8Array, Uint8Array][] = options.hasWrongMembers
    ? [
        [utf8Bytes('2a'), utf8Bytes('{"id":42,"peerURLs":["http://gone:2380"],"name":"gone"}')],
        [id, utf8Bytes(json.replace('}', ',"isLearner":true}'))],
      ]
    : [[id, utf8Bytes(json)]];
  for (const learner of options.learners ?? []) {
    const record = `{"id":${learner},"peerURLs":["http://m${learner}:2380"],"isLearner":true}`;
    members.unshift([utf8Bytes(learner.toString(16)), utf8Bytes(record)]);
  }
  members.sort(([a], [b]) => Buffer.compare(a, b));
  const hasVersion = isOld || options.learners !== undefined;
  const source: BboltSource = {
    buckets: [
      { name: 'cluster', entries: () => [] },
      { name: 'key', entries: () => keyBucket(keys) },
      { name: 'members', entries: () => (isOld ? [] : members) },
      { name: 'members_removed', entries: () => [] },
      {
        name: 'meta',
        entries: () => [
          [utf8Bytes('consistent_index'), applied],
          ...(hasVersion ? [[utf8Bytes('storageVersion'), utf8Bytes('3.7.0')] as const] : []),
          ...(options.hasNoTerm ? [] : [[utf8Bytes('term'), term] as const]),
        ],
      },
    ],
  };
  const chunks = streamBbolt(source, planBbolt(source));
  await writeChunks(nodeDisk, join(snap, 'db'), chunks);
}

async function makeLog(
  walDir: string,
  memberJson: string,
  { loggedPuts = 0, loggedVersion, logged = [] }: EtcdDataDir,
): Promise<void> {
  const metadata = encodeMetadata({ NodeID: memberId, ClusterID: clusterId });
  const context = utf8Bytes(memberJson);
  const change = encodeConfChange({ type: 0, nodeId: memberId, context });
  const confState = { voters: [memberId], learners: [], votersOutgoing: [], learnersNext: [] };
  const wal = await Wal.create(walDir, metadata, nodeDisk, { segmentBytes: 64 * 1024 });
  const first = { type: 1, term: 1, index: 1, data: change };
  await wal.append([first], { term: 1, vote: memberId, commit: 1 }, true);
  await wal.saveSnapshot({ index: 1, term: 1, confState: { ...confState, autoLeave: false } });
  const requests: InternalRaftRequestInit[] = Array.from({ length: loggedPuts }, (_, i) => ({
    put: { key: utf8Bytes(`logged-${i + 1}`), value: utf8Bytes('in the log') },
  }));
  if (loggedVersion !== undefined) requests.push({ clusterVersionSet: { ver: loggedVersion } });
  const entries = requests.map((request, i) => {
    const data = encodeInternalRaftRequest({ header: { ID: BigInt(i + 1) }, ...request });
    return { type: 0, term: 1, index: i + 2, data };
  });
  for (const entry of logged) entries.push({ ...entry, term: 1, index: entries.length + 2 });
  if (entries.length > 0) await wal.append(entries, undefined, true);
  await wal.close();
}

function revision(main: number): Buffer {
  const bytes = Buffer.alloc(17);
  bytes.writeBigUInt64BE(BigInt(main));
  bytes[8] = 0x5f;
  return bytes;
}

export function* keyBucket(count: number): Iterable<readonly [Uint8Array, Uint8Array]> {
  for (let i = 0; i < count; i += 1) {
    // One-byte keys, empty values, values of 100 bytes, and some that need 37 pages of their own.
    const key = utf8Bytes(i < 26 ? String.fromCharCode(97 + i) : `key-${i}`);
    const value = Buffer.alloc(i % 5000 === 27 ? 150_000 : i % 7 === 0 ? 0 : 100, `${i}`);
    const main = i + 2;
    const kv = { key, value, createRevision: main, modRevision: main, version: 1 };
    yield [revision(main), encodeKeyValue(kv)];
  }
}
