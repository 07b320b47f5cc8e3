import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import { OtherVoters } from './other-voters.ts';

/**
 * Member 1 of cluster 7 asks member 2, which gives this answer at `/serving`, and `read` elsewhere.
 */
async function ask(t: TestContext, status: number, body: string, read = { status: 200, id: '7' }) {
  const server = createServer(({ url }, response) => {
    if (url === '/serving') response.writeHead(status).end(body);
    else response.writeHead(read.status, { 'X-Etcd-Cluster-Id': read.id }).end('false');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dialer = new PeerDialer();
  t.after(() => {
    dialer.close();
    server.close();
  });
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const voters = new OtherVoters({
    dialer,
    clientPortDialer: () => dialer,
    clock: new ManualClock(),
    config: { electionTimeoutMs: 1_000 },
    consensus: { clusterId: 7n, memberId: 1n },
    members: () => [{ id: 2n, name: 'b', peerUrls: urls, clientUrls: [], isLearner: false }],
  });
  const serving: bigint[] = [];
  await voters.ask((id) => void serving.push(id));
  return {
    serving,
    doAllAnswer: await voters.doAllAnswer(),
    isSubstitute: await voters.serves(2n),
  };
}

const json = (clusterId: number, memberId: number, isServing = true): string =>
  JSON.stringify({ clusterId, memberId, isServing });

for (const [claim, status, body, serving, doAllAnswer] of [
  ['a member that serves is evidence', 200, json(7, 2), [2n], true],
  ['a member that does not serve is no evidence', 200, json(7, 2, false), [], true],
  ['a third member behind a load balancer is evidence', 200, json(7, 3), [3n], false],
  ['a URL that leads back to this member gives no evidence', 200, json(7, 1), [], false],
  ['a member of another cluster gives no evidence', 200, json(8, 2), [], false],
  ['an older member gives no evidence', 404, '404 page not found', [], false],
  ['a damaged member gives no evidence', 503, '', [], false],
  ['a server that answers everything gives no evidence', 200, 'null', [], false],
] as const) {
  test(claim, async (t) => {
    const found = await ask(t, status, body);
    assert.deepEqual([found.serving, found.doAllAnswer], [serving, doAllAnswer]);
  });
}

for (const [voter, status, body, read, isSubstitute] of [
  ['a voter that serves', 200, json(7, 2), undefined, true],
  ['a voter that does not serve', 200, json(7, 2, false), undefined, false],
  ['a damaged voter', 503, '', undefined, false],
  ["another member at the voter's URL", 200, json(7, 3), undefined, false],
  ['a member of another cluster', 200, json(8, 2), undefined, false],
  ['Go etcd that confirms a read', 404, '', undefined, true],
  ['Go etcd without a quorum', 404, '', { status: 500, id: '7' }, false],
  ['Go etcd of another cluster', 404, '', { status: 200, id: '8' }, false],
] as const) {
  test(`${voter} is ${isSubstitute ? 'a' : 'no'} substitute for a damaged member`, async (t) => {
    assert.equal((await ask(t, status, body, read)).isSubstitute, isSubstitute);
  });
}
