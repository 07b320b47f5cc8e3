import assert from 'node:assert/strict';
import { test } from 'node:test';
import { status } from '@grpc/grpc-js';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { decodeObserveResponse, encodeObserveResponse } from '../../proto/generated/etcdtspb.ts';
import { FailoverStreams, type ObservableMember, type StreamTarget } from './failover-streams.ts';

type Opened = {
  readonly endpoint: string;
  report(leaderId: bigint, term: number, damage?: string): void;
  end(message: string, cause?: object): void;
  canceled: boolean;
};

function setUp(ping = () => Promise.resolve(true)) {
  const clock = new ManualClock();
  const opened: Opened[] = [];
  const changes = { count: 0 };
  const connect = ({ endpoint }: StreamTarget): ObservableMember => ({
    observe: (onReport, onEnd) => {
      const stream: Opened = {
        endpoint,
        canceled: false,
        report: (leaderId, term, damage) => {
          const header = { memberId: 7n };
          onReport(
            decodeObserveResponse(encodeObserveResponse({ header, leaderId, term, damage })),
          );
        },
        end: (message, cause) => onEnd(new Error(message, { cause })),
      };
      opened.push(stream);
      return () => {
        stream.canceled = true;
      };
    },
    ping,
    read: () => Promise.reject(new Error('no call is expected')),
  });
  const onChange = (): void => void (changes.count += 1);
  const streams = new FailoverStreams(clock, connect, { onChange, onTick: () => {} });
  const last = (): Opened => {
    const stream = opened.at(-1);
    assert.ok(stream);
    return stream;
  };
  const state = () => streams.observed()[0]?.state;
  return { clock, streams, opened, changes, last, state };
}

const target = (uid: string): StreamTarget => ({
  memberName: 'm-0',
  podUid: uid,
  endpoint: 'http://m-0:2379',
});

test('the first report connects a stream, and a new leader or term is a change', () => {
  const { streams, last, changes, state } = setUp();
  streams.setTargets([target('1')]);
  assert.equal(state()?.kind, 'connecting');
  last().report(9n, 2);
  assert.equal(state()?.kind, 'connected');
  assert.equal(changes.count, 1);
  last().report(9n, 2);
  assert.equal(changes.count, 1);
  last().report(0n, 2);
  last().report(0n, 3);
  assert.equal(changes.count, 3);
});

test('a finding is a change when it comes and when it goes, and its text is escaped', () => {
  const { streams, last, changes } = setUp();
  streams.setTargets([target('1')]);
  const seen = [undefined, 'a\nb', 'a\nb', undefined].map((damage) => {
    last().report(9n, 2, damage);
    return [changes.count, streams.observed()[0]?.last?.damage];
  });
  assert.deepEqual(seen, [
    [1, undefined],
    [2, 'a\\nb'],
    [2, 'a\\nb'],
    [3, undefined],
  ]);
});

test('a stream that breaks is a change at once, and its refused reconnect another', async () => {
  const { streams, clock, last, opened, changes, state } = setUp();
  streams.setTargets([target('1')]);
  last().report(9n, 2);
  last().end('14 UNAVAILABLE: read ECONNRESET');
  assert.deepEqual(state(), { kind: 'broken', sinceMs: clock.wallMs(), isRefused: false });
  assert.equal(changes.count, 2);
  clock.advance(0);
  await turns(1);
  assert.equal(opened.length, 2, 'the first reconnect comes at once');
  last().end('14 UNAVAILABLE: connect ECONNREFUSED 127.0.0.1:2379');
  assert.deepEqual(state(), { kind: 'broken', sinceMs: clock.wallMs(), isRefused: true });
  assert.equal(changes.count, 3);
});

test('a broken stream keeps its last report and the time of the break', async () => {
  const { streams, clock, last, state } = setUp();
  streams.setTargets([target('1')]);
  last().report(9n, 2);
  const brokenMs = clock.wallMs();
  last().end('reset');
  for (let i = 0; i < 5; i += 1) {
    clock.advance(1_000);
    await turns(1);
    last().end('connect ECONNREFUSED');
  }
  assert.deepEqual(state(), { kind: 'broken', sinceMs: brokenMs, isRefused: true });
  assert.equal(streams.observed()[0]?.last?.leader, 9n);
});

test('a member that answers again is connected again', async () => {
  const { streams, clock, last, state } = setUp();
  streams.setTargets([target('1')]);
  last().report(9n, 2);
  last().end('reset');
  clock.advance(50);
  await turns(1);
  last().report(9n, 2);
  assert.equal(state()?.kind, 'connected');
});

test('a new pod gets a new stream, and nothing of the old one counts any more', async () => {
  const { streams, clock, opened, changes, state } = setUp();
  streams.setTargets([target('1')]);
  const [old] = opened;
  old?.report(9n, 2);
  streams.setTargets([target('2')]);
  assert.equal(old?.canceled, true);
  const before = changes.count;
  old?.report(5n, 9);
  old?.end('reset');
  clock.advance(100);
  await turns(1);
  assert.equal(changes.count, before);
  assert.equal(opened.length, 2);
  assert.equal(state()?.kind, 'connecting');
});

test('the same pod keeps its stream', () => {
  const { streams, opened } = setUp();
  streams.setTargets([target('1')]);
  streams.setTargets([target('1')]);
  assert.equal(opened.length, 1);
});

test('closed streams neither reconnect nor report changes', async () => {
  const { streams, clock, last, opened, changes } = setUp();
  streams.setTargets([target('1')]);
  last().end('reset');
  const before = changes.count;
  streams.setTargets([]);
  clock.advance(1_000);
  await turns(1);
  assert.deepEqual([opened.length, changes.count, streams.observed().length], [1, before, 0]);
});

test('a member is silent only for the time in which the operator ran and read its input', async () => {
  const { streams, clock, last } = setUp(() => new Promise(() => {}));
  const silenceMs = (): number => {
    const report = streams.observed()[0]?.last;
    return clock.wallMs() - (report?.receivedMs ?? NaN);
  };
  const catchUp = (): Promise<void> => new Promise((resolve) => streams.whenCaughtUp(resolve));
  streams.setTargets([target('1')]);
  await turns(1);
  last().report(9n, 2);
  for (let looks = 0; looks < 7; looks += 1) {
    clock.advance(100);
    await catchUp();
    assert.equal(silenceMs(), (looks + 1) * 100);
  }
  last().report(9n, 2);
  const beganBefore = catchUp();
  clock.standStill(20_000);
  assert.equal(silenceMs(), 0, 'a pass goes on before anything is read');
  await beganBefore;
  assert.equal(silenceMs(), 0, 'the stall came after the sockets were read');
  await catchUp();
  assert.equal(silenceMs(), 150);
});

test('a stream that needs a login reconnects soon after logins work again', async () => {
  const { streams, clock, last, opened } = setUp();
  const refusal = 'INVALID_ARGUMENT: etcdserver: user name is empty';
  streams.setTargets([target('1')]);
  const leaderless = { code: status.UNAVAILABLE, message: 'etcdserver: no leader' };
  last().end(refusal, leaderless);
  clock.advance(500);
  await turns(1);
  assert.equal(opened.length, 2, 'no login succeeds between two leaders');

  last().end(refusal, { code: status.INVALID_ARGUMENT, message: 'authentication failed' });
  clock.advance(500);
  await turns(1);
  assert.equal(opened.length, 2, 'a refused login costs the member a slow hash each time');
});

test('redials back off to ten seconds, and not in step with those of other members', async () => {
  const { streams, clock, last, opened } = setUp();
  streams.setTargets([target('1')]);
  const pauses: number[] = [];
  for (let dials = 1; dials <= 16; dials += 1) {
    last().end('connect ECONNREFUSED');
    const endedMs = clock.monotonicMs();
    while (opened.length === dials) {
      clock.advance(10);
      await Promise.resolve();
    }
    pauses.push(clock.monotonicMs() - endedMs);
  }
  for (const [at, ms] of pauses.entries()) {
    const longestMs = Math.min(50 * 2 ** at, 10_000);
    assert.ok(ms >= longestMs / 2 && ms <= longestMs + 20, `pause ${at} took ${ms} ms`);
  }
  assert.ok(new Set(pauses.slice(8)).size > 1);

  last().end('connect ECONNREFUSED');
  streams.redial('m-0');
  assert.equal(opened.length, 18, 'a member that answers a call is dialed at once');
  streams.redial('m-0');
  clock.advance(10_000);
  await turns(1);
  assert.equal(opened.length, 18, 'and only once');
});
