/**
 * `node test/bench/grpc-servers.ts`: what our gRPC server and grpc-js cost for a method that
 * answers a constant of 300 bytes. h2load keeps 20 calls under way on each of 50 connections.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { systemClock } from '../../src/base/clock.ts';
import { silentLog } from '../../src/base/log.ts';
import { Http2GrpcServer } from '../../src/etcd/transport/grpc/http2-grpc-server.ts';
import { GrpcJsServer } from '../support/network/grpc-js-server.ts';
import { runH2load } from './load/h2load.ts';

const path = '/bench.Constant/Get';
const answer = new Uint8Array(300);
const request = { path, message: new Uint8Array(20), answerBytes: answer.length };
const shape = { connections: 50, streams: 20 };
const folder = mkdtempSync(`${tmpdir()}/grpc-servers-`);

for (const [name, Served, calls] of [
  ['ours', Http2GrpcServer, 1_000_000],
  ['grpc-js', GrpcJsServer, 100_000],
] as const) {
  const server = new Served({
    rpcs: [{ kind: 'unary', path, handle: () => answer }],
    receiveBytesMax: 1_024,
    concurrentStreamsMax: 100,
    clock: systemClock,
    log: silentLog,
  });
  const port = createServer({ noDelay: true }, (socket) => server.accept(socket));
  await once(port.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `127.0.0.1:${(port.address() as AddressInfo).port}`;
  await runH2load({ folder }, endpoint, shape, calls / 2, request);
  const before = process.cpuUsage();
  const { seconds } = await runH2load({ folder }, endpoint, shape, calls, request);
  const { user, system } = process.cpuUsage(before);
  const cpu = ((user + system) / calls).toFixed(1);
  console.log(`${name}: ${Math.round(calls / seconds)} calls a second, ${cpu} µs of CPU each`);
  port.close();
  await server.stop(0);
}
rmSync(folder, { recursive: true });
