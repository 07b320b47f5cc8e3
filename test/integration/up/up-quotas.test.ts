/** `spec.quotas` in a cluster of `up`, with real members. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock, test } from 'node:test';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { memberLabels } from '../../../src/operator/resources/labels.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { clusterOf, startMs } from '../../support/operator/operator-fixtures.ts';
import { world } from '../../support/operator/plugin-world.ts';
import { type UpCluster, withUp } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;
const value = 'x'.repeat(10_000);
/** They make a member's answer as large as it can be. */
const others = Array.from(
  { length: 998 },
  (_, at) => `{ prefix: ${`/${at}/`.padEnd(256, 'x')}, size: 1Ki }`,
).join();

function statusOf(up: UpCluster): EtcdClusterStatus {
  const text = readFileSync(join(up.folder, 'data', 'up-state.json'), 'utf8');
  return (JSON.parse(text) as { status: EtcdClusterStatus }).status;
}

/** `kubectl etcd status`, with an API server in memory whose one pod leads to a real member. */
async function pluginStatus(up: UpCluster): Promise<string> {
  const { plugin, put, pods } = world({}, { quotas: statusOf(up).quotas });
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
  put('pod', 'main-0-0', { status }, { labels: memberLabels(clusterOf({}), 'main-0') });
  Object.assign(pods, { forward: async () => new URL(up.status().endpoints[0] ?? '').host });
  // The plugin's deadlines count from the time of its own clock.
  mock.timers.enable({ apis: ['Date'], now: startMs });
  return await plugin('status').finally(() => mock.timers.reset());
}

test('quotas are added, raised and removed without a restart or a failed call', { skip }, (t) =>
  withUp(3, async (up) => {
    const { endpoints, members } = up.status();
    const clients = endpoints.map((endpoint) => new EtcdClient(new URL(endpoint).host, 10_000));
    t.after(() => {
      for (const client of clients) client.close();
    });
    let keys = 0;
    /** Tries a new key of the tenant on every member. A failed put of its neighbor is recorded. */
    const failures: unknown[] = [];
    const refusals = async () => {
      const puts = clients.map(async (client) => {
        await client.put('/b/key', 'small').catch((error: unknown) => failures.push(error));
        return await client.put(`/a/${keys++}`, value).then(
          () => false,
          (error: Error) => /prefix "\/a\/"/.test(error.message) || !failures.push(error),
        );
      });
      return (await Promise.all(puts)).filter(Boolean).length;
    };
    const declare = async (size: string | undefined, refusing: number) => {
      const quotas = `quotas: [{ prefix: /a/, size: ${size} }, { prefix: /b/, size: 1Mi }, ${others}]`;
      up.writeManifest(3, size === undefined ? [] : [quotas]);
      await until(`${refusing} members refuse`, async () => (await refusals()) === refusing);
    };

    await declare('50Ki', 3);
    await until('up warns', () => /prefix "\/a\/" has reached the size/.test(up.outputTail()));
    assert.equal(up.status().phase, 'Healthy');
    const shown = await pluginStatus(up);
    assert.match(shown, /\/a\/ +Enforce +50 KiB +[\d.]+ \w+ \(\d{3,}%\)/);
    assert.equal(shown.match(/ Enforce /g)?.length, 1_000, shown.slice(-600));
    await declare('500Mi', 0);
    await declare('50Ki', 3);
    await declare(undefined, 0);
    assert.deepEqual(failures, []);
    const pids = (all: typeof members) => all.map(({ pid }) => pid);
    assert.deepEqual(pids(up.status().members), pids(members));
  }),
);

const small = [
  'etcdOptions: [--quota-backend-bytes=20000000]',
  'quotas: [{ prefix: /a/, size: 1Mi }, { prefix: /b/, size: 1Gi }]',
];

test('Remediate compacts limited history, and a full store names its live keys', { skip }, (t) =>
  withUp(
    1,
    async (up) => {
      const client = new EtcdClient(new URL(up.status().endpoints[0] ?? '').host, 10_000);
      t.after(() => client.close());
      const large = 'x'.repeat(300_000);
      const fill = async (keyOf: (at: number) => string) => {
        for (let at = 0; at < 200; at += 1) await client.put(keyOf(at), large);
      };
      const said = (words: RegExp) => until(`up says ${words}`, () => words.test(up.outputTail()));
      await until('the quotas are in force', () => statusOf(up).quotas?.prefixes.length === 2);

      await assert.rejects(
        fill(() => '/a/key'),
        /history/,
      );
      await said(/prefix "\/a\/" has filled much of the store .* etcdctl compact \d+/);
      up.writeManifest(1, [...small, 'maintenance: { nospace: Remediate }']);
      await said(/a prefix's history fills the store: compacted/);
      await until('a write', () => client.put('/a/key', large).then(() => true));

      up.writeManifest(1, small);
      await until('the manifest is read', () => statusOf(up).maintenance === undefined);
      await assert.rejects(
        fill((at) => `/b/${at}`),
        /database space exceeded$/,
      );
      const advice = await until('the store is scanned', () =>
        statusOf(up).conditions.find(({ message }) => message.includes('Live keys fill the store')),
      );
      assert.match(advice.message, /prefixes: "\/b\/" .*etcd-ts top/);
      assert.doesNotMatch(advice.message, /etcdctl compact/);
    },
    small,
  ),
);
