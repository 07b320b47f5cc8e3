import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findIncompatibility, identityHeaders } from './peer-headers.ts';
import type { PeerIdentity } from './transport.ts';

function identity(revision?: number): PeerIdentity {
  const same = { memberId: 1n, clusterId: 7n, serverVersion: '3.7.0', advertisePeerUrls: [] };
  return { ...same, firstRevision: () => revision };
}

/** The sender's headers as they arrive, with lower-case names. */
function sentBy(sender: PeerIdentity): Record<string, string> {
  const headers = Object.entries(identityHeaders(sender));
  return Object.fromEntries(headers.map(([name, value]) => [name.toLowerCase(), String(value)]));
}

test('members of clusters that began with other data exchange no raft messages', () => {
  assert.equal(findIncompatibility(sentBy(identity(1)), identity(57)), 'first revision mismatch');
  for (const [theirs, ours] of [[1, 1], [1, undefined], [undefined, 57], []]) {
    const found = findIncompatibility(sentBy(identity(theirs)), identity(ours));
    assert.equal(found, undefined, `${theirs} and ${ours}`);
  }
});
