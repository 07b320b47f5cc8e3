/** Streaming to a real S3 server that rejects writes for a while. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readStreamReport } from '../../../src/operator/features/backup/io/read-stream-report.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePort } from '../../support/network/ports.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { backupCommand, bucket, ended, faultyFront, missingS3, S3Server } from './s3-server.ts';

const place = `s3://${bucket}/main/`;

test('changes that S3 rejects for a while are stored eventually, and restore', {
  skip: missingS3(),
}, async (t) => {
  const world = new DbWorld(t);
  const [server, member] = await Promise.all([
    S3Server.start(t, world),
    world.member('etcd-ts', 'source'),
  ]);
  await world.start(member);
  let [isRefusing, refused] = [false, 0];
  const port = await faultyFront(t, server, ({ url = '', method }, answer) => {
    if (!isRefusing || method !== 'PUT' || !url.includes('.jsonl.gz')) return undefined;
    refused += 1;
    answer.writeHead(503, { 'content-type': 'application/xml', connection: 'close' });
    answer.end('<Error><Code>SlowDown</Code><Message>not now</Message></Error>');
    return true;
  });
  const s3 = `--s3-endpoint=http://127.0.0.1:${port}`;
  const once = { AWS_MAX_ATTEMPTS: '1' };
  const args = ['stream', place, s3, `--endpoints=${member.endpoint}`, '--max-lag=1s'];
  const statusPort = await freePort();
  const report = () => readStreamReport('127.0.0.1', statusPort);
  const isLive = async () => (await fetch(`http://127.0.0.1:${statusPort}/livez`)).ok;
  args.push(`--listen-status=127.0.0.1:${statusPort}`);
  await using stream = backupCommand(world, args, once);
  await stream.waitFor('.snapshot');
  const client = new EtcdClient(member.endpoint);
  t.after(() => client.close());
  isRefusing = true;
  await client.put('a', '1');
  await until('a file is refused', () => refused > 1);
  await client.put('a', '2');
  await until('the stall is reported', async () => (await report()).problem.includes('SlowDown'));
  assert.equal(await isLive(), false);
  isRefusing = false;
  await until('the stream has caught up', async () => {
    const { problem, coverage } = await report();
    return problem === '' && coverage?.restorable.at(-1)?.toRevision === 3 && (await isLive());
  });
  // A stopping stream stores what it has received. The refusal proves that it has this change.
  [isRefusing, refused] = [true, 0];
  const { header } = await client.put('a', '3');
  await until('the last change is refused', () => refused > 0);
  const stopped = stream.stop();
  isRefusing = false;
  assert.equal(await stopped, 0, stream.output);
  assert.match(stream.output, /SlowDown not now; it is tried again/);
  assert.deepEqual(server.uploads(), []);

  const dataDir = world.path('restored');
  const restore = ['restore', place, s3, '--bump-revision=0', `--data-dir=${dataDir}`];
  const restored = await ended(backupCommand(world, restore));
  assert.equal(restored.code, 0, restored.output);
  const found = (await world.json('etcd-ts', 'db', 'hash', dataDir)) as { hash: number };
  assert.equal(found.hash, (await client.hashKv(header?.revision ?? 0)).hash);
  const verified = await ended(backupCommand(world, ['verify', place, s3]));
  assert.match(verified.output, /^verified changes: revisions \d+ to 4, /m);
});
