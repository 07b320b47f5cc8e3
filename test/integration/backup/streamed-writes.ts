/** Helpers for random writes, streams, and comparing restores with the source. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import type { Random } from '../../../src/base/random.ts';
import {
  decodeCompactionResponse,
  decodeLeaseGrantResponse,
  decodeTxnResponse,
  encodeCompactionRequest,
  encodeLeaseGrantRequest,
  encodeTxnRequest,
  type RequestOpInit,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import type { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { patience } from './backup-commands.ts';

/** The source cluster's state at one revision. */
export type Truth = {
  readonly revision: number;
  readonly compactRevision: number;
  readonly hash: number;
  readonly kvs: unknown;
};

export function startStream(
  endpoints: string,
  place: string,
  ...flags: readonly string[]
): RunningCommand {
  const args = ['backup', 'stream', `--endpoints=${endpoints}`, '--max-lag=1s', place, ...flags];
  return new RunningCommand(etcdTs, args);
}

/** The last stored revision; 0 if there are no files. */
export function writtenRevision(place: string): number {
  const names = existsSync(place) ? readdirSync(place) : [];
  return Math.max(0, ...names.map((name) => Number(/\.\d+-(\d+)\..*\.gz$/.exec(name)?.[1] ?? 0)));
}

export async function untilWritten(place: string, revision: number): Promise<void> {
  await until(`revision ${revision} is in ${place}`, () => writtenRevision(place) >= revision);
}

/** Revision 0: the current one. */
export async function truthAt(
  world: DbWorld,
  { endpoint }: MemberProcess,
  revision: number,
): Promise<Truth> {
  const client = new EtcdClient(endpoint);
  try {
    const to = [`--endpoints=${endpoint}`, ...patience, '-w=json'];
    const got = await world.run('etcdctl', ...to, 'get', '', '--prefix', `--rev=${revision}`);
    const { kvs } = JSON.parse(got) as { kvs: unknown };
    const { hash, compactRevision } = await client.hashKv(revision);
    return { revision, compactRevision, hash, kvs };
  } finally {
    client.close();
  }
}

export async function txn(client: EtcdClient, success: readonly RequestOpInit[]): Promise<number> {
  const request = encodeTxnRequest({ success });
  const answer = await client.call('/etcdserverpb.KV/Txn', request, decodeTxnResponse);
  return answer.header?.revision ?? 0;
}

export async function compact(client: EtcdClient, revision: number): Promise<void> {
  const request = encodeCompactionRequest({ revision, physical: true });
  await client.call('/etcdserverpb.KV/Compact', request, decodeCompactionResponse);
}

export async function grant(client: EtcdClient, TTL: number): Promise<bigint> {
  const request = encodeLeaseGrantRequest({ TTL, ID: 0n });
  const { ID } = await client.call(
    '/etcdserverpb.Lease/LeaseGrant',
    request,
    decodeLeaseGrantResponse,
  );
  return ID;
}

/** Generates puts and deletes on distinct keys, as etcd requires within a transaction. */
export function randomChanges(random: Random, lease: bigint): RequestOpInit[] {
  const operations: RequestOpInit[] = [];
  const keys = Array.from({ length: 40 }, (_, i) => i).filter(() => random.below(12) === 0);
  for (const i of keys.length === 0 ? [random.below(40)] : keys) {
    const key = i === 7 ? Buffer.of(0xff, 0, i) : Buffer.from(`key ${String(i).padStart(2, '0')}`);
    const size = random.below(20) === 0 ? 200_000 : random.below(60);
    const value = Buffer.alloc(size, random.below(2) === 0 ? `v${i}é` : Buffer.of(0x80 + i));
    const isDeleted = random.below(4) === 0;
    const attached = random.below(4) === 0 ? lease : 0n;
    operations.push(
      isDeleted ? { requestDeleteRange: { key } } : { requestPut: { key, value, lease: attached } },
    );
  }
  return operations;
}

/** Restores the revision and compares all keys, and HashKV if it is comparable. */
export async function assertRestores(
  world: DbWorld,
  place: string,
  truth: Truth,
  how = `--to-revision=${truth.revision}`,
): Promise<void> {
  const member = await world.member('etcd-ts', `restored-${truth.revision}-${Date.now()}`);
  await world.run(
    'etcd-ts',
    'backup',
    'restore',
    place,
    ...how.split(' '),
    '--bump-revision=0',
    ...world.restoreFlags(member),
  );
  await world.start(member);
  const client = new EtcdClient(member.endpoint);
  try {
    const before = await truthAt(world, member, 0);
    assert.deepEqual(before.kvs, truth.kvs, `keys at revision ${truth.revision}`);
    assert.equal((await client.status()).header?.revision, truth.revision);
    if (before.compactRevision < truth.compactRevision) {
      await compact(client, truth.compactRevision);
    }
    const after = await truthAt(world, member, truth.revision);
    // The snapshot may include a compaction that came after the expected hash was taken.
    if (after.compactRevision === truth.compactRevision) assert.equal(after.hash, truth.hash);
  } finally {
    client.close();
    await member.kill('SIGKILL');
  }
}

/** Returns when the last stored change was received. */
export function lastTime(place: string): string {
  const times = readdirSync(place).map((name) => /\.(\d+-\d+-\d+T)(\d\d)(\d\d)(.*Z)\./.exec(name));
  const texts = times.flatMap((found) => {
    return found === null ? [] : [`${found[1]}${found[2]}:${found[3]}:${found[4]}`];
  });
  return texts.sort().at(-1) ?? '';
}
