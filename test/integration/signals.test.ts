/** A member takes signals as Go etcd does; `SERVER=etcd` shows that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCluster } from '../support/processes/process-cluster.ts';

const unheeded = ['SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGXFSZ', 'SIGPIPE'];

test('only SIGQUIT ends a member under nohup, and no signal opens a debugger', async (t) => {
  await withCluster(t, { size: 1, runBy: ['nohup'] }, async (cluster) => {
    const member = cluster.member(0);
    for (const signal of [...unheeded, 'SIGIO', 'SIGHUP']) {
      process.kill(member.pid as number, signal);
      assert.equal((await fetch(`${member.clientUrl}/version`)).status, 200, signal);
    }
    assert.equal(await member.kill('SIGQUIT'), 'code 2');
    assert.match(member.logText(), /^SIGQUIT: quit$/m);
    assert.doesNotMatch(member.logText(), /Debugger listening|Starting inspector/);
  });
});

test('without nohup SIGHUP ends a member', async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    assert.equal(await cluster.member(0).kill('SIGHUP'), 'SIGHUP');
  });
});
