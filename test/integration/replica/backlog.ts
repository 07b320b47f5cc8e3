import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { until } from '../../support/until.ts';
import { type Site, type Sites, startFollower } from './sites.ts';

export type Backlog = {
  readonly revisions: number;
  /** The puts of each revision. */
  readonly puts: number;
  readonly valueBytes: number;
};

const writers = 8;

export async function writeBacklog(source: Site, { revisions, puts, valueBytes }: Backlog) {
  const value = randomBytes(valueBytes);
  let next = 0;
  const write = async (): Promise<void> => {
    for (let at = next++; at < revisions; at = next++) {
      const success = Array.from({ length: puts }, (_, i) => ({
        requestPut: { key: Buffer.from(`${at}/${i}`), value },
      }));
      await source.client().ask(methods.KV.Txn, { success });
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
}

/** Runs a follower until the replica has the source's revision. The time includes its start. */
export async function catchUp(t: TestContext, sites: Sites) {
  const [revision, startMs] = [await sites.source.revision(), performance.now()];
  await using follower = startFollower(t, sites);
  const hasAll = async () => (await sites.replica.revision()) >= revision;
  await until('the replica has caught up', hasAll, { limitMs: 600_000, pauseMs: 100 });
  const seconds = (performance.now() - startMs) / 1_000;
  const peakKib = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${follower.pid}/status`, 'utf8'))?.[1];
  return { seconds, peakMib: Number(peakKib) / 1_024, output: follower.output };
}
