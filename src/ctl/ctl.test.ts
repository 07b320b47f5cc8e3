/** Tests where `etcd-ts ctl` differs from etcdctl. test/against-etcd/etcdctl covers the rest. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import {
  Server,
  ServerCredentials,
  type ServerWritableStream,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import type { Outcome } from '../../test/against-etcd/etcdctl/command.ts';
import { CommandWithin } from '../../test/against-etcd/etcdctl/command-within.ts';
import { freePort } from '../../test/support/network/ports.ts';
import { encodeSnapshotResponse } from '../proto/generated/etcdserverpb.ts';

async function run(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<Omit<Outcome, 'stdout'> & { readonly stdout: string }> {
  const command = new CommandWithin({ args, env, cwd: '.' });
  command.endInput();
  const outcome = await command.outcome();
  return { ...outcome, stdout: outcome.stdout.toString() };
}

test('no command waits forever for an unreachable cluster', async () => {
  const nowhere = [`--endpoints=127.0.0.1:${await freePort()}`, '--command-timeout=2s'];
  const commands = [
    'get a',
    'user list',
    'role list',
    'lease list',
    'lease timetolive 1',
    'auth status',
  ];
  const ends = await Promise.all(
    commands.map(async (command) => {
      const { end, stderr } = await run([...command.split(' '), ...nowhere]);
      assert.match(
        stderr,
        /^warning: .*: connect ECONNREFUSED .*\nError: context deadline exceeded\n$/,
      );
      return end;
    }),
  );
  assert.deepEqual(new Set(ends), new Set(['code 1', 'code 2']));
});

test('a duplicate setting is refused, and an unknown one is reported', async () => {
  const twice = await run(['version', '--hex'], { ETCDCTL_HEX: 'true' });
  assert.equal(twice.end, 'code 1');
  assert.equal(twice.stderr, 'Error: --hex and ETCDCTL_HEX are both given: unset one of them\n');
  const unknown = await run(['version'], { ETCDCTL_HXE: '1', ETCDCTL_API: '3', ETCD_NAME: 'm1' });
  assert.equal(unknown.end, 'code 0');
  assert.equal(unknown.stderr, 'warning: ETCDCTL_HXE: no such option\n');
  const wrong = await run(['version'], { ETCDCTL_DIAL_TIMEOUT: 'soon' });
  assert.match(wrong.stderr, /^warning: ETCDCTL_DIAL_TIMEOUT is not used: time: invalid duration/);
});

test('--debug prints settings but hides secrets', async () => {
  const { stderr } = await run(['version', '--debug', '--user=ann:sesame', '--password=sesame']);
  assert.match(stderr, /^ETCDCTL_ENDPOINTS=\[127\.0\.0\.1:2379\]$/m);
  assert.match(stderr, /^ETCDCTL_PASSWORD=\(given\)$/m);
  assert.doesNotMatch(stderr, /sesame/);
});

test('an unimplemented command suggests an alternative', async () => {
  const { end, stderr } = await run(['check', 'perf']);
  assert.equal(end, 'code 1');
  assert.match(stderr, /^Error: etcd-ts has no "check": use the etcdctl of etcd/);
});

/** A fake server that implements only Snapshot. */
async function serveSnapshot(t: TestContext, parts: readonly Uint8Array[]): Promise<string> {
  const server = new Server();
  const same = (bytes: Buffer): Buffer => bytes;
  const send = (call: ServerWritableStream<Buffer, Buffer>): void => {
    for (const blob of parts) call.write(Buffer.from(encodeSnapshotResponse({ blob })));
    call.end();
  };
  const path = '/etcdserverpb.Maintenance/Snapshot';
  server.register(path, send as UntypedHandleCall, same, same, 'serverStream');
  t.after(() => server.forceShutdown());
  return await new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(`127.0.0.1:${port}`) : reject(error),
    );
  });
}

test('a snapshot gets its final name only when it is complete', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'ctl-snapshot-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const data = [Buffer.alloc(700, 'a'), Buffer.alloc(324, 'b')];
  const checksum = createHash('sha256').update(Buffer.concat(data)).digest();
  const damaged = [Buffer.alloc(700, 'x'), ...data.slice(1)];
  const path = join(folder, 'backup.db');
  const save = async (parts: readonly Uint8Array[]) =>
    await run(['snapshot', 'save', path, `--endpoints=${await serveSnapshot(t, parts)}`]);

  const refusals = [
    [data, 'Error: sha256 checksum not found [bytes: 1024]\n'],
    [[...damaged, checksum], /^Error: sha256 checksum does not match/],
  ] as const;
  for (const [parts, words] of refusals) {
    const { end, stderr } = await save(parts);
    assert.equal(end, 'code 5');
    if (typeof words === 'string') assert.equal(stderr, words);
    else assert.match(stderr, words);
    assert.deepEqual(readdirSync(folder), []);
  }
  // The checksum may be split across chunks.
  const whole = [...data, checksum.subarray(0, 5), checksum.subarray(5)];
  assert.equal((await save(whole)).stdout, `Snapshot saved at ${path}\n`);
  assert.deepEqual(readFileSync(path), Buffer.concat(whole));
  assert.deepEqual(readdirSync(folder), ['backup.db']);
});
