import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { MemberClient } from './member-client.ts';
import { foreignReason } from './member-identity.ts';
import { observeMembers } from './observe-members.ts';
import { peerListOf, publicReportOf } from './public-endpoints.ts';

/** Resolves to the address of a server that answers each path with this text. */
async function serving(t: TestContext, answer: (path: string) => string): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    response.setHeader('X-Etcd-Cluster-ID', 'c1');
    response.end(answer(url));
  });
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const metricsOf = (...lines: readonly string[]) =>
  ['etcd_server_id{server_id="1"} 1', 'etcd_server_has_leader 1', ...lines].join('\n');

test('the metrics say which member has raised an alarm, which /health does not', async (t) => {
  const metrics = metricsOf('etcd_debugging_server_alarms{server_id="2",alarm_type="CORRUPT"} 1');
  const address = await serving(t, (path) => (path === '/metrics' ? metrics : 'ALARM CORRUPT'));
  const { alarms, errors } = await publicReportOf(`http://${address}`);
  assert.deepEqual([alarms, errors], [[], ['memberID:2 alarm:CORRUPT']]);
});

const list =
  '[{"id":18446744073709551615,"peerURLs":["http://a:2380"],"name":"a"},' +
  '{"id":2,"peerURLs":["http://b:2380"],"isLearner":true}]';

test('the peer port gives IDs, names and learners', async (t) => {
  assert.deepEqual(await peerListOf(await serving(t, () => list), undefined), {
    clusterId: 0xc1n,
    members: [
      { id: 2n ** 64n - 1n, name: 'a', peerUrls: ['http://a:2380'], isLearner: false },
      { id: 2n, name: '', peerUrls: ['http://b:2380'], isLearner: true },
    ],
  });
});

test('an answer that is no whole list gives none', async (t) => {
  for (const text of ['', '{}', '[]', '[null]', '[{"id":"1","peerURLs":[]}]', '[{"id":1}]'])
    assert.equal(await peerListOf(await serving(t, () => text), undefined), undefined, text);
});

/**
 * Observes a member that refuses the operator, which expects it in this cluster and at this URL.
 */
async function lockedOut(t: TestContext, clusterId: bigint, peerUrl: string) {
  const asked: string[] = [];
  const address = await serving(t, (path) => {
    asked.push(path);
    return path === '/members' ? list : metricsOf();
  });
  const client: Partial<MemberClient> = {
    endpoint: `http://${address}`,
    status: () => Promise.reject(new Error('etcdserver: user name is empty')),
    foreignReason: (shown) => foreignReason({ clusterId, peerUrl }, shown),
  };
  const readPeerPort = () => peerListOf(address, undefined);
  const [view] = await observeMembers([
    { memberName: 'a', client: client as MemberClient, readPeerPort },
  ]);
  return { view, asked };
}

test('without a login, the voters are read after the probe that confirms them', async (t) => {
  const { view, asked } = await lockedOut(t, 0xc1n, 'http://a:2380');
  assert.equal(view?.kind === 'public' && view.report.members?.length, 2);
  assert.deepEqual(asked.slice(-3), ['/readyz/linearizable_read', '/metrics', '/members']);
});

test('without a login, the list of another cluster is not taken for ours', async (t) => {
  assert.equal((await lockedOut(t, 0xc2n, 'http://a:2380')).view?.kind, 'foreign');
  assert.equal((await lockedOut(t, 0xc1n, 'http://c:2380')).view?.kind, 'foreign');
});

for (const [sentence, leader, expected] of [
  ['a learner without a leader gives its own list on the peer port', 0n, [false, 2]],
  ['a learner with a leader is not asked for a list', 1n, undefined],
] as const) {
  test(sentence, async (t) => {
    const address = await serving(t, () => list);
    const status = { header: { memberId: 2n }, isLearner: true, leader, errors: [] };
    const client: Partial<MemberClient> = {
      status: () => Promise.resolve(status as never),
      foreignReason: () => undefined,
    };
    const readPeerPort = () => peerListOf(address, undefined);
    const [view] = await observeMembers([
      { memberName: 'b', client: client as MemberClient, readPeerPort },
    ]);
    const own = view?.kind === 'reported' ? view.report.memberList : assert.fail();
    assert.deepEqual(own && [own.isConfirmed, own.members.length], expected);
  });
}
