/** A follower that starts while another one runs. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { ManualClock, turns } from '../../test/support/manual-clock.ts';
import type { Mark } from '../backup/destination/record.ts';
import type { StepInit, StopInit } from '../proto/generated/replicapb.ts';
import { Follower } from './follower.ts';
import type { Sides } from './sides.ts';

const endpoint = 'http://source:2379';
const revision = 5;
const header = { clusterId: 1n, memberId: 2n, revision, raftTerm: 3 };

/** One member. `indexAhead` counts its entries that made no revision, such as grants of leases. */
function sourceWith(indexAhead: () => number, answered: () => void, compactRevision: number) {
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
    if (compactRevision > 0)
      responses.push({ header, canceled: true, events: [], compactRevision, cancelReason: '' });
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
 * one has read the answer. Only the follower's first second passes.
 */
async function startBeside(
  sourceIndexAhead: () => number,
  reportedIndexAhead: () => number,
  compactRevision = 0,
) {
  const [said, stops] = [[] as string[], [] as StopInit[]];
  const replica = {
    revision,
    record: {},
    get hasEnded() {
      return stops.length > 0;
    },
    refresh: () => Promise.resolve(),
    replay: (steps: readonly StepInit[]) => {
      stops.push(...steps.flatMap(({ stop }) => stop ?? []));
      return Promise.resolve();
    },
  };
  const report = (): void => {
    const mark: Mark = { revision, term: 3, indexAhead: reportedIndexAhead(), origins: {} };
    replica.record = { sourceId: header.clusterId, report: { mark: JSON.stringify(mark) } };
  };
  report();
  const [ending, clock] = [new AbortController(), new ManualClock()];
  const running = new Follower({
    source: sourceWith(sourceIndexAhead, report, compactRevision),
    replica,
    clock,
    stop: ending.signal,
    say: (line: string) => said.push(line),
  } as unknown as Sides).run();
  await turns();
  clock.advance(1_000);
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
  assert.deepEqual(
    stops.map(({ reason }) => reason),
    ['OtherHistory'],
  );
});

test('a stop for a gap names the compaction, which another follower may have passed', async () => {
  const { stops } = await startBeside(
    () => 10,
    () => 10,
    9,
  );
  assert.deepEqual(
    stops.map(({ reason, revision }) => [reason, revision]),
    [['Gap', 9]],
  );
});
