/** Repeating a lost proposal relies on other leaders ignoring one from an earlier term. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';

/** Go etcd loses the proposals of an aborted transfer, so a slow machine must not abort one. */
const flags = ['--election-timeout=5000'];

test('each write succeeds once while leadership moves between two members of etcd', {
  skip: missingPeers('etcd'),
}, async (t) => {
  await withCluster(t, { size: 3, kinds: ['etcd', 'etcd', 'etcd-ts'], flags }, async (cluster) => {
    const ours = cluster.member(2);
    const client = cluster.client(ours);
    const done = new AbortController();
    let written = 0;
    const write = async (): Promise<void> => {
      for (; !done.signal.aborted; written += 1) await client.put('key', 'value');
    };
    const move = async (): Promise<void> => {
      for (let moves = 0; moves < 30; moves += 1) {
        await cluster.lead(cluster.member(moves % 2));
        const before = written;
        await until('writes go on', () => done.signal.aborted || written > before + 32);
      }
    };
    const all = [move(), ...Array.from({ length: 16 }, write)];
    await Promise.all(all.map((one) => one.finally(() => done.abort())));
    assert.equal((await client.range({ key: utf8Bytes('key') })).kvs[0]?.version, written);
    await ours.logs(/proposing requests again/);
  });
});
