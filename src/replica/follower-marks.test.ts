/** How a follower that starts compares the source with the mark that another one has reported. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { ManualClock, turns } from '../../test/support/manual-clock.ts';
import type { Mark } from '../backup/history/record.ts';
import type { StepInit } from '../etcd/proto/generated/replicapb.ts';
import { Follower } from './follower.ts';
import type { Sides } from './sides.ts';

const endpoint = 'http://source:2379';
const revision = 5;
const header = { clusterId: 1n, memberId: 2n, revision, raftTerm: 3 };

/** One member. `indexAhead` counts its entries that made no revision, such as grants of leases. */
function sourceWith(indexAhead: () => number, answered: () => void) {
  const answerTo = (method: string | undefined): object => {
    const index = revision + indexAhead();
    const raft = { leader: 2n, raftTerm: 3, raftIndex: index, raftAppliedIndex: index };
    if (method === 'Status') return { header, ...raft, version: '3.7.0', errors: [] };
    const members = [{ ID: 2n, name: 'm', clientURLs: [endpoint], peerURLs: [] }];
    return { header, members, id: '', alarms: [], kvs: [] };
  };
  const call = ({ path }: { readonly path: string }): Promise<object> => {
    const answer = answerTo(path.split('/').at(-1));
    answered();
    return Promise.resolve(answer);
  };
  const stream = (): Promise<object> => {
    const responses = new PassThrough({ objectMode: true });
    responses.push({ header, created: true, events: [], compactRevision: 0 });
    return Promise.resolve(
      Object.assign(responses, { write() {}, cancel: () => responses.push(null) }),
    );
  };
  const session = {
    settings: () => Promise.resolve({ endpoints: [endpoint] }),
    connect: () => Promise.resolve({ call, stream, close() {} }),
  };
  return { session, answerMs: 5_000 };
}

/**
 * Starts a follower. The other follower reports a mark after each answer of the source, before this
 * one has read the answer. The clock stands still, so only the follower's first turn runs.
 */
async function startBeside(sourceIndexAhead: () => number, reportedIndexAhead: () => number) {
  const [said, stops] = [[] as string[], [] as unknown[]];
  const replica = {
    revision,
    record: {},
    refresh: () => Promise.resolve(),
    replay: (steps: readonly StepInit[]) => {
      stops.push(...steps.flatMap(({ stop }) => stop?.reason ?? []));
      return Promise.resolve();
    },
  };
  const report = (): void => {
    const mark: Mark = { revision, term: 3, indexAhead: reportedIndexAhead(), origins: {} };
    replica.record = { sourceId: header.clusterId, report: { mark: JSON.stringify(mark) } };
  };
  report();
  const ending = new AbortController();
  const running = new Follower({
    ...{ source: sourceWith(sourceIndexAhead, report), replica, clock: new ManualClock() },
    ...{ stop: ending.signal, say: (line: string) => said.push(line) },
  } as unknown as Sides).run();
  await turns();
  ending.abort();
  await running;
  return { said, stops };
}

test("a slow follower does not take another's newer mark for a restore of the source", async () => {
  let entries = 10;
  const { said, stops } = await startBeside(
    () => entries,
    () => (entries += 1),
  );
  assert.deepEqual(stops, []);
  assert.deepEqual(said, ['following m from revision 5']);
});

test('a source that is behind an earlier mark has another history', async () => {
  const { stops } = await startBeside(
    () => 10,
    () => 11,
  );
  assert.deepEqual(stops, ['OtherHistory']);
});
