import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { silentLog } from '../../base/log.ts';
import type { OperatorState } from '../../base/page/operator-state.ts';
import type { Condition, EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { type OperatorPageSource, operatorPage, pageStateOf } from './operator-page.ts';
import { RecentEventRecorder } from './recent-events.ts';

const clock = new ManualClock();
const browser = { accept: 'text/html,*/*;q=0.8', isOnLoopback: true };

function sourceOf(clusters: readonly EtcdCluster[]): OperatorPageSource {
  return { clock, namespaces: [], state: () => 'acts', clusters: () => clusters, events: () => [] };
}

function named(name: string, status: Partial<EtcdClusterStatus>): EtcdCluster {
  const cluster = clusterOf({ size: 3 });
  return {
    ...cluster,
    metadata: { ...cluster.metadata, name },
    status: { members: [], conditions: [], ...status } as unknown as EtcdClusterStatus,
  };
}

const condition = (type: Condition['type'], status: Condition['status'], message: string) =>
  ({ type, status, reason: 'QuorumLost', message }) as Condition;

test('clusters in trouble come first', () => {
  const phases = ['Healthy', 'Degraded', 'QuorumLost', 'Healthy'] as const;
  const clusters = phases.map((phase, at) => named(`c${at}`, { phase }));
  const { clusters: shown } = pageStateOf(sourceOf(clusters));
  assert.deepEqual(
    shown.map(({ name, tone }) => `${name} ${tone}`),
    ['c2 broken', 'c1 look', 'c0 well', 'c3 well'],
  );
});

test('only conditions that need attention are shown, each cause once', () => {
  const conditions = [
    condition('Available', 'False', 'no quorum'),
    condition('Progressing', 'False', 'as specified'),
    condition('Degraded', 'True', 'no quorum'),
    condition('StorageHealthy', 'False', 'a slow disk'),
  ];
  const messagesOf = (all: readonly Condition[]): readonly string[] =>
    pageStateOf(sourceOf([named('c', { conditions: all })])).clusters.flatMap((one) =>
      one.conditions.map(({ message }) => message),
    );
  assert.deepEqual(messagesOf(conditions), ['no quorum', 'a slow disk']);
  assert.deepEqual(messagesOf([condition('StorageHealthy', 'Unknown', 'not reported')]), []);
});

test('a thousand clusters are counted, a hundred are shown', () => {
  const clusters = Array.from({ length: 1_000 }, (_, at) => named(`c${at}`, { phase: 'Healthy' }));
  const state = pageStateOf(sourceOf(clusters));
  assert.deepEqual([state.clusters.length, state.moreClusters], [100, 900]);
});

test('only clients that ask for HTML get the page, and its data is built once a second', async () => {
  const clusters: EtcdCluster[] = [];
  const { '/': page, '/page.json': data } = operatorPage(sourceOf(clusters));
  assert.equal(await page?.({ ...browser, accept: '*/*' }), undefined);
  assert.equal(await page?.({ ...browser, accept: undefined }), undefined);
  const answer = await page?.(browser);
  assert.match(answer?.body ?? '', /^<!doctype html>/);
  assert.match(answer?.headers?.['content-security-policy'] ?? '', /^default-src 'none'/);
  const countNow = async (): Promise<number> => {
    const json = (await data?.(browser))?.body ?? '';
    return (JSON.parse(json) as OperatorState).clusters.length;
  };
  assert.equal(await countNow(), 0);
  clusters.push(named('c', {}));
  assert.equal(await countNow(), 0);
  clock.advance(1_000);
  assert.equal(await countNow(), 1);
});

test('another pod gets neither the page nor its data', async () => {
  for (const endpoint of Object.values(operatorPage(sourceOf([named('secret', {})])))) {
    assert.equal((await endpoint(browser))?.status, 200);
    const refusal = await endpoint({ ...browser, isOnLoopback: false });
    assert.equal(refusal?.status, 403);
    assert.match(refusal.body, /^[^{]* use kubectl port-forward\n$/);
  }
});

test('the last twenty events are kept, a recurring one only once', async () => {
  const client = { create: async (_: unknown, made: object) => made, mergePatch: async () => ({}) };
  const events = new RecentEventRecorder(client, 'test', clock, silentLog);
  const cluster = clusterOf({});
  for (let at = 0; at < 60; at += 1) {
    const message = at % 2 === 0 ? 'again and again' : `event ${at}`;
    await events.record(cluster, { type: 'Normal', reason: 'Test', message });
  }
  assert.equal(events.recent.length, 20);
  assert.equal(events.recent[0]?.message, 'event 59');
  assert.equal(events.recent.filter(({ message }) => message === 'again and again').length, 1);
});
