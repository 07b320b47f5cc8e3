import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../test/support/manual-clock.ts';
import { until } from '../../test/support/until.ts';
import { Code, etcdMessage } from '../proto/errors.ts';
import {
  encodeWatchResponse,
  type RangeRequestInit,
  type WatchRequestInit,
  type WatchResponseInit,
} from '../proto/generated/etcdserverpb.ts';
import { CallError } from './call-error.ts';
import { ChangeFeed, type FeedNews } from './change-feed.ts';
import { busyBytesMin } from './channel.ts';
import type { Connection } from './connection.ts';
import { messageBytesMax } from './watch-mode.ts';
import { slicedWatch } from './watch-slices.ts';

const roundTripMs = 10;
const tooLarge = 'Received message larger than max (2 vs 1)';

/** A member whose watch sends only what the test tells it to. */
class Member {
  readonly clock = new ManualClock();
  version = '3.7.3';
  /** The code with which it refuses `Origin`, if it does. */
  originRefusal: number | undefined = Code.unimplemented;
  compactRevision = 0;
  receivedBytes = 0;
  /** The limit for a message of each connection. */
  readonly limits: (number | undefined)[] = [];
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
    this.send({ events });
  }

  send(response: WatchResponseInit): void {
    this.#responses.write(slicedWatch.decodeResponse(encodeWatchResponse(response)));
  }

  async fail(error: Error = new CallError(Code.resourceExhausted, tooLarge)): Promise<void> {
    this.#responses.destroy(error);
    await this.pass(100, 50);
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
  const troubles: string[] = [];
  const feed = new ChangeFeed(position, 0, {
    clock: member.clock,
    stop: stop.signal,
    frozenMs: 10_000,
    askMs: 1_000,
    connect: async (bytesMax) => {
      member.limits.push(bytesMax);
      return member as unknown as Connection;
    },
    recognise: async () => 1,
    troubled: (error) => troubles.push(error.message),
  });
  const sizes: number[] = [];
  const note = (news: FeedNews) =>
    void (news.kind === 'revision' && sizes.push(news.changes.length));
  const ended = Readable.from(feed.news()).forEach(note).catch(String);
  await turns();
  return { feed, ended, troubles, sizes };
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

function eventsOf(revisions: readonly number[], valueBytes = 1) {
  const value = Buffer.alloc(valueBytes);
  return revisions.map((modRevision, i) => ({ kv: { key: Uint8Array.of(i), value, modRevision } }));
}

test('a revision is delivered as soon as it is whole, while its response goes on', async (t) => {
  const member = new Member();
  const { sizes } = await follow(t, member);
  member.send({ events: eventsOf([2, 2, 3]), fragment: true });
  await turns();
  assert.deepEqual(sizes, [2]);
  member.send({ events: eventsOf([3, 3]), fragment: true });
  await turns();
  assert.deepEqual(sizes, [2]);
  member.send({ events: eventsOf([3, 4]) });
  await turns();
  assert.deepEqual(sizes, [2, 4, 1]);
});

test('the part of a revision that a broken watch has sent is dropped', async (t) => {
  const member = new Member();
  const { sizes } = await follow(t, member);
  member.send({ events: eventsOf([2, 3]), fragment: true });
  await turns();
  await member.fail(new CallError(Code.unavailable, 'gone'));
  member.send({ events: eventsOf([3, 3]) });
  await turns();
  assert.deepEqual(sizes, [1, 2]);
});

test('the slices of a large message keep its revisions whole, and cost an old etcd one check', async (t) => {
  const member = Object.assign(new Member(), { version: '3.5.17' });
  const { sizes } = await follow(t, member);
  member.send({ events: eventsOf([2, 2, 2, 3, 4, 4, 4, 4, 5], 400_000) });
  await member.pass(5 * roundTripMs, roundTripMs);
  assert.deepEqual([sizes, member.checked], [[3, 1, 4, 1], [1]]);
});

test('Go etcd is asked for fragments after a message that is too large, until the feed has caught up', async (t) => {
  const member = new Member();
  const { troubles } = await follow(t, member);
  await member.fail();
  assert.deepEqual(member.watches, [false, true]);
  member.put(2);
  await member.pass(500);
  assert.deepEqual([member.watches, member.limits], [[false, true, false], [messageBytesMax]]);
  assert.deepEqual(troubles, []);
});

test('fragments stay while a new watch would have to reread a revision that is too large', async (t) => {
  const member = new Member();
  const { feed } = await follow(t, member);
  await member.fail();
  for (let bytes = 0; bytes <= messageBytesMax; bytes += 1_000_000)
    member.send({ events: eventsOf([2], 1_000_000), fragment: true });
  member.put(2);
  await until('the revision is delivered', () => feed.revision === 2);
  await member.pass(1_000);
  member.send({ header: { revision: 2 } });
  await member.pass(500);
  assert.deepEqual(member.watches, [false, true]);
});

test('a fragment that is too large lifts the limit, and a lower limit of the user is reported', async (t) => {
  const member = new Member();
  const { troubles } = await follow(t, member);
  await member.fail();
  await member.fail();
  assert.deepEqual([member.limits, troubles], [[messageBytesMax, undefined], []]);
  await member.fail();
  assert.deepEqual([member.watches, troubles.length], [[false, true, true, true], 1]);
});

for (const [bytes, fragment] of [
  [100_000, false],
  [3_000_000, true],
] as const) {
  test(`a watch that breaks ${bytes} bytes into a message is repeated ${fragment ? 'with' : 'without'} fragments`, async (t) => {
    const member = new Member();
    await follow(t, member);
    member.receivedBytes += bytes;
    await member.fail(new CallError(Code.unavailable, 'gone'));
    assert.deepEqual(member.watches, [false, fragment]);
  });
}

for (const [what, bytesPerSecond, isKept] of [
  ['a message that is arriving', busyBytesMin, true],
  ['the answers to its own queries', 200, false],
  ['more bytes than a message can have', messageBytesMax / 8, false],
] as const) {
  test(`a watch is ${isKept ? 'kept' : 'not kept'} alive by ${what}`, async (t) => {
    const member = new Member();
    await follow(t, member);
    for (let second = 0; second < 25; second += 1) {
      member.receivedBytes += bytesPerSecond;
      await member.pass(1_000);
    }
    assert.equal(member.watches.length, isKept ? 1 : 2);
  });
}
