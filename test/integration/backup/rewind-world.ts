/** A member with tenants' keys, and the means to stop a rewind at a known place. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { prefixEnd } from '../../../src/base/bytes.ts';
import type { RequestOpInit } from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { patience } from './backup-commands.ts';
import { txn } from './streamed-writes.ts';

/** Latin-1 stands for bytes, and undefined deletes. */
export type Changes = Readonly<Record<string, string | undefined>>;

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
const text = (some: Uint8Array): string => Buffer.from(some).toString('latin1');

export function manyKeys(prefix: string, count: number, value: string | undefined): Changes {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`${prefix}${i}`, value]));
}

export type RewindWorld = Awaited<ReturnType<typeof rewindWorld>>;

export async function rewindWorld(
  t: TestContext,
  kind: ServerKind = 'etcd-ts',
  flagsIn: (world: DbWorld) => readonly string[] = () => [],
) {
  const world = new DbWorld(t);
  const member = await world.member(kind, 'member', { flags: flagsIn(world) });
  await world.start(member);
  const client = new EtcdClient(member.endpoint);
  t.after(() => client.close());
  const to = [`--endpoints=${member.endpoint}`, ...patience];
  const backup = (...args: readonly string[]) => world.try('etcd-ts', 'backup', ...args, ...to);
  const entries = async (prefix: string) =>
    (await client.range({ key: bytes(prefix), rangeEnd: prefixEnd(bytes(prefix)) })).kvs;
  return {
    world,
    member,
    client,
    to,
    backup,
    entries,
    rewind: (...args: readonly string[]) => backup('rewind', '--quiet-period=0s', ...args),
    keys: async (prefix = '/a/') =>
      Object.fromEntries((await entries(prefix)).map((kv) => [text(kv.key), text(kv.value)])),
    revision: async () => (await client.status()).header?.revision ?? 0,
    /** Returns the last revision. */
    async write(changes: Changes, lease = 0n): Promise<number> {
      const all = Object.entries(changes).map(([name, value]): RequestOpInit => {
        const key = bytes(name);
        if (value === undefined) return { requestDeleteRange: { key } };
        return { requestPut: { key, value: bytes(value), lease } };
      });
      let revision = 0;
      while (all.length > 0) revision = await txn(client, all.splice(0, 50));
      return revision;
    },
  };
}

/**
 * Starts a rewind through a proxy that holds its requests back once they exceed `heldFromBytes`,
 * and returns when it is held.
 */
export async function heldRewind(
  t: TestContext,
  { world, member }: RewindWorld,
  heldFromBytes: number,
  ...args: readonly string[]
) {
  let held: Socket | undefined;
  const proxy = createServer((down) => {
    const up = connect(member.config.clientPort, '127.0.0.1');
    for (const socket of [down, up]) {
      socket.on('error', () => {}).on('close', () => [down.destroy(), up.destroy()]);
    }
    t.after(() => down.destroy());
    up.pipe(down);
    down.on('data', (chunk) => {
      up.write(chunk);
      if (held === undefined && down.bytesRead > heldFromBytes) held = down.pause();
    });
  }).listen(0, '127.0.0.1');
  t.after(() => proxy.close());
  await once(proxy, 'listening');
  const endpoint = `--endpoints=127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const flags = ['--yes', '--quiet-period=0s', '--max-txn-ops=2', '--keepalive-time=1h', endpoint];
  const line = ['backup', 'rewind', ...flags, ...patience, ...args];
  const command = new RunningCommand(etcdTs, line, { cwd: world.folder });
  const kill = () => command[Symbol.asyncDispose]();
  t.after(kill);
  const socket = await until('the rewind is held', () => held);
  return { command, kill, release: () => void socket.resume(), cut: () => void socket.destroy() };
}
