/** Both servers run with their numeric flags at zero, below it and just above it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flagTable } from '../../../src/etcd/config/flag-table.ts';
import { parse } from '../../support/member/parsed-command.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withTwins } from './twins.ts';

/** With a tiny value, each of these would hide the effect of all others. */
const crippling = [
  'max-request-bytes',
  'quota-backend-bytes',
  'max-learners',
  'grpc-keepalive-timeout',
  'corrupt-check-time',
];
const unknownToEtcd = ['force-new-cluster-bump-from', 'store-check-interval'];

function allFlagsAt(value: number): readonly string[] {
  return flagTable
    .filter(({ name, kind }) => /int|duration/.test(kind) && !crippling.includes(name))
    .filter(({ name }) => !unknownToEtcd.includes(name))
    .map(({ name, kind }) => `--${name}=${value}${kind === 'duration' ? 'ms' : ''}`)
    .filter((flag) => parse([flag]).kind === 'config');
}

const settings = {
  zero: [...allFlagsAt(0), '--max-learners=0', '--grpc-keepalive-timeout=0'],
  // With a negative batch limit, etcd's compactions never end.
  negative: [
    ...allFlagsAt(-1),
    '--compaction-batch-limit=0',
    '--quota-backend-bytes=-1',
    '--grpc-keepalive-timeout=-1s',
  ],
  tiny: allFlagsAt(1),
};

for (const [name, flags] of Object.entries(settings)) {
  test(`both answer alike with ${name} settings`, { skip: missingPeers('etcd') }, async () => {
    await withTwins(async (twins) => {
      const key = Uint8Array.of(1);
      for (const way of ['grpc', 'json'] as const) {
        assert.ok('ok' in (await twins.same('/etcdserverpb.KV/Put', { key }, way)));
        for (const length of [0, 1, 2]) {
          const success = Array.from({ length }, () => ({ requestRange: { key } }));
          await twins.same('/etcdserverpb.KV/Txn', { success }, way);
        }
      }
      await twins.same('/etcdserverpb.KV/Compact', { revision: 3, physical: true });
      await twins.same('/etcdserverpb.Lease/LeaseGrant', { ID: 1n, TTL: 1 });
      await Promise.all([twins.etcd.restart('SIGTERM'), twins.ours.restart('SIGTERM')]);
      for (const revision of [2, 3]) await twins.same('/etcdserverpb.KV/Range', { key, revision });
    }, flags);
  });
}
