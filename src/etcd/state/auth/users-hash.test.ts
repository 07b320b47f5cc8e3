import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyBytes, utf8Bytes } from '../../../base/bytes.ts';
import type { Permission, Role, User } from '../../../proto/generated/authpb.ts';
import { usersHash } from './users-hash.ts';

const [a, b] = [utf8Bytes('a'), utf8Bytes('b')];
const read: Permission = { permType: 0, key: a, rangeEnd: emptyBytes };
const write: Permission = { permType: 1, key: a, rangeEnd: b };
const ann: User = { name: a, password: b, roles: ['a'], options: { noPassword: false } };
const bob: User = { ...ann, name: b };
const role: Role = { name: a, keyPermission: [read, write] };
const usual = { isEnabled: true, revision: 9, users: [ann, bob], roles: [role] };

function hashOf(changes: Partial<typeof usual>): number {
  const all = { ...usual, ...changes };
  return usersHash({ ...all, records: () => all });
}

test('each part of the users and roles changes the hash', () => {
  const hashes = [
    {},
    { isEnabled: false },
    { revision: 10 },
    { users: [ann] },
    { users: [ann, { ...bob, password: a }] },
    { users: [ann, { ...bob, roles: ['root'] }] },
    { users: [ann, { ...bob, options: { noPassword: true } }] },
    { roles: [role, { name: b, keyPermission: [] }] },
    { roles: [{ ...role, keyPermission: [read] }] },
    { roles: [{ ...role, keyPermission: [read, { ...write, rangeEnd: a }] }] },
  ].map(hashOf);
  assert.equal(new Set(hashes).size, hashes.length);
});

test('the order of the records and absent options do not', () => {
  const users = [bob, { ...ann, options: undefined }];
  assert.equal(hashOf({ users, roles: [{ ...role, keyPermission: [write, read] }] }), hashOf({}));
});
