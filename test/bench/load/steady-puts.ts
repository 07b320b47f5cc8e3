import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../support/etcd-client.ts';

export const steadyValue = 'v'.repeat(2_000);

/** Sends puts at even intervals, one at a time, so that none shares a batch. */
export async function putSteadily(client: EtcdClient, perSecond: number, seconds: number) {
  const startMs = performance.now();
  for (let i = 1; i <= Math.ceil(seconds * perSecond); i += 1) {
    await client.put(`key-${i % 500}`, steadyValue);
    await sleep(Math.max(0, startMs + (i * 1_000) / perSecond - performance.now()));
  }
}
