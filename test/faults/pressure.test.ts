/** A member keeps working when file descriptors run out or its log output is not read. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { get } from 'node:https';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { PlainConnection } from '../bench/bystander/plain-connection.ts';
import { freePort } from '../support/network/ports.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';

const descriptors = 200;

test('clients cannot take the file descriptors that a member needs', async (t) => {
  const metricsUrl = `http://127.0.0.1:${await freePort()}`;
  const runBy = ['sh', '-c', `ulimit -n ${descriptors}; exec "$0" "$@"`] as const;
  const flags = [`--listen-metrics-urls=${metricsUrl}`];
  await withCluster(t, { size: 1, runBy, flags }, async (cluster) => {
    const member = cluster.member(0);
    const client = cluster.client(member);
    await client.put('a', '1');
    const sockets: Socket[] = [];
    let closed = 0;
    const asked = 2 * descriptors;
    for (let i = 0; i < asked; i += 1) {
      const socket = connect(member.config.clientPort, '127.0.0.1');
      socket.on('error', () => {});
      socket.on('close', () => (closed += 1));
      sockets.push(socket);
    }
    const overLimit = asked - (descriptors - 150 - 1);
    await until('connections over the limit are closed', () => closed >= overLimit);
    assert.equal(closed, overLimit);
    await client.put('a', '2');
    // These calls open new files: a copy of the store, and a snapshot.
    await client.call('/etcdserverpb.Maintenance/Defragment', new Uint8Array(0), () => {});
    assert.equal((await fetch(`${metricsUrl}/health`)).status, 200);
    assert.equal((await fetch(`${member.clientUrl}/health`)).status, 200);
    const ask = async (host: string): Promise<void> => {
      const connection = new PlainConnection(member.endpoint, { host });
      await connection.call(methods.Lease.LeaseLeases, {}).finally(() => connection.close());
    };
    await assert.rejects(ask('127.0.0.1'));
    await ask('127.0.0.2');
    await member.logs(/connections are refused/);
    for (const socket of sockets) socket.destroy();
    await until('there is room again', () => cluster.etcdctl('get', 'a').catch(() => undefined));
  });
});

test('an address at the limit of connections keeps its probes over TLS', async (t) => {
  const url = `https://127.0.0.1:${await freePort()}`;
  const runBy = ['sh', '-c', 'ulimit -n 160; exec "$0" "$@"'] as const;
  const flags = ['--auto-tls', `--listen-client-http-urls=${url}`];
  await withCluster(t, { size: 1, runBy, flags }, async (cluster) => {
    const member = cluster.member(0);
    for (let i = 0; i < 60; i += 1) {
      const socket = connect(member.config.clientPort, '127.0.0.1').on('error', () => {});
      t.after(() => socket.destroy());
      await once(socket, 'connect');
    }
    await member.logs(/connections are refused/);
    const ask = (path: string) =>
      once(get(url + path, { rejectUnauthorized: false, agent: false }), 'response');
    assert.equal((await ask('/livez'))[0].resume().statusCode, 200);
    await assert.rejects(ask('/debug/vars'));
  });
});

test('a member serves while its log output is blocked, and the lines arrive later', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'full-pipe-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const pipe = join(folder, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const end = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
  t.after(() => closeSync(end));
  const isFull = () => {
    try {
      return writeSync(end, Buffer.alloc(4096)) === 0;
    } catch {
      return true;
    }
  };
  while (!isFull());
  const runBy = ['sh', '-c', `exec "$0" "$@" 2>'${pipe}'`] as const;
  const flags = ['--log-outputs=stdout,stderr'];
  await withCluster(t, { size: 1, runBy, flags }, async (cluster) => {
    await cluster.client(cluster.member(0)).put('a', '1');
    let read = '';
    const chunk = Buffer.alloc(65_536);
    await until('the lines are there', () => {
      read += chunk.toString('utf8', 0, readSync(end, chunk));
      return read.includes('starting an etcd server') && read.includes('ready to serve');
    });
    assert.equal(await cluster.member(0).stop(), 'code 0');
  });
});
