import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startPeerMember } from '../../../test/support/network/peer-member.ts';
import { freePort } from '../../../test/support/network/ports.ts';
import { patienceMs } from '../../../test/support/until.ts';
import { plaintextDialer } from '../consensus/peer/peer-dialer.ts';
import type { Member } from '../state/membership/member.ts';
import { requireOwnData } from './own-data.ts';

const clusterId = 7n;
const url1 = `http://127.0.0.1:${await freePort()}`;
const url2 = `http://127.0.0.1:${await freePort()}`;
const newUrl = `http://127.0.0.1:${await freePort()}`;

const member = (id: bigint, ...peerUrls: readonly string[]): Member => ({
  id,
  name: `m${id}`,
  peerUrls,
  clientUrls: [],
  isLearner: false,
});

/** Starts member 1's data under this name and URL. `at` is member 1's URL in the member list. */
function start(name: string, advertised: string, at = url1): Promise<void> {
  const config = { name, dataDir: '/data', initialAdvertisePeerUrls: [advertised] };
  const members = [member(1n, at), member(2n, url2)];
  const boot = { memberId: 1n, clusterId, isRestart: true, hasSeenNoLeader: false };
  return requireOwnData(config, boot, members, plaintextDialer, {
    timeout: () => AbortSignal.timeout(patienceMs),
  });
}

test('a member starts on its own data, also renamed, moved, or at another’s old address', async () => {
  await start('m1', url1);
  await start('renamed', url1);
  await start('renamed', newUrl);
  await start('m1', url2);
});

test('another member’s directory is refused based on its stored member list', async () => {
  const words = /\/data is that of member 1 \(m1\), but the flags are those of member 2 \(m2\)/;
  await assert.rejects(start('m2', url2), words);
});

test('a copy of a member that runs is refused, whatever its flags say', async (t) => {
  const original = await startPeerMember(1n, {}, 0, clusterId);
  t.after(() => original.transport.stop());
  for (const name of ['m1', 'm3']) {
    await assert.rejects(start(name, newUrl, original.url), /member 1 is already running/);
  }
  const other = await startPeerMember(5n, {}, 0, clusterId);
  t.after(() => other.transport.stop());
  await start('m1', url1, other.url);
});

test('only a member that joins waits less than a second for its own URL', async () => {
  const config = { name: 'm1', dataDir: '/data', initialAdvertisePeerUrls: [url1] };
  const members = [member(1n, url1), member(2n, url2)];
  const waits: number[] = [];
  const timeout = (ms: number): AbortSignal => AbortSignal.abort(waits.push(ms));
  for (const kind of [{ isRestart: true }, { hasSeenNoLeader: true }, {}]) {
    const boot = { memberId: 1n, clusterId, isRestart: false, hasSeenNoLeader: false, ...kind };
    await requireOwnData(config, boot, members, plaintextDialer, { timeout });
  }
  assert.deepEqual(waits, [1_000, 1_000, 250]);
});
