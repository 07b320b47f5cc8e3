import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { readAuth, readRoles, readUsers } from '../../state/auth/auth-record.ts';
import { PasswordHasher } from '../../state/auth/password-hasher.ts';
import { type AccessState, restoreAccess } from './access-state.ts';

/** Each name is a user, without a known password, and a role. */
function stateOf(authRevision: number, ...texts: readonly string[]): AccessState {
  const names = texts.map(utf8Bytes);
  return {
    authRevision,
    isEnabled: true,
    users: names.map((name) => ({ name, roles: [], login: undefined })),
    roles: names.map((name) => ({ name, keyPermission: [] })),
  };
}

test('a state replaces all users and roles, also those with a name too long for a key', () => {
  const backend = new MemoryBackend();
  backend.write((txn) => restoreAccess(txn, stateOf(5, 'ann', 'x'.repeat(3_000)), 0));
  backend.write((txn) => restoreAccess(txn, stateOf(9, 'bob'), 0));
  const names = backend.read((txn) =>
    [...readUsers(txn), ...readRoles(txn)].map(({ name }) => utf8Text(name)),
  );
  assert.deepEqual(
    [names, backend.read(readAuth)],
    [['bob', 'bob'], { enabled: true, revision: 9 }],
  );
});

test('no password logs in a user whose password is not known, and one can be set', async () => {
  const backend = new MemoryBackend();
  backend.write((txn) => restoreAccess(txn, stateOf(5, 'ann'), 0));
  const [user] = backend.read(readUsers);
  assert.deepEqual(user?.options, { noPassword: false });
  const hasher = new PasswordHasher({ cost: 4 });
  for (const tried of ['', 'ann'])
    assert.equal(await hasher.matches(tried, user?.password ?? emptyBytes), false);
});

test('a bump makes the former tokens stale, and leaves a store without users untouched', () => {
  const backend = new MemoryBackend();
  const revisionAfter = (state: AccessState | undefined): number => {
    backend.write((txn) => restoreAccess(txn, state, 1_000));
    return backend.read(readAuth).revision;
  };
  assert.deepEqual([undefined, stateOf(5, 'ann'), undefined].map(revisionAfter), [0, 1_005, 2_005]);
});
