import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyBytes, utf8Bytes, utf8Text } from '../../base/bytes.ts';
import {
  entryPrefixes,
  revocationEntry,
  userRecordRole,
} from '../../base/reports/reserved-users.ts';
import { seededAccess } from './source-record.ts';

/** The operator's list in a seed, if the source's has these entries. */
function seededList(...entries: readonly string[]) {
  const keyPermission = entries.map((entry) => {
    return { key: utf8Bytes(entry), rangeEnd: emptyBytes, permType: 0 as const };
  });
  const roles = [{ name: utf8Bytes(userRecordRole), keyPermission }];
  const source = { authRevision: 5, isEnabled: true, users: [], roles };
  return seededAccess(source, source)
    ?.roles.find(({ name }) => utf8Text(name) === userRecordRole)
    ?.keyPermission.map(({ key }) => utf8Text(key));
}

test("of the source operator's list, a seed takes only the revoked certificates", () => {
  const listed = `${entryPrefixes.deleted}app`;
  const revoked = revocationEntry({ user: 'app', beforeSeconds: 9 });
  assert.deepEqual([seededList(listed, revoked), seededList(listed)], [[revoked], undefined]);
});
