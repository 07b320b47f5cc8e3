import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Text } from '../../base/bytes.ts';
import { revocationEntry } from '../../base/reports/reserved-users.ts';
import type { AccessState } from '../../etcd/db/restore/access-state.ts';
import { withoutUndeclared } from './undeclared-access.ts';

test('a restore in place has the revocations of the status before it serves, each once', () => {
  const revocations = [
    { user: 'b', beforeSeconds: 20 },
    { user: 'a', beforeSeconds: 10 },
  ];
  const restore = (state: AccessState, count: number) =>
    withoutUndeclared(
      state,
      { users: [], roles: [], revocations: revocations.slice(0, count) },
      () => {},
    );
  const older = { authRevision: 3, isEnabled: true, users: [], roles: [] };
  assert.deepEqual(restore(older, 0), older);
  const { roles } = restore(restore(older, 1), 2);
  assert.deepEqual(
    roles.map(({ keyPermission }) => keyPermission.map(({ key }) => utf8Text(key))),
    [revocations.toReversed().map(revocationEntry)],
  );
});
