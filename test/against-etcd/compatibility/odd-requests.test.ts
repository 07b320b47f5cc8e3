/** Malformed requests must get the same code, and the same message where etcd defines it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import type { RequestOpInit } from '../../../src/proto/generated/etcdserverpb.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { toJsonText } from '../differential/json-request.ts';
import { methodOf, type Twins, withTwins } from '../differential/twins.ts';

const skip = missingPeers('etcd');
const b = utf8Bytes;
const kv = '/etcdserverpb.KV';
const cluster = '/etcdserverpb.Cluster';
const lease = '/etcdserverpb.Lease';
const maintenance = '/etcdserverpb.Maintenance';

function nested(depth: number, op: RequestOpInit): RequestOpInit {
  return depth === 0 ? op : { requestTxn: { success: [nested(depth - 1, op)] } };
}

const big = (bytes: number): Uint8Array => new Uint8Array(bytes).fill(118);
const put = (key: string): RequestOpInit => ({ requestPut: { key: b(key) } });

const rows: readonly (readonly [path: string, request: object])[] = [
  [`${kv}/Put`, { key: b('a'), value: big(1_000_000) }],
  [`${kv}/Put`, { key: b('a'), value: big(1_572_820) }],
  [`${kv}/Put`, { key: b('a'), value: big(1_572_864) }],
  [`${kv}/Put`, { key: b('a'), value: big(1_900_000) }],
  [`${kv}/Put`, { key: big(1_000_000), value: b('long key') }],
  [`${kv}/Range`, { key: big(1_000_000) }],
  [`${kv}/Range`, { key: b('a'), rangeEnd: big(1_000_000), keysOnly: true }],
  [`${kv}/DeleteRange`, { key: big(1_000_000), rangeEnd: big(1_000_001), prevKv: true }],
  [`${kv}/DeleteRange`, { key: b('a'), rangeEnd: big(1_900_000) }],
  [`${kv}/Txn`, { success: [nested(5, put('n'))] }],
  [`${kv}/Txn`, { success: [nested(126, put('n'))] }],
  [`${kv}/Txn`, { success: [nested(127, put('n'))] }],
  [`${kv}/Txn`, { success: [nested(128, put('n'))] }],
  [`${kv}/Txn`, { success: [nested(300, put('n'))] }],
  [`${kv}/Txn`, { success: Array(100_000).fill(put('n')) }],
  [`${kv}/Txn`, { compare: [{ key: b('a'), target: 9, result: 9 }], success: [put('a')] }],
  [`${kv}/Txn`, { compare: [{ key: b('a'), target: -1, version: 5 }], success: [put('b')] }],
  [`${kv}/Compact`, { revision: 1_000_000 }],
  [`${kv}/Compact`, { revision: -1 }],
  [`${kv}/Compact`, { revision: Number.MAX_SAFE_INTEGER }],
  [`${kv}/Range`, { key: b('a'), revision: Number.MAX_SAFE_INTEGER }],
  [`${kv}/Range`, { key: b('a'), limit: Number.MAX_SAFE_INTEGER, rangeEnd: b('\0') }],
  [`${lease}/LeaseGrant`, { TTL: Number.MAX_SAFE_INTEGER, ID: 5n }],
  [`${lease}/LeaseGrant`, { TTL: 9_000_000_000, ID: 5n }],
  [`${lease}/LeaseGrant`, { TTL: 60, ID: 5n }],
  [`${lease}/LeaseGrant`, { TTL: 0, ID: 6n }],
  [`${lease}/LeaseGrant`, { TTL: -7, ID: 7n }],
  [`${lease}/LeaseGrant`, { TTL: 60, ID: -1n }],
  [`${lease}/LeaseRevoke`, { ID: 0n }],
  [`${lease}/LeaseTimeToLive`, { ID: 0n }],
  [`${lease}/LeaseRevoke`, { ID: -1n }],
  [`${cluster}/MemberAdd`, {}],
  [`${cluster}/MemberAdd`, { peerURLs: ['not a url'] }],
  [`${cluster}/MemberAdd`, { peerURLs: ['http://127.0.0.1'] }],
  [`${cluster}/MemberAdd`, { peerURLs: ['http://127.0.0.1:1/path'] }],
  [`${cluster}/MemberAdd`, { peerURLs: ['ftp://127.0.0.1:1'] }],
  [`${cluster}/MemberAdd`, { peerURLs: [''] }],
  [`${cluster}/MemberRemove`, { ID: 1n }],
  [`${cluster}/MemberUpdate`, { ID: 1n, peerURLs: ['http://127.0.0.1:1'] }],
  [`${cluster}/MemberUpdate`, { ID: 1n, peerURLs: [] }],
  [`${cluster}/MemberUpdate`, { ID: 1n, peerURLs: ['not a url'] }],
  [`${cluster}/MemberPromote`, { ID: 1n }],
  [`${maintenance}/MoveLeader`, { targetID: 1n }],
  [`${maintenance}/HashKV`, { revision: 1_000_000 }],
  [`${maintenance}/Alarm`, { alarm: 7 }],
  [`${maintenance}/Alarm`, { action: 1, memberID: 9n, alarm: 0 }],
  [`${maintenance}/Alarm`, { action: 2, memberID: 9n, alarm: 1 }],
];

test('odd requests are answered alike through gRPC', { skip }, async () => {
  await withTwins(async (twins) => {
    for (const [path, request] of rows) await twins.same(path, request);
    await twins.same(`${maintenance}/HashKV`, { revision: 0 });
  });
});

test('odd requests are answered alike through JSON', { skip }, async () => {
  await withTwins(async (twins) => {
    for (const [path, request] of rows) {
      // The gateways report their own size limits with different messages.
      if (toJsonText(methodOf(path).request, request).length > 1_400_000) continue;
      await twins.same(path, request, 'json');
    }
  });
});

const bodies: readonly (readonly [route: string, body: string])[] = [
  ['/v3/kv/range', ''],
  ['/v3/kv/range', '{}'],
  ['/v3/kv/range', '[]'],
  ['/v3/kv/range', 'null'],
  ['/v3/kv/range', '"text"'],
  ['/v3/kv/range', '{"key":"YQ==","count_only":"yes"}'],
  ['/v3/kv/range', '{"key":"YQ==","count_only":true}'],
  ['/v3/kv/range', '{"key":"YQ","limit":"3"}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":3.0}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":3e0}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":3.5}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":"x"}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":""}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":"99999999999999999999"}'],
  ['/v3/kv/range', '{"key":"YQ==","limit":null}'],
  ['/v3/kv/range', '{"key":null}'],
  ['/v3/kv/range', '{"key":5}'],
  ['/v3/kv/range', '{"key":"!!!"}'],
  ['/v3/kv/range', '{"key":"_-8"}'],
  ['/v3/kv/range', '{"key":"/+8="}'],
  ['/v3/kv/range', '{"key":"YQ==","range_end":"Yg==","rangeEnd":"Yg=="}'],
  ['/v3/kv/range', '{"key":"YQ==","unknown":{"deep":[1]}}'],
  ['/v3/kv/range', '{"key":"YQ==","sort_order":"DESCEND","sort_target":"MOD"}'],
  ['/v3/kv/range', '{"key":"YQ==","sort_order":2,"sort_target":"3"}'],
  ['/v3/kv/range', '{"key":"YQ==","sort_order":"NONSENSE"}'],
  ['/v3/kv/range', '{"key":"YQ=="} {"key":"Yg=="}'],
  ['/v3/kv/range', '{"key":"YQ=="} trailing'],
  ['/v3/kv/range', '{"key":"YQ=="'],
  ['/v3/kv/range', '{"key":"YQ==",}'],
  ['/v3/kv/range', "{'key':'YQ=='}"],
  ['/v3/kv/put', '{"key":"YQ==","value":"\u00fc"}'],
  ['/v3/kv/txn', '{"success":[{"request_put":{"key":"YQ=="},"request_range":{"key":"YQ=="}}]}'],
  ['/v3/kv/txn', '{"success":[{}]}'],
  ['/v3/kv/txn', '{"success":[null]}'],
  ['/v3/kv/txn', '{"success":{}}'],
  ['/v3/kv/txn', '{"compare":[{"key":"YQ==","target":"VERSION","version":"0","lease":"0"}]}'],
  ['/v3/cluster/member/add', '{"peerURLs":"http://127.0.0.1:1"}'],
  ['/v3/lease/keepalive', ''],
  ['/v3/nothing', '{}'],
  ['/v3/kv/range/', '{"key":"YQ=="}'],
  ['/v3beta/kv/range', '{"key":"YQ=="}'],
  ['/v3alpha/kv/range', '{"key":"YQ=="}'],
  ['/v3/kv/range?key=Yg==', '{"key":"YQ=="}'],
  ['/v2/keys', ''],
];

/** Compares the code, the HTTP status and any successful body, but not the parser's message. */
async function sameBody(twins: Twins, route: string, body: string): Promise<void> {
  const [theirs, ours] = await Promise.all(
    [twins.etcd, twins.ours].map(async (twin) => {
      const { status, text } = await twin.post(route, body);
      const stripped = text.replaceAll(
        /"(cluster_id|member_id|raft_term)":\s*"\d+"/g,
        '"$1":"set"',
      );
      try {
        const json = JSON.parse(stripped) as { code?: number; message?: string };
        const isParser = json.code === 3 && json.message?.startsWith('etcdserver:') !== true;
        return { status, json: isParser ? { code: json.code } : json };
      } catch {
        return { status, text };
      }
    }),
  );
  assert.deepEqual(ours, theirs, `POST ${route} ${body}`);
}

test('bodies that are not quite JSON for a message are read or refused alike', {
  skip,
}, async () => {
  await withTwins(async (twins) => {
    await twins.same(`${kv}/Put`, { key: b('a'), value: b('1') });
    for (const [route, body] of bodies) await sameBody(twins, route, body);
  });
});
