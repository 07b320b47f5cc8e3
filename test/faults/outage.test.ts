/** `--drain-when-unhealthy`, as clients see it. The long suite `ride` has whole applications. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { status } from '@grpc/grpc-js';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../support/processes/peers.ts';
import { until } from '../support/until.ts';
import { leaderAmong, type Node, withNetwork } from './proxied-cluster.ts';
import { TooLate, whileInTime } from './while-in-time.ts';

const flags = ['--drain-when-unhealthy', '--fast-failover'];
const run = promisify(execFile);

/** Opens a watch and an idle connection, and records how the member ends them. */
async function attach(t: TestContext, { client, member }: Node) {
  const seen: { goAway?: true; watch?: Error } = {};
  const idle = connect(member.clientUrl).on('error', () => {});
  idle.on('goaway', () => (seen.goAway = true));
  t.after(() => idle.destroy());
  const watch = client.watch().on('error', (error) => (seen.watch = error));
  watch.write({ createRequest: { key: utf8Bytes('key') } });
  await once(watch, 'data');
  return seen;
}

test('a member that is cut off sends its clients away, and serves what needs no quorum', {
  skip: missingPeers('etcdctl'),
}, async (t) => {
  await withNetwork(t, flags, async (nodes, network) => {
    const victim = await leaderAmong(nodes);
    const { client, member } = victim;
    await client.put('key', 'before');
    const seen = await attach(t, victim);
    network.isolate(victim.port);
    await until('the member ends the watch and the connection', () => seen.goAway && seen.watch);
    const details = 'etcdserver: this member cannot serve, because it has no leader';
    assert.equal(seen.watch?.message, `14 UNAVAILABLE: ${details}`);

    const get = (path: string) => fetch(`${member.clientUrl}${path}`);
    assert.ok((await (await get('/readyz')).text()).includes(details));
    assert.ok((await get('/readyz?exclude=linearizable_read')).ok, 'the startup probe passes');
    assert.ok((await get('/livez')).ok);
    await client.status();
    assert.equal(await client.get('key', true), 'before');
    assert.ok((await client.snapshot()).length > 0);

    // grpc-js has two wordings for REFUSED_STREAM.
    const refused = { code: status.UNAVAILABLE, details: /refused by server|REFUSED_STREAM/ };
    await assert.rejects(client.put('key', 'refused'), refused);
    await assert.rejects(client.get('key'), refused);
    const body = JSON.stringify({ key: btoa('key'), value: btoa('refused') });
    const json = await fetch(`${member.clientUrl}/v3/kv/put`, { method: 'POST', body });
    assert.deepEqual([json.status, json.headers.get('connection')], [503, 'close']);

    // Both clients repeat a refused write, and so reach the member that serves.
    const other = await leaderAmong(nodes.filter((node) => node !== victim));
    const put = [`--endpoints=${member.endpoint},${other.member.endpoint}`, 'put', 'moved', 'v'];
    const patient = ['--dial-timeout=30s', '--command-timeout=30s', ...put];
    for (let i = 0; i < 10; i += 1) await run(peerProgram('etcdctl'), patient);
    await run(etcdTs, ['ctl', ...patient]);

    network.heal();
    assert.equal(await until('the member serves again', () => client.get('key')), 'before');
    assert.equal((await client.range({ key: utf8Bytes('moved') })).kvs[0]?.version, 11);
  });
});

test("etcd's client renews a lease although every new stream picks the draining member", {
  skip: missingPeers('etcdctl'),
}, async (t) => {
  await withNetwork(t, flags, async (nodes, network) => {
    const leader = await leaderAmong(nodes);
    const victim = nodes.find((node) => node !== leader) as Node;
    const endpoints = `--endpoints=${victim.member.endpoint},${leader.member.endpoint}`;
    const patient = [endpoints, '--dial-timeout=30s', '--command-timeout=30s'];
    const { stdout } = await run(peerProgram('etcdctl'), [...patient, 'lease', 'grant', '600']);
    const seen = await attach(t, victim);
    network.isolate(victim.port);
    await until('the member drains', () => seen.watch);

    // A login precedes each stream and ends at the leader, so round robin picks the other next.
    const args = [...patient, '--user=a:b', 'lease', 'keep-alive', stdout.split(' ')[1] ?? ''];
    const keeper = spawn(peerProgram('etcdctl'), args, { stdio: ['ignore', 'pipe', 'ignore'] });
    t.after(() => keeper.kill());
    const [output] = await Promise.race([once(keeper.stdout, 'data'), once(keeper, 'close')]);
    assert.match(String(output), /keepalived with TTL\(600\)/);
    // A connection that is held meanwhile is served afterwards.
    await run(peerProgram('etcdctl'), [...patient, 'endpoint', 'status']);
  });
});

test('a client that names only a draining member does not spin on its refusals', {
  skip: missingPeers('etcdctl'),
}, async (t) => {
  await withNetwork(t, flags, async (nodes, network) => {
    const victim = await leaderAmong(nodes);
    const { clientUrl, endpoint } = victim.member;
    const seen = await attach(t, victim);
    network.isolate(victim.port);
    await until('the member drains', () => seen.watch);
    // A slow machine only makes the counts smaller.
    for (const path of ['watch', 'kv/range']) {
      let refusals = 0;
      for (const endMs = Date.now() + 1_000; Date.now() < endMs; refusals += 1) {
        const answer = await fetch(`${clientUrl}/v3/${path}`, {
          method: 'POST',
          body: '{"key":"YQ=="}',
        });
        assert.match(await answer.text(), /this member cannot serve/);
      }
      assert.ok(refusals <= 3, `${path} was refused ${refusals} times`);
    }
    const put = [`--endpoints=${endpoint}`, '--command-timeout=3s', 'put', 'key', 'refused'];
    const { stderr } = await run(peerProgram('etcdctl'), put).then(
      () => assert.fail('the write was taken'),
      (error: { stderr: string }) => error,
    );
    assert.ok(stderr.split('there is no connection available').length <= 12, stderr);
  });
});

test('without a quorum a member keeps its clients, and is not ready', async (t) => {
  await withNetwork(t, flags, async (nodes) => {
    const [survivor, ...lost] = nodes as [Node, ...Node[]];
    const { member } = survivor;
    const seen = await attach(t, survivor);
    await Promise.all(lost.map((node) => node.member.kill('SIGKILL')));
    const get = (path: string) => fetch(`${member.clientUrl}${path}`);
    await until('the outage has lasted for twice the time before a drain', async () => {
      const metrics = await (await get('/metrics')).text();
      return Number(/^etcd_ts_outage_seconds{cause="NoLeader"} (.*)/m.exec(metrics)?.[1]) > 4.5;
    });
    const { status, headers } = await get('/readyz');
    assert.deepEqual([seen, status, headers.get('connection')], [{}, 503, 'keep-alive']);
    assert.ok((await get('/livez')).ok);
  });
});

test('an election dismisses no client', async (t) => {
  await whileInTime(t, () =>
    withNetwork(t, flags, async (nodes) => {
      const leader = await leaderAmong(nodes);
      const survivors = nodes.filter((node) => node !== leader);
      const seen = await Promise.all(survivors.map((node) => attach(t, node)));
      await leader.member.kill('SIGKILL');
      await Promise.all(survivors.map(({ client }) => client.put('key', 'after')));
      if (seen.some(({ goAway, watch }) => goAway ?? watch)) throw new TooLate('a client left');
    }),
  );
});
