import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes } from '../../../base/bytes.ts';
import { encodeUser } from '../../../proto/generated/authpb.ts';
import type { WriteTxn } from '../../storage/backend/backend.ts';
import { authRecords, nameBytesMax } from './auth-record.ts';
import { AuthStore } from './auth-store.ts';
import { SimpleTokens } from './simple-token.ts';

const b = utf8Bytes;

class Place {
  readonly backend = new MemoryBackend();
  readonly tokens = new SimpleTokens({ ttlMs: 1_000, tokensMax: 10 });
  store = this.#load();

  reopen(): void {
    this.store = this.#load();
  }

  do(change: (store: AuthStore, txn: WriteTxn) => void): void {
    this.backend.write((txn) => change(this.store, txn));
  }

  user(name: string, ...roles: readonly string[]): void {
    this.do((store, txn) => {
      store.addUser(txn, { name, password: '', hashedPassword: '', options: undefined });
      for (const role of roles) store.grantRole(txn, name, role);
    });
  }

  /** A role with ranges `[type, key, rangeEnd]`. */
  role(name: string, ...grants: readonly (readonly [number, string, string])[]): void {
    this.do((store, txn) => {
      store.addRole(txn, name);
      for (const [permType, key, rangeEnd] of grants) {
        store.grantPermission(txn, {
          name,
          perm: { permType, key: b(key), rangeEnd: b(rangeEnd) },
        });
      }
    });
  }

  enable(): void {
    this.user('root', 'root');
    this.do((store, txn) => store.enable(txn));
  }

  as(username: string, type: 'read' | 'write', key: string, rangeEnd = ''): string {
    try {
      const info = { username, revision: this.store.revision };
      this.store.checkPermitted(info, type, b(key), b(rangeEnd));
      return 'allowed';
    } catch (error) {
      return (error as Error).name;
    }
  }

  #load(): AuthStore {
    return this.backend.read((txn) => AuthStore.load(txn, this.tokens));
  }
}

const read = 0;
const write = 1;
const readWrite = 2;

test('auth starts disabled at revision 1, with every request permitted', () => {
  const place = new Place();
  assert.deepEqual([place.store.isEnabled, place.store.revision], [false, 1]);
  place.store.checkPermitted({ username: '', revision: 0 }, 'write', b('a'), emptyBytes);
  place.store.checkRoot({ username: '', revision: 0 });
});

test('enabling auth needs a root user with the root role, and keeps the revision', () => {
  const place = new Place();
  assert.throws(() => place.do((store, txn) => store.enable(txn)), { name: 'RootUserNotExist' });
  place.user('root');
  assert.throws(() => place.do((store, txn) => store.enable(txn)), { name: 'RootRoleNotExist' });
  place.do((store, txn) => store.grantRole(txn, 'root', 'root'));
  const { revision } = place.store;
  place.do((store, txn) => store.enable(txn));
  assert.deepEqual([place.store.isEnabled, place.store.revision], [true, revision]);
  place.do((store, txn) => store.disable(txn));
  assert.deepEqual([place.store.isEnabled, place.store.revision], [false, revision + 1]);
});

test('each change raises the revision, but a no-op does not', () => {
  const place = new Place();
  place.role('r');
  place.user('ann', 'r');
  assert.equal(place.store.revision, 4);
  place.do((store, txn) => store.grantRole(txn, 'ann', 'r'));
  assert.equal(place.store.revision, 4);
});

test('a user has the union of the permissions of its roles', () => {
  const place = new Place();
  place.enable();
  place.role('r1', [read, 'a', 'c'], [write, 'x', '']);
  place.role('r2', [readWrite, 'c', 'e']);
  place.user('ann', 'r1', 'r2');
  assert.equal(place.as('ann', 'read', 'a', 'e'), 'allowed');
  assert.equal(place.as('ann', 'read', 'a', 'f'), 'PermissionDenied');
  assert.equal(place.as('ann', 'write', 'd'), 'allowed');
  assert.equal(place.as('ann', 'write', 'b'), 'PermissionDenied');
  assert.equal(place.as('ann', 'read', 'x'), 'PermissionDenied');
  assert.equal(place.as('root', 'write', '\0', '\0'), 'allowed');
  assert.equal(place.as('nobody', 'read', 'a'), 'PermissionDenied');
});

test('a change applies to the next check and makes earlier admissions stale', () => {
  const place = new Place();
  place.enable();
  place.role('r', [read, 'a', '']);
  place.user('ann', 'r');
  const before = { username: 'ann', revision: place.store.revision };
  assert.equal(place.as('ann', 'read', 'a'), 'allowed');
  place.do((store, txn) =>
    store.revokePermission(txn, { role: 'r', key: b('a'), rangeEnd: emptyBytes }),
  );
  assert.equal(place.as('ann', 'read', 'a'), 'PermissionDenied');
  assert.throws(() => place.store.checkPermitted(before, 'read', b('a'), emptyBytes), {
    name: 'AuthOldRevision',
  });
});

test('with auth on, the root user, role and grant cannot be removed', () => {
  const place = new Place();
  place.enable();
  const name = 'InvalidAuthMgmt';
  assert.throws(() => place.do((store, txn) => store.deleteUser(txn, 'root')), { name });
  assert.throws(() => place.do((store, txn) => store.revokeRole(txn, 'root', 'root')), { name });
  assert.throws(() => place.do((store, txn) => store.deleteRole(txn, 'root')), { name });
  assert.equal(place.as('root', 'write', 'a'), 'allowed');
});

test('a deleted role is revoked from all users', () => {
  const place = new Place();
  place.role('r1');
  place.role('r2');
  place.user('ann', 'r2', 'r1');
  assert.deepEqual(place.store.rolesOf('ann'), ['r1', 'r2']);
  place.do((store, txn) => store.deleteRole(txn, 'r1'));
  assert.deepEqual(place.store.rolesOf('ann'), ['r2']);
});

test('deleting a user, changing its password or disabling auth invalidates tokens', () => {
  const place = new Place();
  place.enable();
  for (const name of ['ann', 'bob', 'cy']) place.user(name);
  const [ann, bob, cy] = ['ann', 'bob', 'cy'].map((name, at) =>
    place.store.authenticate(name, name, at, 0),
  );
  const known = () => [ann, bob, cy].map((token) => place.tokens.usernameOf(token ?? '', 1));
  place.do((store, txn) => {
    store.changePassword(txn, { name: 'ann', password: '', hashedPassword: '' });
    store.deleteUser(txn, 'bob');
  });
  assert.deepEqual(known(), [undefined, undefined, 'cy']);
  place.do((store, txn) => store.disable(txn));
  assert.deepEqual(known(), [undefined, undefined, undefined]);
});

test('a permission for the same range replaces the one that was there', () => {
  const place = new Place();
  place.role('r', [read, 'b', 'd'], [read, 'a', ''], [write, 'b', 'd']);
  assert.deepEqual(
    place.store.permissionsOfRole('r').map(({ permType, key }) => [permType, key]),
    [
      [read, b('a')],
      [write, b('b')],
    ],
  );
});

test('a permission needs a key, and its end must come after that key', () => {
  const place = new Place();
  const grant = (key: string, end: string) => () => place.role(`${key}-${end}`, [read, key, end]);
  for (const [key, end] of [
    ['', 'b'],
    ['b', 'a'],
    ['b', 'b'],
  ] as const) {
    assert.throws(grant(key, end), { name: 'InvalidAuthMgmt' });
  }
  for (const end of ['', 'c', '\0']) grant('b', end)();
});

test('the auth state survives reopening', () => {
  const place = new Place();
  place.enable();
  place.role('r', [readWrite, 'a', '\0']);
  place.user('ann', 'r');
  const { revision } = place.store;
  place.reopen();
  assert.deepEqual([place.store.isEnabled, place.store.revision], [true, revision]);
  assert.equal(place.as('ann', 'write', 'zz'), 'allowed');
  assert.equal(place.as('ann', 'write', '0'), 'PermissionDenied');
});

test('records are byte for byte what etcd writes', () => {
  const place = new Place();
  place.enable();
  place.backend.read((txn) => {
    assert.deepEqual(Buffer.from(txn.get('auth', b('authEnabled')) ?? []).toString('hex'), '01');
    const revision = Buffer.from(txn.get('auth', b('authRevision')) ?? []);
    assert.equal(revision.toString('hex'), '0000000000000003');
    const root = txn.get('authUsers', b('root'));
    // The record holds the name, one role and the options, even though those are empty.
    assert.deepEqual(Buffer.from(root ?? []).toString('latin1'), '\n\x04root\x1a\x04root"\0');
  });
});

test('names that are too long for a backend key are kept, listed and exported as they are', () => {
  const place = new Place();
  const long = 'x'.repeat(5_000);
  const names = ['a', `${long}1`, `${long}2`, 'y'];
  for (const name of names) place.user(name);
  place.reopen();
  assert.deepEqual(place.store.userNames(), names);
  const exported = place.backend.read((txn) => authRecords(txn, 'authUsers'));
  assert.deepEqual(
    exported.map(([key]) => Buffer.from(key).toString()),
    names,
  );
  const record = { name: b(`${long}1`), options: { noPassword: false } };
  assert.deepEqual(Buffer.from(exported[1]?.[1] ?? []), Buffer.from(encodeUser(record)));
  place.do((store, txn) => store.deleteUser(txn, `${long}1`));
  place.reopen();
  assert.equal(place.store.user(`${long}1`), undefined);
  assert.throws(() => place.user('x'.repeat(nameBytesMax + 1)), { name: 'InvalidAuthMgmt' });
});

test('revoking a permission keeps those that share only its key or its end', () => {
  const place = new Place();
  place.role('r', [0, 'a', 'z'], [0, 'a', 'c'], [0, 'x', 'z']);
  place.user('ann', 'r');
  place.enable();
  place.do((store, txn) =>
    store.revokePermission(txn, { role: 'r', key: b('a'), rangeEnd: b('z') }),
  );
  const answers = ['b', 'm', 'y'].map((key) => place.as('ann', 'read', key));
  assert.deepEqual(answers, ['allowed', 'PermissionDenied', 'allowed']);
});

test('a revoked role takes only its own permissions, from that user only, and for good', () => {
  const place = new Place();
  place.enable();
  place.role('r1', [read, 'a', '']);
  place.role('r2', [read, 'b', '']);
  place.user('ann', 'r1', 'r2');
  place.user('bob', 'r1');
  assert.equal(place.as('ann', 'read', 'a'), 'allowed');
  const expected = ['PermissionDenied', 'allowed', 'allowed', place.store.revision + 1];
  const found = () => [
    place.as('ann', 'read', 'a'),
    place.as('ann', 'read', 'b'),
    place.as('bob', 'read', 'a'),
    place.store.revision,
  ];
  place.do((store, txn) => store.revokeRole(txn, 'ann', 'r1'));
  assert.deepEqual(found(), expected);
  place.reopen();
  assert.deepEqual(found(), expected);
});

test('revoking a part of a granted range is refused, and changes nothing', () => {
  const place = new Place();
  place.enable();
  place.role('r', [read, 'a', 'c']);
  place.user('ann', 'r');
  const { revision } = place.store;
  for (const [key, rangeEnd] of [
    ['a', ''],
    ['b', 'c'],
  ] as const) {
    const request = { role: 'r', key: b(key), rangeEnd: b(rangeEnd) };
    const revoke = () => place.do((store, txn) => store.revokePermission(txn, request));
    assert.throws(revoke, { name: 'PermissionNotGranted' });
  }
  assert.deepEqual(
    [place.as('ann', 'read', 'a', 'c'), place.store.revision],
    ['allowed', revision],
  );
});
