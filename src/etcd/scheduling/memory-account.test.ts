import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { put, RpcMember } from '../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { limits } from '../config/limits.ts';
import type { Client } from '../telemetry/calls/client.ts';
import { clientOf } from '../telemetry/calls/client.ts';
import type { Backlog } from './memory-account.ts';
import { unshared } from './sharing.ts';

const MIB = 2 ** 20;
const reading: Backlog = { stalledBytes: () => 0, shed: () => assert.fail('a reader was reset') };
const from = (port: number): Client => clientOf('', `host:${port}`);

function setUp() {
  const clock = new ManualClock();
  const sharing = unshared({ clock, capacityBytes: 100 * MIB });
  return { clock, sharing, memory: sharing.memory };
}

test('slow readers leave the reserve to smaller responses, also of their own host', () => {
  const { memory } = setUp();
  for (let port = 1; port < 500; port += 1) {
    if (memory.admits(from(port), MIB)) memory.backlog(from(port), { ...reading }).set(MIB);
  }
  assert.equal(memory.heldBytes, 75 * MIB);
  assert.ok(memory.admits(clientOf('ann', 'other:1'), 12 * MIB));
  assert.ok(memory.admits(from(999), MIB / 4));
  assert.ok(memory.admits(from(1), 100) && !memory.admits(from(1), MIB / 4));
});

test('lists beyond their share wait without memory or a pin, and others pass them', async () => {
  const clock = new ManualClock();
  const sharing = unshared({ clock, capacityBytes: 16 * MIB });
  const member = new RpcMember({ sharing });
  for (let i = 0; i < 30; i += 1) await put(member, `large/${i}`, 'v'.repeat(100_000));
  for (let i = 0; i < 1_100; i += 1) await put(member, `small/${i}`, 'v');
  let pins = 0;
  const pin = member.backend.pin.bind(member.backend);
  member.backend.pin = () => {
    const pinned = pin();
    const close = pinned.close.bind(pinned);
    pins += 1;
    return Object.assign(pinned, { close: () => (close(), void (pins -= 1)) });
  };
  const list = (name: string, host: string) => {
    const range = { key: utf8Bytes(`${name}/`), rangeEnd: utf8Bytes(`${name}0`) };
    return member.ask(methods.KV.Range, range, { ':address': `${host}:1` });
  };
  const unread = sharing.memory.backlog(from(1), reading);
  unread.set(12 * MIB);
  const large = Array.from({ length: 20 }, (_, host) => list('large', `host-${host}`));
  await turns(100);
  clock.advance(10 * limits.sharing.stalledMs);
  assert.deepEqual([sharing.memory.heldBytes, pins], [12 * MIB, 0]);
  assert.equal((await list('small', 'other')).kvs.length, 1_100);
  await member.ask(methods.Lease.LeaseLeases, {}, { ':address': 'other:1' });
  await put(member, 'large/new', 'v');
  unread.set(0);
  for (const { kvs } of await Promise.all(large)) assert.equal(kvs.length, 31);
  assert.equal(sharing.memory.heldBytes, 0);
});

test('a leaking connection is refused, and the others of its host are not', () => {
  const { memory } = unshared({ capacityBytes: 100 * MIB, responseMemoryGuard: () => {} });
  for (let port = 2; port < 100; port += 1) memory.open(from(port), 1_000);
  while (memory.open(from(1), MIB));
  assert.equal(Math.floor(memory.heldBytes / MIB), 74);
  assert.ok(memory.open(from(2), 10 * MIB));
});

test('a host that leaks leases is refused until they end, and no other is', async () => {
  const capacityBytes = 100 * limits.openBytes.lease;
  const sharing = unshared({ capacityBytes, responseMemoryGuard: () => {} });
  const member = new RpcMember({ sharing });
  const grant = (id: number, host: string) =>
    member.ask(
      methods.Lease.LeaseGrant,
      { ID: BigInt(id), TTL: 60 },
      { ':address': `${host}:${id}` },
    );
  for (let id = 1; id <= 75; id += 1) await grant(id, 'leaking');
  await assert.rejects(grant(76, 'leaking'), /too many requests/);
  // A grant that fails does not count against its host.
  for (let i = 0; i < 100; i += 1) await assert.rejects(grant(1, 'other'), /already exists/);
  for (let id = 101; id <= 110; id += 1) await grant(id, 'other');
  assert.equal(sharing.memory.heldBytes, 85 * limits.openBytes.lease);
  for (let ID = 1n; ID <= 75n; ID += 1n) await member.ask(methods.Lease.LeaseRevoke, { ID });
  for (let id = 111; id <= 175; id += 1) await grant(id, 'other');
  await assert.rejects(grant(176, 'other'), /too many requests/);
  await grant(76, 'leaking');
});

test('without a memory limit a client may open as much as in etcd', () => {
  assert.ok(setUp().memory.open(from(1), 1_000 * MIB));
});
