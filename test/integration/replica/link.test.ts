/** What the replica's commands make of the link between the sites. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Traffic } from '../../support/network/distant-link.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import {
  assertEqualSites,
  caughtUp,
  replicaCommand,
  runReplica,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
const filledBytes = 4_000_000;
/** The link carries this much in one round trip. A smaller window leaves it idle in between. */
const roundTripBytes = 250_000;

async function fill(source: Site): Promise<void> {
  for (let at = 0; at < 40; at += 1)
    await source.client().put(`key${at}`, 'x'.repeat(filledBytes / 40));
}

function assertFilled(by: string, { deliveredBytes, underWayBytesMost }: Traffic): void {
  assert.ok(deliveredBytes >= filledBytes, `${by} got only ${deliveredBytes} bytes over the link`);
  assert.ok(underWayBytesMost >= roundTripBytes, `${by} had ${underWayBytesMost} bytes under way`);
}

for (const kind of ['etcd', 'etcd-ts'] as const) {
  test(`a seed and a follower of ${kind} fill the link, and find no way around it`, {
    skip,
  }, async (t) => {
    const source = await startSource(t, { kind, size: 3 });
    const { link, hasUsers, tls } = source;
    // The commands learn the other addresses from the member list.
    const flags = () => source.flags({ urls: source.cluster.member(0).advertisedUrl });
    await fill(source);
    const replica = await startReplica(t, { flags, hasUsers, tls });
    assertFilled('the seed', link.takeTraffic());
    await fill(source);
    const named = { source: { flags }, replica };
    const follower = startFollower(t, named);
    await caughtUp({ source, replica });
    assertFilled('the follower', link.takeTraffic());

    link.fault = 'cut';
    const revision = await replica.revision();
    await source.client().put('during', 'the cut');
    await follower.waitFor('cannot read the source');
    assert.notEqual((await runReplica(named, 'promote')).code, 0);
    assert.equal(await replica.revision(), revision);
    link.fault = undefined;
    await assertEqualSites({ source, replica });
  });
}

test('a seed refuses a folder that is in use before it downloads', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  await fill(source);
  source.link.takeTraffic();

  const inUse = `--data-dir=${source.cluster.folder}`;
  const seeded = await replicaCommand('seed', ...source.flags(), inUse);

  assert.match(seeded.stderr, /not empty/);
  assert.ok(source.link.takeTraffic().deliveredBytes < filledBytes / 10);
});
