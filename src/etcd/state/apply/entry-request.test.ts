import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confChangeEntry, StateMachine } from '../../../../test/support/member/state-machine.ts';
import { publishedData, v2Data } from '../../../../test/support/member/v2-entries.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import { encodeInternalRaftRequest } from '../../../proto/generated/etcdserverpb.ts';
import { type Entry, encodeConfChange } from '../../../proto/generated/raftpb.ts';
import { Applier } from './applier.ts';
import { maybeDecodeRequest } from './entry-request.ts';

const id = 0x8e9e_05c5_2164_694dn;

function withMember(): StateMachine {
  const machine = new StateMachine(new MemoryBackend());
  const context = utf8Bytes(`{"id":${id},"peerURLs":["http://a:2380"]}`);
  machine.applyEntry(confChangeEntry(1, { type: 0, nodeId: id, context }));
  return machine;
}

function entry(index: number, data: Uint8Array, type = 0): Entry {
  return { type, term: 4, index, data };
}

/** As field 2 of an internal request. */
function wrapped(data: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.of(0x12, (data.length & 0x7f) | 0x80, data.length >> 7), data]);
}

for (const [form, wrap] of [
  ['plain', (data: Uint8Array) => data],
  ['wrapped', wrapped],
] as const) {
  test(`${form} v2 requests of etcd 3.5 set attributes and the cluster version`, async () => {
    const machine = withMember();
    assert.ok(machine.applyEntry(entry(2, wrap(publishedData(id, 'a')))).membersChanged);
    const version = wrap(v2Data('PUT', '/0/version', '3.5.0'));
    assert.ok(machine.applyEntry(entry(3, version)).clusterVersionChanged);
    await machine.restart();
    const { membership } = machine.state;
    const { name, clientUrls } = membership.member(id) ?? {};
    assert.deepEqual([name, clientUrls], ['a', ['http://a:2379']]);
    assert.equal(membership.clusterVersion, '3.5.0');
  });
}

test('other v2 requests change no key, and writes are reported once', () => {
  const { state } = withMember();
  const warnings: string[] = [];
  const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
  const applier = new Applier(state, { memberId: id, quotaBytes: undefined, log });
  const apply = (data: Uint8Array): unknown =>
    applier.applyBatch([entry(applier.appliedIndex + 1, data)], () => false, 0);
  apply(v2Data('QGET'));
  apply(v2Data('SYNC'));
  assert.deepEqual(warnings, []);
  for (const method of ['PUT', 'POST', 'DELETE']) apply(v2Data(method, '/1/key', 'value'));
  assert.equal(warnings.length, 1);
  assert.deepEqual([applier.appliedIndex, state.store.currentRevision], [6, 1]);
});

test('a request that begins with its id is not taken for one of v2', () => {
  const machine = withMember();
  const data = encodeInternalRaftRequest({ ID: 0x1212n, put: { key: utf8Bytes('a') } });
  assert.equal(machine.applyEntry(entry(2, data)).changes.length, 1);
});

const unreadable: Record<string, Entry> = {
  'bytes that are no message': entry(2, Uint8Array.of(0xff, 0xff, 0xff)),
  'a request of a later version': entry(2, Uint8Array.of(0x62, 0)),
  'an unknown v2 method': entry(2, v2Data('PATCH', '/1/key')),
  'an unknown v2 path of the cluster': entry(2, v2Data('PUT', '/0/other')),
  'attributes that are no JSON': entry(2, v2Data('PUT', '/0/members/1/attributes', '{')),
  'a joint change of members': entry(2, Uint8Array.of(8, 0), 2),
  'an unknown change of members': entry(2, encodeConfChange({ type: 9, nodeId: 2n }), 1),
  'a new member without its record': entry(2, encodeConfChange({ type: 0, nodeId: 2n }), 1),
};

for (const [what, bad] of Object.entries(unreadable)) {
  test(`${what}: the entry is named, with what to do`, () => {
    const machine = withMember();
    assert.doesNotThrow(() => maybeDecodeRequest(bad), 'the prefetch leaves it to the applier');
    const advice = /cannot read log entry 2 of term 4 \(.+\).* upgrade etcd-ts, or remove this/;
    assert.throws(() => machine.applyEntry(bad), advice);
    assert.equal(new StateMachine(machine.state.backend).applier.appliedIndex, 1);
  });
}
