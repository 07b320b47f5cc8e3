import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { decodeTxnRequest, encodeTxnRequest } from '../../../proto/generated/etcdserverpb.ts';
import { attachedKeys, attachKey } from '../../storage/backend/lease-keys.ts';
import type { AttachedKeys } from './request-permission.ts';
import { checkLeaseWriteAllowed, checkTxnAllowed } from './request-permission.ts';

const long = 'x'.repeat(2_000);

/** Checks a lease with these keys for ann, and returns how many of them were read. */
async function keysRead(keys: readonly string[]): Promise<number> {
  const member = new RpcMember();
  await member.enableUsers('secret');
  const { backend, auth } = member.machine.state;
  const perm = { permType: 2, key: utf8Bytes(`${long}1`), rangeEnd: utf8Bytes(`${long}5`) };
  const header = { username: 'root', authRevision: auth.revision };
  member.machine.apply({ header, authRoleGrantPermission: { name: 'r', perm } });
  backend.write((txn) => {
    for (const key of keys) attachKey(txn, 1n, utf8Bytes(key));
    attachKey(txn, 2n, utf8Bytes('z'));
  });
  let count = 0;
  const read: AttachedKeys = (...which) => {
    const found = backend.read((txn) => attachedKeys(txn, ...which));
    count += found.length;
    return found;
  };
  const info = { username: 'ann', revision: auth.revision };
  checkLeaseWriteAllowed({ auth, info, attachedKeys: read }, 1n);
  return count;
}

const permitted = Array.from({ length: 200 }, (_, i) => (i < 180 ? `b${i}` : `${long}${i}`));

test('the check of a lease reads two keys of each permitted range', async () => {
  assert.equal(await keysRead(permitted), 4);
});

test('one forbidden key is found wherever it lies in a lease', async () => {
  for (const key of ['a', 'd', long, `${long}0`, `${long}5`, 'z']) {
    await assert.rejects(keysRead([...permitted, key]), { name: 'PermissionDenied' });
    await assert.rejects(keysRead(['b', key]), { name: 'PermissionDenied' });
  }
});

test('a forbidden key is found in every part of a nested transaction', async () => {
  const member = new RpcMember();
  await member.enableUsers('secret');
  const { auth } = member.machine.state;
  const asking = {
    auth,
    info: { username: 'ann', revision: auth.revision },
    attachedKeys: () => [],
  };
  const nested = (key: Uint8Array) =>
    [
      { compare: [{ key }] },
      { success: [{ requestRange: { key } }] },
      { success: [{ requestPut: { key } }] },
      { failure: [{ requestDeleteRange: { key } }] },
    ].map((requestTxn) => decodeTxnRequest(encodeTxnRequest({ failure: [{ requestTxn }] })));
  for (const txn of nested(utf8Bytes('b'))) checkTxnAllowed(asking, txn);
  for (const txn of nested(utf8Bytes('z')))
    assert.throws(() => checkTxnAllowed(asking, txn), { name: 'PermissionDenied' });
});
