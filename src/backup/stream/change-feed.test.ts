import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { Code, etcdMessage } from '../../etcd/errors.ts';
import {
  decodeWatchResponse,
  encodeWatchResponse,
  type RangeRequestInit,
  type WatchRequestInit,
} from '../../etcd/proto/generated/etcdserverpb.ts';
import { ChangeFeed } from './change-feed.ts';

const roundTripMs = 10;

/** A member whose watch sends only what the test tells it to. */
class Member {
  readonly clock = new ManualClock();
  version = '3.7.3';
  /** The code with which it refuses `Origin`, if it does. */
  originRefusal: number | undefined = Code.unimplemented;
  compactRevision = 0;
  /** Whether each watch has asked for fragments. */
  readonly watches: boolean[] = [];
  /** The revisions that were read to see whether they are compacted. */
  readonly checked: number[] = [];
  #responses = new PassThrough({ objectMode: true });

  async call({ path }: { path: string }, { revision }: RangeRequestInit): Promise<object> {
    if (path.endsWith('/Origin') && this.originRefusal !== undefined)
      throw new CallError(this.originRefusal, 'refused');
    if (revision === undefined) return { version: this.version, header: { revision: 1 } };
    this.checked.push(revision);
    await this.clock.after(roundTripMs);
    if (revision >= this.compactRevision) return {};
    throw new CallError(Code.outOfRange, etcdMessage('Compacted'));
  }

  async stream(): Promise<object> {
    const responses = new PassThrough({ objectMode: true });
    this.#responses = responses;
    return {
      [Symbol.asyncIterator]: () => responses[Symbol.asyncIterator](),
      cancel: () => responses.end(),
      write: ({ createRequest }: WatchRequestInit) => {
        if (createRequest !== undefined) this.watches.push(createRequest.fragment === true);
      },
    };
  }

  put(modRevision: number): void {
    const events = [{ kv: { key: Uint8Array.of(1), modRevision } }];
    this.#responses.write(decodeWatchResponse(encodeWatchResponse({ events })));
  }

  async pass(ms: number, stepMs = ms): Promise<void> {
    await turns();
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      this.clock.advance(stepMs);
      await turns(3);
    }
  }
}

async function follow(t: TestContext, member: Member) {
  const stop = new AbortController();
  t.after(() => stop.abort());
  const position = { revision: 1, changes: undefined, isStored: true, completeMs: undefined };
  const feed = new ChangeFeed(position, 0, {
    ...{ clock: member.clock, stop: stop.signal, frozenMs: 10_000, askMs: 1_000 },
    connect: async () => member as unknown as Connection,
    recognise: async () => 1,
    troubled: () => {},
  });
  const ended = Readable.from(feed.news()).toArray().catch(String);
  await turns();
  return { feed, ended };
}

for (const [who, originRefusal, isAsked] of [
  ['Go etcd', Code.unimplemented, false],
  ['etcd-ts', undefined, true],
  ['etcd-ts, by a user who is not root,', Code.permissionDenied, true],
] as const) {
  test(`${who} is ${isAsked ? 'asked' : 'not asked'} for fragments`, async (t) => {
    const member = Object.assign(new Member(), { originRefusal });
    await follow(t, member);
    assert.deepEqual(member.watches, [isAsked]);
  });
}

for (const [version, checked] of [
  ['3.5.17', [1, 2]],
  ['3.5.18', []],
] as const) {
  test(`500 responses of etcd ${version} cost ${checked.length} round trips`, async (t) => {
    const member = Object.assign(new Member(), { version });
    const { feed } = await follow(t, member);
    member.put(2);
    await turns();
    for (let revision = 3; revision <= 501; revision += 1) member.put(revision);
    await member.pass(2 * roundTripMs, roundTripMs);
    assert.deepEqual([feed.revision, member.checked], [501, checked]);
  });
}

test('no revision of a batch is delivered if an old etcd has compacted its first one', async (t) => {
  const member = Object.assign(new Member(), { version: '3.5.17' });
  const { feed, ended } = await follow(t, member);
  member.put(2);
  await turns();
  for (const revision of [3, 4, 5]) member.put(revision);
  await member.pass(roundTripMs);
  member.compactRevision = 3;
  await member.pass(roundTripMs);
  assert.equal(feed.revision, 2);
  assert.match(String(await ended), /compacted revision 3 while it was read/);
});

test('a silent watch gets twice the time at each attempt, until the feed has caught up', async (t) => {
  const member = new Member();
  const { feed } = await follow(t, member);
  await member.pass(15_000, 500);
  assert.equal(member.watches.length, 2);
  await member.pass(15_000, 500);
  member.put(2);
  await member.pass(500);
  assert.deepEqual([member.watches.length, feed.revision], [2, 2]);
  await member.pass(25_000, 500);
  assert.equal(member.watches.length, 3);
  await member.pass(20_000, 500);
  assert.equal(member.watches.length, 4);
});
