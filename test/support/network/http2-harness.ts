/** Our gRPC server with a few test methods, a manual clock, and one client that sends raw frames. */
import assert from 'node:assert/strict';
import { silentLog } from '../../../src/base/log.ts';
import type { MemoryAccount } from '../../../src/etcd/scheduling/memory-account.ts';
import type { Scheduler } from '../../../src/etcd/scheduling/scheduler.ts';
import { unshared } from '../../../src/etcd/scheduling/sharing.ts';
import type { Endings } from '../../../src/etcd/telemetry/calls/endings.ts';
import { Http2GrpcServer } from '../../../src/etcd/transport/grpc/http2-grpc-server.ts';
import type { Keepalive } from '../../../src/etcd/transport/grpc-server.ts';
import type { Rpc, RpcStream } from '../../../src/etcd/transport/rpc.ts';
import { ManualClock } from '../manual-clock.ts';
import { Http2Peer } from './http2-peer.ts';

export const echoPath = '/test.Echo/Echo';
export const stuckPath = '/test.Echo/Stuck';
export const listPath = '/test.Echo/List';
export const bidiPath = '/test.Echo/Bidi';

export type World = {
  readonly peer: Http2Peer;
  readonly clock: ManualClock;
  readonly server: Http2GrpcServer;
  readonly memory: MemoryAccount;
  readonly scheduler: Scheduler;
  readonly endings: Endings;
  /** Answers that `stuckPath` waits for. */
  readonly stuck: (() => void)[];
  readonly streams: RpcStream[];
  handled: number;
};

export async function withPeer(
  run: (world: World) => Promise<void>,
  options: {
    readonly streams?: number;
    readonly greets?: boolean;
    readonly keepalive?: Keepalive;
    readonly capacityBytes?: number;
  } = {},
): Promise<void> {
  const clock = new ManualClock();
  const peer = new Http2Peer();
  const stuck: (() => void)[] = [];
  const streams: RpcStream[] = [];
  const rpcs: Rpc[] = [
    { kind: 'unary', path: echoPath, handle: (request) => (world.handled++, request) },
    {
      kind: 'unary',
      path: stuckPath,
      handle: (request) => new Promise((resolve) => stuck.push(() => resolve(request))),
    },
    { kind: 'server-stream', path: listPath, open: (stream) => void streams.push(stream) },
    { kind: 'bidi-stream', path: bidiPath, open: (stream) => void streams.push(stream) },
  ];
  const sharing = unshared({ clock, capacityBytes: options.capacityBytes ?? Infinity });
  const { memory, scheduler, endings } = sharing;
  const server = new Http2GrpcServer({
    sharing,
    rpcs,
    receiveBytesMax: 4 * 1024 * 1024,
    concurrentStreamsMax: options.streams ?? 2 ** 32 - 1,
    ...(options.keepalive === undefined ? {} : { keepalive: options.keepalive }),
    clock,
    log: silentLog,
  });
  const world: World = {
    peer,
    clock,
    server,
    memory,
    scheduler,
    endings,
    stuck,
    streams,
    handled: 0,
  };
  server.accept(peer.serverSide);
  if (options.greets !== false) peer.greet();
  try {
    await run(world);
  } finally {
    peer.destroy();
    await server.stop(0);
  }
  assert.equal(memory.heldBytes, 0, 'a closed connection holds no memory');
}
