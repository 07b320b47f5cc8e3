import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import { OtherVoters } from './other-voters.ts';

/** Member 1 of cluster 7 asks member 2, whose URL gives this answer. */
async function ask(t: TestContext, status: number, body: string) {
  const server = createServer((_, response) => response.writeHead(status).end(body));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dialer = new PeerDialer();
  t.after(() => {
    dialer.close();
    server.close();
  });
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const voters = new OtherVoters({
    ...{ dialer, clientPortDialer: () => dialer, clock: new ManualClock() },
    config: { electionTimeoutMs: 1_000 },
    consensus: { clusterId: 7n, memberId: 1n },
    members: () => [{ id: 2n, name: 'b', peerUrls: urls, clientUrls: [], isLearner: false }],
  });
  const serving: bigint[] = [];
  await voters.ask((id) => void serving.push(id));
  return { serving, doAllAnswer: await voters.doAllAnswer() };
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
  ['a server that answers everything gives no evidence', 200, 'null', [], false],
] as const) {
  test(claim, async (t) => {
    assert.deepEqual(await ask(t, status, body), { serving, doAllAnswer });
  });
}
