import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { catchUp, writeBacklog } from './backlog.ts';
import { assertEqualSites, startReplica, startSource } from './sites.ts';

const without = {
  link: 'the backlog would take more than a minute, and a fast link needs more memory',
  leases: 'they are no part of a watch',
};

test('a follower takes 200 MB in 1,000 revisions of Go etcd within 300 MiB', {
  skip: missingPeers('etcd', 'etcdctl'),
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const sites = { source, replica: await startReplica(t, source) };
  await writeBacklog(source, { revisions: 1_000, puts: 2, valueBytes: 100_000 });
  const { peakMib } = await catchUp(t, sites);
  assert.ok(peakMib <= 300, `${peakMib} MiB`);
  await assertEqualSites(sites);
});
