import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DeclaredPermission } from '../../api/users/etcd-role.ts';
import { describePermission, permissionOf } from './permissions.ts';

type Range = Omit<DeclaredPermission, 'access'>;

const rows: readonly [Range, key: string, rangeEnd: string, words: string][] = [
  [{ key: 'a' }, 'a', '', 'read key "a"'],
  [{ key: 'a', rangeEnd: 'c' }, 'a', 'c', 'read keys from "a" up to "c"'],
  [{ prefix: '/app/' }, '/app/', '/app0', 'read keys that begin with "/app/"'],
  [{ allKeys: true }, '\0', '\0', 'read every key'],
  [{ key: 'a', allKeys: false }, 'a', '', 'read key "a"'],
  [{ prefix: '' }, '\0', '\0', 'read every key'],
  [{ prefix: 'é' }, '\u00c3\u00a9', '\u00c3\u00aa', 'read keys that begin with "é"'],
  [{ key: 'ключ' }, Buffer.from('ключ').toString('latin1'), '', 'read key "ключ"'],
];

for (const [declared, key, rangeEnd, words] of rows) {
  test(`${JSON.stringify(declared)} lets a role ${words}`, () => {
    const permission = permissionOf({ ...declared, access: 'Read' });
    assert.deepEqual(permission, { key, rangeEnd, access: 'Read' });
    assert.equal(describePermission(permission), words);
  });
}
