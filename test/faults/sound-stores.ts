/** What every test that loads and hurts members asserts at its end. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { latin1Text } from '../../src/base/bytes.ts';
import { checkDir } from '../../src/etcd/db/damage/check.ts';
import { keyOf } from '../../src/etcd/state/mvcc/key-value.ts';
import { parseEtcdRevisionKey } from '../../src/etcd/state/mvcc/revision.ts';
import { type BboltFile, openBbolt } from '../../src/etcd/storage/snap/bbolt-reader.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { until } from '../support/until.ts';

/** A member's snapshot, with one line for each record. */
type Export = {
  /** The compaction marks, the last version and the small buckets: these differ while it lags. */
  readonly position: readonly string[];
  readonly versions: readonly string[];
  /** The keys that a restore would bring back. */
  readonly liveKeys: readonly string[];
};

const smallBuckets = ['alarm', 'auth', 'authRoles', 'authUsers', 'lease', 'members'];

/**
 * Asserts that the running members export the same records, and only keys that they serve. HashKV
 * would not see a version that a compaction missed. Then stops them, and runs `db check` on ours.
 * Nothing may write any more.
 */
export async function assertSoundStores(
  t: TestContext,
  all: readonly MemberProcess[],
): Promise<void> {
  const startMs = performance.now();
  const members = all.filter((member) => member.isRunning);
  assert.ok(members.length > 0, 'no member is running');
  const clients = members.map((member) => new EtcdClient(member.endpoint));
  let leads: boolean[];
  try {
    await assertSameExports(members, clients);
    const statuses = await Promise.all(clients.map((client) => client.status()));
    leads = statuses.map(({ leader, header }) => leader === header?.memberId);
  } finally {
    for (const client of clients) client.close();
  }
  // A member that stops makes a checkpoint, so that the check sees its newest state. The leader
  // goes last, or it would wait for a successor that is stopping too.
  await Promise.all(members.filter((_, i) => leads[i] === false).map((member) => member.stop()));
  await Promise.all(members.map((member) => member.stop()));
  for (const { name, config } of members) {
    if (!config.kind.startsWith('etcd-ts')) continue;
    const { findings } = await checkDir(config.dataDir, '');
    const damage = findings.described.filter(({ severity }) => severity === 'damage');
    assert.deepEqual(damage, [], `db check of ${name}`);
  }
  t.diagnostic(`exports and db check took ${Math.round(performance.now() - startMs)} ms`);
}

async function assertSameExports(
  members: readonly MemberProcess[],
  clients: readonly EtcdClient[],
): Promise<void> {
  const settled = async () => {
    const states = await Promise.all(
      members.map(async (member, i) => {
        const client = clients[i] as EtcdClient;
        // The linearizable read lets the member catch up first.
        const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), keysOnly: true };
        const { kvs, header } = await client.range(everything);
        const exported = await exportOf(member, client);
        const hashed = await client.hashKv(0);
        assert.equal(hashed.header?.revision, header?.revision, 'a late write');
        const served = kvs.map(({ key }) => latin1Text(key));
        return { name: member.name, served, hashKv: hashed.hash, ...exported };
      }),
    );
    for (const { name, position } of states) assert.deepEqual(position, states[0]?.position, name);
    return states;
  };
  const states = await until('all members have applied and compacted the same', settled, {
    pauseMs: 200,
  });
  for (const { name, served, liveKeys, versions, hashKv } of states) {
    assertSameLines(liveKeys, served, `the export of ${name} against the keys that it serves`);
    assertSameLines(versions, states[0]?.versions ?? [], `${name} against ${states[0]?.name}`);
    assert.equal(hashKv, states[0]?.hashKv, `HashKV of ${name}`);
  }
}

function assertSameLines(these: readonly string[], those: readonly string[], what: string): void {
  const onlyIn = (lines: readonly string[], others: ReadonlySet<string>): string[] =>
    lines.filter((line) => !others.has(line)).slice(0, 5);
  const [extra, missing] = [onlyIn(these, new Set(those)), onlyIn(those, new Set(these))];
  assert.deepEqual({ what, extra, missing }, { what, extra: [], missing: [] });
}

/** Throws while a compaction is running. */
async function exportOf(member: MemberProcess, client: EtcdClient): Promise<Export> {
  const path = `${member.config.logPath}.db`;
  writeFileSync(path, await client.snapshot());
  const file = openBbolt(path);
  try {
    return read(file);
  } finally {
    file.close();
    rmSync(path);
  }
}

function read(file: BboltFile): Export {
  const meta = new Map(
    Array.from(file.entries('meta'), ([key, value]) => [latin1Text(key), value]),
  );
  const [scheduled, finished] = ['scheduledCompactRev', 'finishedCompactRev'].map((name) => {
    const mark = meta.get(name);
    return mark === undefined ? -1 : parseEtcdRevisionKey(mark).main;
  });
  assert.equal(finished, scheduled, 'a compaction has not finished');
  const versions: string[] = [];
  const live = new Set<string>();
  for (const [revision, value] of file.entries('key')) {
    const { main, sub, tombstone } = parseEtcdRevisionKey(revision);
    const key = latin1Text(keyOf(value));
    versions.push(`${main}.${sub} ${tombstone ? 'delete' : 'put'} ${key} ${hash('sha1', value)}`);
    if (tombstone) live.delete(key);
    else live.add(key);
  }
  const small = smallBuckets.flatMap((name) =>
    Array.from(file.entries(name), (entry) => [name, ...entry.map(latin1Text)].join(' ')),
  );
  const position = [`compacted at ${finished}`, `ends with ${versions.at(-1)}`, ...small];
  return { position, versions, liveKeys: [...live] };
}
