/** `etcd-ts up`: a manifest as processes on this machine. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { EtcdClient } from '../support/etcd-client.ts';
import { UpCluster } from '../support/processes/up-cluster.ts';
import { changeStoredBytes } from '../support/storage/damage.ts';
import { until } from '../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;

async function withUp(
  size: number,
  body: (up: UpCluster) => Promise<void>,
  spec: readonly string[] = [],
): Promise<void> {
  const up = await UpCluster.start({ size, spec });
  try {
    await body(up);
  } catch (error) {
    throw new Error(`etcd-ts up said:\n${up.outputTail()}`, { cause: error });
  } finally {
    await up.close();
  }
}

async function withClient<T>(up: UpCluster, body: (client: EtcdClient) => Promise<T>): Promise<T> {
  const endpoint = new URL(up.status().endpoints[0] ?? '').host;
  const client = new EtcdClient(endpoint, 10_000);
  try {
    // Retry in case the leader changes; the commands are idempotent.
    const { answer } = await until('the cluster answers', async () => ({
      answer: await body(client),
    }));
    return answer;
  } finally {
    client.close();
  }
}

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
    await until('it is called healthy', () => up.status().phase === 'Healthy');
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

test('a volume emptied during a full stop is replaced without losing writes', {
  skip,
}, async () => {
  await withUp(3, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    const before = await withClient(up, (client) => client.memberList());
    const victim = up.status().members.find(({ role }) => role !== 'leader');
    assert.ok(victim !== undefined);
    await up.stop();
    rmSync(victim.dataDir, { recursive: true });
    await up.run([]);
    await until('another member in its place', async () => {
      const { members } = await withClient(up, (client) => client.memberList());
      const ids = new Set(members.map(({ ID }) => ID));
      const old = before.members.find(({ name }) => name === victim.name);
      return old !== undefined && !ids.has(old.ID);
    });
    await up.settled(3);
    assert.equal(await withClient(up, (client) => client.get('a')), '1');
  });
});

for (const [what, folderOf] of [
  ['their folders', dirname],
  ['their data', (dataDir: string): string => dataDir],
] as const) {
  test(`a quorum that lost ${what} for good is brought back by the steps that are printed`, {
    skip,
  }, async () => {
    await withUp(3, async (up) => {
      await withClient(up, (client) => client.put('a', '1'));
      const [first, ...others] = up.status().members;
      await up.stop();
      for (const { dataDir } of others) rmSync(folderOf(dataDir), { recursive: true });
      await up.run([]);
      const [, lost, command = ''] = await until(
        'the advice',
        () =>
          /the quorum is lost: (.*) of 3 voting [^]*^ *(\S+ server .*--force-new-cluster)$/m.exec(
            up.outputTail(200),
          ) ?? undefined,
      );
      assert.equal(lost, 'up-1, up-2');
      assert.match(command, new RegExp(`--name=${first?.name} `));
      await up.stop();
      await runUntil(command, 'became leader');
      await up.run([]);
      await up.settled(3);
      assert.equal(await withClient(up, (client) => client.get('a')), '1');
    });
  });
}

test('a lost quorum is recovered from the survivors if the manifest allows it', {
  skip,
}, async () => {
  await withUp(3, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    const [, ...others] = up.status().members;
    await up.stop();
    for (const { dataDir } of others) rmSync(dirname(dataDir), { recursive: true });
    await up.run([]);
    const [, line] = await until(
      'the line to write',
      () => /write (\S+: "\w+") below metadata.annotations/.exec(up.outputTail(200)) ?? undefined,
    );
    const manifest = readFileSync(up.manifestPath, 'utf8');
    const told = manifest.replace('metadata:\n', `metadata:\n  annotations: { ${line} }\n`);
    writeFileSync(up.manifestPath, told);
    await up.settled(3);
    assert.equal(await withClient(up, (client) => client.get('a')), '1');
  });
});

test('a member whose store differs from the others is found, replaced, and writes go on', {
  skip,
}, async () => {
  const spec = ['etcdOptions: ["--corrupt-check-time=500ms"]'];
  await withUp(
    3,
    async (up) => {
      await withClient(up, (client) => client.put('a', 'what-was-stored'));
      const victim = up.status().members.find(({ role }) => role === 'leader');
      assert.ok(victim !== undefined);
      const before = await withClient(up, (client) => client.memberList());
      await up.stop();
      const config = { kind: 'etcd-ts', dataDir: victim.dataDir } as const;
      const damaged = { name: victim.name, isRunning: false, config };
      changeStoredBytes(damaged, 'what-was-stored', 'what-was-sTored');
      await up.run([]);
      await until('another member in its place', async () => {
        const { members } = await withClient(up, (client) => client.memberList());
        const old = before.members.find(({ name }) => name === victim.name);
        return members.length === 3 && members.every(({ ID }) => ID !== old?.ID);
      });
      await up.settled(3);
      await until('writes are taken again', () =>
        withClient(up, async (client) => {
          await client.put('b', '1');
          return true;
        }),
      );
      assert.equal(await withClient(up, (client) => client.get('a')), 'what-was-stored');
    },
    spec,
  );
});

/** Runs a shell command and stops it once it has printed the given text. */
async function runUntil(command: string, words: string): Promise<void> {
  const child = spawn('/bin/sh', ['-c', `exec ${command} 2>&1`], { stdio: 'pipe' });
  const exited = new Promise((resolve) => child.once('exit', resolve));
  let said = '';
  child.stdout.on('data', (part: Buffer) => (said += part.toString()));
  try {
    await until(`it says "${words}"`, () => {
      if (said.includes(words)) return true;
      throw new Error(said);
    });
  } finally {
    child.kill('SIGTERM');
    await exited;
  }
}
