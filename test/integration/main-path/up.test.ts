/** `etcd-ts up`: a manifest as processes on this machine. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withClient, withUp } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;

test('a killed member is restarted and the data stays', { skip }, async () => {
  await withUp(3, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    const leader = up.status().members.find(({ role }) => role === 'leader');
    assert.ok(leader?.pid != null);
    process.kill(leader.pid, 'SIGKILL');
    await until('another process stands for the killed one', () => {
      const again = up.status().members.find(({ name }) => name === leader.name);
      return again?.pid != null && again.pid !== leader.pid;
    });
    await up.settled(3);
    assert.equal(await withClient(up, (client) => client.get('a')), '1');
  });
});

test('with authentication on members are still seen and restarted', { skip }, async () => {
  await withUp(3, async (up) => {
    const call = async (path: string, body: object): Promise<void> => {
      const url = new URL(`/v3/auth/${path}`, up.status().endpoints[0]);
      const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body) });
      if (!answer.ok) throw new Error(await answer.text());
    };
    await call('user/add', { name: 'root', password: 'pw' });
    await call('user/grant', { user: 'root', role: 'root' });
    await call('enable', {});
    const follower = up.status().members.find(({ role }) => role === 'follower');
    assert.ok(follower?.pid != null);
    process.kill(follower.pid, 'SIGKILL');
    await until('another process stands for the killed one', () => {
      const again = up.status().members.find(({ name }) => name === follower.name);
      return again?.pid != null && again.pid !== follower.pid;
    });
    await up.settled(3);
    // Without a login no member can be replaced, so the cluster is not called healthy.
    await until('the remedy is named', () => up.outputTail(1_000).includes('db reset-root'));
    await until('it is called degraded', () => up.status().phase === 'Degraded');
  });
});

test('a changed size scales the running cluster out and in', { skip }, async () => {
  await withUp(1, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    up.writeManifest(3);
    await up.settled(3);
    const count = await withClient(up, (client) => client.memberList());
    assert.equal(count.members.filter(({ isLearner }) => !isLearner).length, 3);
    up.writeManifest(1);
    await up.settled(1);
    assert.equal(await withClient(up, (client) => client.get('a')), '1');
  });
});

test('a stopped cluster leaves no process, and the next run finds its data', { skip }, async () => {
  await withUp(3, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    const pids = up.status().members.map(({ pid }) => pid);
    await up.stop();
    for (const pid of pids) assert.throws(() => process.kill(pid ?? 0, 0), /ESRCH/);
    await up.run([]);
    await until('new processes', () =>
      up.status().members.every(({ pid }) => pid !== null && !pids.includes(pid)),
    );
    await up.settled(3);
    assert.equal(await withClient(up, (client) => client.get('a')), '1');
  });
});
