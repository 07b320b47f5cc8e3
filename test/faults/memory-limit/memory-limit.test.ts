/**
 * Installed members under memory limits that the kernel enforces, each in its own control group.
 * SOAK_SECONDS=86400 runs the small cluster for a day. With SOAK_SPEED=48 that is a day of the
 * members' clocks, which libfaketime speeds up, with 1,000 writes every two minutes of it.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { on, once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import {
  decodeCompactionResponse,
  decodeDeleteRangeResponse,
  decodeTxnResponse,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodeTxnRequest,
  type RequestOpInit,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { PlainConnection } from '../../bench/bystander/plain-connection.ts';
import { type Contender, install } from '../../bench/contender.ts';
import { keyAt, loadKeys, putPath, putRequests, txnPath, valueAt } from '../../bench/keyspace.ts';
import { runUnaryLoad } from '../../bench/load/unary-load.ts';
import { Watchers } from '../../bench/load/watchers.ts';
import { median } from '../../bench/report.ts';
import { receiveSnapshot } from '../../bench/scenarios/maintenance.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePort } from '../../support/network/ports.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { MemoryGroup } from '../../support/processes/memory-group.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { assertSoundStores } from '../sound-stores.ts';

const deletePath = '/etcdserverpb.KV/DeleteRange';
const soakSpeed = Number(process.env['SOAK_SPEED'] ?? 1);
const soakMs = (1_000 * Number(process.env['SOAK_SECONDS'] ?? 0)) / soakSpeed;
const roundMs = soakSpeed === 1 ? 0 : 120_000 / soakSpeed;
/** Of the rounds that ran, and only on a fast clock. */
const timeoutShareMax = 0.02;
const skip = MemoryGroup.isPossible() ? false : 'needs the right to create memory control groups';
let installed: Contender | undefined;

/** On a fast clock everything takes long. */
const spedUpFlags = [
  '--election-timeout=50000',
  '--heartbeat-interval=1000',
  '--warning-apply-duration=1h',
  '--warning-unary-request-duration=1h',
];

/** The start of a command whose clocks and timers run `speed` times as fast. */
function spedUp(speed: number): string[] {
  if (speed === 1) return [];
  const library = execFileSync('faketime', ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD']);
  return ['env', `LD_PRELOAD=${library.toString().trim()}`, `FAKETIME=+0 x${speed}`];
}

async function startLimited(t: TestContext, size: number, limitMib: number, speed = 1) {
  installed ??= install('etcd-ts', repositoryRoot);
  const folder = mkdtempSync(join(tmpdir(), 'memory-limit-'));
  const members: MemberProcess[] = [];
  const groups: MemoryGroup[] = [];
  for (let i = 1; i <= size; i += 1) {
    const group = new MemoryGroup();
    groups.push(group);
    group.limit(limitMib);
    const member = new MemberProcess({
      kind: 'etcd-ts',
      launcher: installed.launcher,
      name: `m${i}`,
      dataDir: join(folder, `m${i}`),
      logPath: join(folder, `m${i}.log`),
      clientPort: await freePort(),
      peerPort: await freePort(),
      // A slow machine must cause neither an election nor a request timeout.
      flags: speed === 1 ? [`--election-timeout=${size === 1 ? 20_000 : 3_000}`] : spedUpFlags,
      runBy: [...group.runBy, ...spedUp(speed)],
    });
    members.push(member);
    t.after(async () => {
      const how = member.isRunning ? undefined : await member.exited();
      if (how !== undefined && how !== 'code 0') t.diagnostic(`${how}\n${member.logTail(5)}`);
      await member.kill('SIGKILL');
      await group.remove();
    });
  }
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  for (const member of members) member.start(cluster, 'new');
  await Promise.all(members.map((member) => member.ready()));
  const first = members[0] as MemberProcess;
  // Responses near the limit are built one after the other, which is slow on a busy machine.
  const client = new EtcdClient(first.endpoint, 120_000);
  t.after(() => client.close());
  return { members, first, client, groups };
}

function anonymousMib({ pid }: MemberProcess): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Math.round(Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]) / 1024);
}

async function makeLeader(chosen: MemberProcess, members: readonly MemberProcess[]): Promise<void> {
  const clients = members.map(({ endpoint }) => new EtcdClient(endpoint));
  const statuses = await Promise.all(clients.map((client) => client.status()));
  const id = statuses[members.indexOf(chosen)]?.header?.memberId ?? 0n;
  const leading = statuses.findIndex(({ leader, header }) => leader === header?.memberId);
  await clients[leading]?.moveLeader(id);
  for (const client of clients) client.close();
}

/** A member on a fast clock closes an idle connection long before `fetch` stops reusing it. */
const unpooled = { headers: { connection: 'close' } };

async function clockHours(member: MemberProcess): Promise<number> {
  const response = await fetch(`${member.clientUrl}/version`, unpooled);
  await response.text();
  return Date.parse(response.headers.get('date') ?? '') / 3_600_000;
}

async function fetchOk(member: MemberProcess, path: string, init?: RequestInit): Promise<void> {
  const response = await fetch(`${member.clientUrl}${path}`, init);
  assert.equal(response.status, 200, await response.text());
}

test('a member does not start in a control group of 90 MiB', { skip }, async (t) => {
  await assert.rejects(startLimited(t, 1, 90), /90 MiB, a member needs at least 96 MiB/);
});

test('a member notices a limit that is lowered in place', { skip }, async (t) => {
  const { first, groups } = await startLimited(t, 1, 512);
  await first.logs(/"memory-limit-bytes":536870912,"memory-controller":true/);
  groups[0]?.limit(256);
  await first.logs(/"memory-limit-bytes":268435456.*the memory limit has changed/);
  const metrics = await (await fetch(`${first.clientUrl}/metrics`)).text();
  assert.match(metrics, /^etcd_ts_memory_limit_bytes 268435456$/m);
});

test('a member limited to 256 MiB takes requests of the largest size', { skip }, async (t) => {
  const { first, client } = await startLimited(t, 1, 256);
  const note = (step: string): void => t.diagnostic(`${anonymousMib(first)} MiB after ${step}`);
  const value = Buffer.from(valueAt(0, 1_570_000));
  const body = JSON.stringify({ key: btoa('json'), value: value.toString('base64') });
  for (let i = 0; i < 4; i += 1) await fetchOk(first, '/v3/kv/put', { method: 'POST', body });
  const [writers, keys] = [8, 176];
  const write = async (writer: number): Promise<void> => {
    for (let i = writer; i < keys; i += writers) {
      await client.put(Buffer.from(keyAt(i)).toString(), value.toString());
    }
  };
  await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
  note('writing more than the limit');
  const success = Array.from({ length: 128 }, (_, i) => ({
    requestPut: { key: keyAt(keys + i), value: valueAt(i, 12_200) },
  }));
  assert.ok(
    (await client.call(txnPath, encodeTxnRequest({ success }), decodeTxnResponse)).succeeded,
  );
  const some = { key: keyAt(0), rangeEnd: keyAt(16) };
  const { kvs } = await client.range(some);
  assert.equal(kvs.filter((kv) => value.equals(kv.value)).length, 16);
  note('a range');
  const all = { key: keyAt(0), rangeEnd: keyAt(keys), startRevision: 1 };
  const watchers = new Watchers(first.endpoint, [[[all]]]);
  await watchers.delivered(keys).finally(() => watchers.close());
  note('a watch of the whole history');
  assert.ok((await receiveSnapshot(first.endpoint)) > 256);
  note('a snapshot');
  const deletion = encodeDeleteRangeRequest({ ...some, rangeEnd: keyAt(8), prevKv: true });
  const { prevKvs, header } = await client.call(deletePath, deletion, decodeDeleteRangeResponse);
  assert.equal(prevKvs.length, 8);
  note('a deletion');
  for (let i = 8; i < keys; i += 1) await client.put(Buffer.from(keyAt(i)).toString(), 'short');
  const startRevision = (header?.revision ?? 0) + 1;
  const late = new Watchers(first.endpoint, [[[{ ...all, startRevision, prevKv: true }]]]);
  await late.delivered(keys - 8).finally(() => late.close());
  note('a watch of small changes with large previous values');
});

test('a member refuses responses beyond its limit and keeps running', { skip }, async (t) => {
  const { first, client } = await startLimited(t, 1, 256);
  const keys = 6_000;
  await loadKeys({ endpoint: first.endpoint, client }, keys, { bytes: 50_000 });
  const upTo = (share: number) => ({ key: keyAt(0), rangeEnd: keyAt(Math.floor(keys * share)) });
  const refused = (call: Promise<unknown>) => assert.rejects(call, /no memory for a response/);
  const txn = (success: RequestOpInit[]) =>
    client.call(txnPath, encodeTxnRequest({ success }), decodeTxnResponse);
  await refused(client.range(upTo(1)));
  await Promise.all(Array.from({ length: 6 }, () => refused(client.range(upTo(1)))));
  await refused(client.range({ ...upTo(1), sortOrder: 2 }));
  const put = { requestPut: { key: keyAt(keys) } };
  await assert.rejects(txn([{ requestRange: upTo(1) }, put]), /was applied, but .* no memory/);
  // The ranges differ, because equal ones would share their cached bytes.
  const part = (i: number) => ({
    requestRange: { key: keyAt(40 * i), rangeEnd: keyAt(40 * i + 40) },
  });
  await refused(txn([...Array.from({ length: 127 }, (_, i) => part(i)), put]));
  assert.equal((await client.range({ key: keyAt(keys) })).kvs[0]?.version, 2);
  assert.equal((await client.range(upTo(0.1))).kvs.length, keys / 10);
  const watchers = new Watchers(first.endpoint, [[[{ ...upTo(1), prevKv: true }]]]);
  t.after(() => watchers.close());
  await watchers.created(1);
  await Promise.all([
    refused(watchers.delivered(keys)),
    refused(txn([{ requestDeleteRange: { ...upTo(1), prevKv: true } }])),
  ]);
  assert.equal((await client.range(upTo(1))).count, 0);
});

test('a client that leaks watchers, streams or connections is refused', { skip }, async (t) => {
  const { first, client } = await startLimited(t, 1, 128);
  const { KV, Watch } = methods;
  await client.put('kept', 'v');
  const leaks: Record<string, (connection: PlainConnection) => Promise<unknown>> = {
    watchers: async (connection) => {
      const create = { createRequest: { key: keyAt(0), rangeEnd: keyAt(1) } };
      const stream = connection.open(Watch.Watch, Array(200_000).fill(create));
      let tail = '';
      for await (const [chunk] of on(stream, 'data', { close: ['close'] })) {
        tail = tail.slice(-100) + String(chunk);
        if (tail.includes('etcdserver: too many requests')) return;
      }
      assert.fail('no watcher was refused');
    },
    streams: (connection) =>
      assert.rejects(async () => {
        for (let i = 0; i < 50_000; i += 1)
          await once(connection.open(Watch.Watch, [{ createRequest: { key: keyAt(0) } }]), 'data');
      }, /REFUSED_STREAM/),
  };
  for (const [name, leak] of Object.entries(leaks)) {
    const connection = new PlainConnection(first.endpoint);
    await leak(connection);
    const modest = new Watchers(first.endpoint, [[[{ key: keyAt(5) }]]]);
    await modest.created(1);
    await client.call(putPath, KV.Put.encodeRequest({ key: keyAt(5) }), () => undefined);
    await modest.delivered(1).finally(() => modest.close());
    t.diagnostic(`${anonymousMib(first)} MiB with leaked ${name}`);
    connection.close();
  }
  const leaked: PlainConnection[] = [];
  await assert.rejects(async () => {
    while (leaked.length < 10_000) {
      leaked.push(new PlainConnection(first.endpoint));
      await leaked.at(-1)?.call(KV.Range, { key: keyAt(0) });
    }
  });
  await first.logs(/connections are refused: the memory limit/);
  assert.equal((await client.range({ key: Buffer.from('kept') })).count, 1);
  t.diagnostic(`${anonymousMib(first)} MiB with ${leaked.length} connections`);
  for (const connection of leaked) connection.close();
  await until('new connections are admitted', () => fetchOk(first, '/readyz').then(() => true));
});

test('a flood of large JSON puts is served or refused within the limit', { skip }, async (t) => {
  const { first } = await startLimited(t, 1, 256);
  const body = JSON.stringify({ key: btoa('json'), value: btoa('v'.repeat(1_500_000)) });
  const put = async (): Promise<string> => {
    const response = await fetch(`${first.clientUrl}/v3/kv/put`, { method: 'POST', body });
    const { message = 'served' } = (await response.json()) as { message?: string };
    return message;
  };
  const outcomes = await Promise.all(Array.from({ length: 150 }, put));
  t.diagnostic(`${outcomes.filter((one) => one === 'served').length} of 150 were served`);
  const refused = 'etcdserver: too many requests';
  assert.deepEqual(new Set([refused, ...outcomes]), new Set([refused, 'served']));
  assert.equal(await put(), 'served');
});

test('a deletion of more keys than fit into the limit is applied, and watched', {
  skip,
}, async (t) => {
  const { first, client } = await startLimited(t, 1, 128);
  const metrics = await (await fetch(`${first.clientUrl}/metrics`)).text();
  const mibOf = (name: string): number =>
    Number(new RegExp(`^etcd_ts_memory_${name}_bytes (\\d+)`, 'm').exec(metrics)?.[1]) / 2 ** 20;
  assert.equal(mibOf('limit'), 128);
  assert.ok(mibOf('anonymous') > 16 && mibOf('anonymous') < 128);
  const keys = 300_000;
  await loadKeys({ endpoint: first.endpoint, client }, keys, { bytes: 8 });
  const remove = async (from: number, count: number): Promise<number> => {
    const request = encodeDeleteRangeRequest({ key: keyAt(from), rangeEnd: keyAt(from + count) });
    return (await client.call(deletePath, request, decodeDeleteRangeResponse)).deleted;
  };
  const watchers = new Watchers(first.endpoint, [[[{ key: keyAt(0), rangeEnd: keyAt(keys) }]]]);
  t.after(() => watchers.close());
  await watchers.created(1);
  assert.equal(await remove(0, keys), keys);
  await watchers.delivered(keys);
  assert.equal(await remove(0, keys), 0);
  t.diagnostic(`${anonymousMib(first)} MiB after the deletions`);
});

test('long keys with a common start are written and deleted within the limit', {
  skip,
}, async (t) => {
  const { first, client } = await startLimited(t, 1, 256);
  const [txns, puts] = [4, 100];
  const longKey = (i: number): Buffer =>
    Buffer.concat([Buffer.alloc(2_000, 'k'), keyAt(i), valueAt(i, 4_000)]);
  const write = (n: number) => {
    const success = Array.from({ length: puts }, (_, i) => ({
      requestPut: { key: longKey(n * puts + i) },
    }));
    return client.call(txnPath, encodeTxnRequest({ success }), decodeTxnResponse);
  };
  await Promise.all(Array.from({ length: txns }, (_, n) => write(n)));
  const all = encodeDeleteRangeRequest({ key: longKey(0), rangeEnd: longKey(txns * puts) });
  const { deleted, header } = await client.call(deletePath, all, decodeDeleteRangeResponse);
  assert.equal(deleted, txns * puts);
  await write(0);
  const compaction = encodeCompactionRequest({
    revision: (header?.revision ?? 0) + 1,
    physical: true,
  });
  await client.call('/etcdserverpb.KV/Compact', compaction, decodeCompactionResponse);
  t.diagnostic(`${anonymousMib(first)} MiB afterwards`);
});

test('leases of more keys than fit into the limit end, also across a kill', { skip }, async (t) => {
  const { first, client } = await startLimited(t, 1, 128);
  const leases = [1n, 2n];
  const call = (method: string, request: Uint8Array) =>
    client.call(`/etcdserverpb.Lease/${method}`, request, () => undefined);
  let [nextKey, accepted] = [0, 0];
  const attach = async (lease: bigint): Promise<void> => {
    const success = Array.from({ length: 128 }, () => ({
      requestPut: { key: keyAt(nextKey++), lease },
    }));
    await client.call(txnPath, encodeTxnRequest({ success }), decodeTxnResponse);
    accepted += success.length;
  };
  for (const lease of leases) {
    const before = accepted;
    await call('LeaseGrant', encodeLeaseGrantRequest({ ID: lease, TTL: 600 }));
    const fill = async (): Promise<void> => {
      while (accepted - before < 100_000) await attach(lease);
    };
    await Promise.all(Array.from({ length: 100 }, fill));
  }
  const all = { key: keyAt(0), rangeEnd: keyAt(nextKey), countOnly: true };
  assert.equal((await client.range(all)).count, accepted);
  await call('LeaseRevoke', encodeLeaseRevokeRequest({ ID: 1n }));
  const [left, before] = [(await client.range(all)).count, await client.status()];
  const partial: number[] = [];
  const cutOff = call('LeaseRevoke', encodeLeaseRevokeRequest({ ID: 2n })).catch(() => {});
  await until('part of the revocation is in the store', async () => {
    const { count } = await client.range({ ...all, serializable: true });
    if (count !== left && count !== 0) partial.push(count);
    const { raftIndex, dbSize } = await client.status();
    return (
      count === 0 || (raftIndex > before.raftIndex && dbSize > before.dbSize + 2 ** 21) || undefined
    );
  });
  t.diagnostic(
    `killed at ${(await client.range({ ...all, serializable: true })).count} visible keys`,
  );
  assert.deepEqual(partial, []);
  await first.kill('SIGKILL');
  await cutOff;
  first.start(`${first.name}=${first.peerUrl}`, 'new');
  await first.ready();
  await until('the client has reconnected', () => client.range(all));
  assert.equal((await client.range(all)).count, 0);
  t.diagnostic(`${anonymousMib(first)} MiB after the leases' end`);
});

test('three members limited to 128 MiB each serve with flat memory', { skip }, async (t) => {
  const { members, first, client } = await startLimited(t, 3, 128, soakSpeed);
  const keys = 1_000;
  const all = { key: keyAt(0), rangeEnd: keyAt(keys) };
  const watchers = new Watchers(first.endpoint, [[[{ ...all, prevKv: true }]]]);
  t.after(() => watchers.close());
  await watchers.created(1);
  // On a fast clock the peers' streams time out, and a follower's proposals would be lost.
  const endpoints = (soakSpeed === 1 ? members : [first]).map(({ endpoint }) => endpoint);
  if (soakSpeed !== 1) await makeLeader(first, members);
  const puts = putRequests(keys, { value: valueAt(0, 2_000) });
  const samples: number[] = [];
  const startHours = await clockHours(first);
  const startMs = performance.now();
  const endMs = startMs + soakMs;
  let revision = 1;
  const writeAndCompact = async (physical: boolean): Promise<void> => {
    await runUnaryLoad(endpoints, putPath, { connections: 3, streams: 20 }, keys, puts);
    const { kvs, header } = await client.range(all);
    assert.equal(kvs.filter(({ modRevision }) => modRevision > revision).length, keys);
    revision = header?.revision ?? 0;
    const writes = kvs.reduce((sum, { version }) => sum + version, 0);
    assert.equal(writes, revision - 1);
    await watchers.delivered(writes);
    const compaction = encodeCompactionRequest({ revision, physical });
    await client.call('/etcdserverpb.KV/Compact', compaction, decodeCompactionResponse);
  };
  let timeouts = 0;
  for (let round = 1; round <= 21 || performance.now() < endMs; round += 1) {
    await writeAndCompact(round % 10 === 0).catch((error: unknown) => {
      // To a fast clock, a busy machine looks like a stall of minutes. A few rounds may time out.
      const isTimeout = /timed out|leader changed|context deadline exceeded/.test(String(error));
      if (soakSpeed === 1 || !isTimeout) throw error;
      timeouts += 1;
    });
    await Promise.all(members.map((member) => fetchOk(member, '/metrics', unpooled)));
    samples.push(Math.max(...members.map(anonymousMib)));
    await setTimeout(Math.max(0, startMs + round * roundMs - performance.now()));
  }
  // The first third is the warm-up, in which caches fill.
  const third = Math.floor(samples.length / 3);
  const [middle, last] = [median(samples.slice(third, -third)), median(samples.slice(-third))];
  const timedOut = `${timeouts} of ${samples.length} rounds timed out`;
  t.diagnostic(timedOut);
  t.diagnostic(`${revision - 1} writes; median MiB ${middle}, then ${last}`);
  const hours = (await clockHours(first)) - startHours;
  t.diagnostic(`a member's clock has advanced by ${hours.toFixed(1)} hours`);
  t.diagnostic(`MiB in the last rounds: ${samples.slice(-30).join(' ')}`);
  assert.ok(timeouts <= samples.length * timeoutShareMax, timedOut);
  assert.ok(last < middle + 16, `memory grew from ${middle} to ${last} MiB`);
  watchers.close();
  await assertSoundStores(t, members);
});
