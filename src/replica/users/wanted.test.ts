import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes } from '../../base/bytes.ts';
import type { AccessState } from '../../etcd/db/restore/access-state.ts';
import { SourceRecord, seededAccess } from './source-record.ts';
import { wantedFrom } from './wanted.ts';

function state(authRevision: number, names: readonly string[], hash?: string): AccessState {
  const login = hash === undefined ? undefined : { password: utf8Bytes(hash), options: undefined };
  const users = names.map((name) => ({ name: utf8Bytes(name), roles: [], login }));
  return { authRevision, isEnabled: false, users, roles: [] };
}

const seed = state(2, ['ann'], 'seeded');
const record = new SourceRecord(seededAccess(seed, seed) ?? assert.fail());

for (const [what, reading, told, isUnsure] of [
  ['of the present version counts', state(4, ['ann', 'bob']), ['ann', 'bob'], false],
  ['counts after a change that is seen', state(5, ['ann']), ['ann'], false],
  ['does not count after a change that is not', state(5, ['ann', 'bob']), [], true],
  ['of etcd 3.4 counts only for new users', state(0, ['ann', 'bob']), ['bob'], false],
] as const) {
  test(`a snapshot ${what}`, () => {
    const wanted = wantedFrom(reading, record, state(4, ['ann', 'bob'], 'new'));
    assert.deepEqual([[...wanted.logins.keys()], wanted.isUnsure], [told, isUnsure]);
  });
}
