/** Data.RaiseRevision on real members, as the operator calls it after volumes were reverted. */
import assert from 'node:assert/strict';
import { on } from 'node:events';
import { test } from 'node:test';
import { status } from '@grpc/grpc-js';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { WatchResponse } from '../../src/proto/generated/etcdserverpb.ts';
import { call } from '../faults/damage/calls.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';

const { RaiseRevision, Origin } = methods.Data;
const revision = 1_000_000_090;
const skip = process.env['SERVER'] === 'etcd' && 'a call of etcd-ts only';

test(
  'a raised revision ends the watches, keeps the keys, and reaches every member',
  { skip },
  (t) =>
    withCluster(t, { size: 3 }, async (cluster) => {
      const [first, absent] = [cluster.member(0), cluster.member(2)];
      await cluster.lead(first);
      const client = cluster.client(first);
      await client.put('a', 'kept');
      await absent.kill('SIGKILL');
      const before = await call(client, Origin, {});
      const watch = client.watch().on('error', () => {});
      const answers = on(watch, 'data') as AsyncIterableIterator<[WatchResponse]>;
      // This client has seen revision 90, which the cluster has lost.
      watch.write({ createRequest: { key: utf8Bytes('a'), startRevision: 91 } });
      assert.equal((await answers.next()).value[0].created, true);

      for (const _ of [1, 2]) {
        const { header } = await call(client, RaiseRevision, { revision });
        assert.equal(header?.revision, revision);
      }
      const [ended] = (await answers.next()).value as [WatchResponse];
      assert.deepEqual([ended.canceled, ended.compactRevision], [true, revision]);
      watch.cancel();
      assert.equal((await client.put('b', 'later')).header?.revision, revision + 1);
      const after = await call(client, Origin, {});
      assert.deepEqual(
        [after.kind, after.source, after.revision, after.bumpedRevision],
        ['forced', before.id, 2, revision],
      );

      await cluster.restart(absent);
      assert.equal(await until('a read', () => cluster.client(absent).get('a')), 'kept');
      await cluster.assertSameState();
      for (const wrong of [0, 10 ** 14]) {
        const refused = call(client, RaiseRevision, { revision: wrong });
        await assert.rejects(refused, { code: status.INVALID_ARGUMENT });
      }
    }),
);
