/** The streams and the decisions together. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../../test/support/manual-clock.ts';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../../../test/support/operator/operator-fixtures.ts';
import { rounds } from '../../../../../test/support/rounds.ts';
import { plainRandom, seededRandom } from '../../../../base/random.ts';
import {
  decodeObserveResponse,
  encodeObserveResponse,
  type ObserveResponse,
  type ObserveResponseInit,
} from '../../../../proto/generated/etcdtspb.ts';
import { FailoverStreams } from '../../../member-client/failover-streams.ts';
import { withStalls } from '../../../member-client/running-time.ts';
import { planFailover } from '../forget-dead-leader.ts';
import { planUnready } from '../unready.ts';

const cluster = clusterOf({ size: 3 });
const names = ['main-0', 'main-1', 'main-2'];
const healthy = observedOf(cluster, { 'main-0': {}, 'main-1': {}, 'main-2': {} });
const missesLeader = { missedPeers: 1, millisSinceLeader: 300 };

/** The first member leads. What members send is read in the next turn of the event loop. */
class Watched {
  readonly clock = new ManualClock();
  readonly dead = new Set<number>();
  readonly verdicts = new Set<string>();
  readonly streams: FailoverStreams;
  readonly #listeners: ((report: ObserveResponse) => void)[] = [];
  changes = 0;
  pings = 0;

  constructor() {
    this.streams = new FailoverStreams(
      this.clock,
      ({ memberName }) => this.#member(names.indexOf(memberName)),
      { onChange: () => void (this.changes += 1), onTick: () => this.judge() },
    );
    this.streams.setTargets(
      names.map((memberName) => ({ memberName, podUid: `pod-${memberName}`, endpoint: '' })),
    );
  }

  static async start(): Promise<Watched> {
    const watched = new Watched();
    for (const at of names.keys()) watched.say(at);
    await watched.run(200);
    return Object.assign(watched, { changes: 0, pings: 0 });
  }

  say(at: number, more: ObserveResponseInit = {}): void {
    const usual = { header: { memberId: BigInt(at + 1) }, leaderId: 1n, term: 2 };
    const bytes = encodeObserveResponse({ ...usual, heartbeatMillis: 100, ...more });
    setImmediate(() => this.#listeners[at]?.(decodeObserveResponse(bytes)));
  }

  async run(ms: number): Promise<void> {
    await turns(3);
    for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
      this.clock.advance(100);
      await turns(3);
    }
  }

  /** As a pass does, at any moment. */
  judge(): void {
    const observed = { ...healthy, streams: this.streams.observed() };
    const input = inputOf(cluster, observed, this.clock.wallMs());
    if (planFailover(input).then === 'act') this.verdicts.add('forget the leader');
    for (const { memberName } of planUnready(input)) this.verdicts.add(`mark ${memberName}`);
  }

  #member(at: number) {
    return {
      observe: (onReport: (report: ObserveResponse) => void) => {
        this.#listeners[at] = onReport;
        return () => {};
      },
      read: () => Promise.reject(new Error('no call is expected')),
      ping: () =>
        new Promise<boolean>((resolve) => {
          this.pings += 1;
          if (!this.dead.has(at)) setImmediate(resolve, true);
        }),
    };
  }
}

test('a healthy cluster has no timer, and its reports hold', async () => {
  const watched = await Watched.start();
  assert.equal(watched.clock.timerCount, 0);
  watched.clock.advance(3_600_000);
  watched.judge();
  const { streams, verdicts, changes, pings, clock } = watched;
  assert.deepEqual([streams.isStable, [...verdicts], changes, pings], [true, [], 0, 0]);
  assert.ok(streams.observed().every(({ last }) => last?.receivedMs === clock.wallMs()));
  watched.say(1, { stateHash: 7 });
  await watched.run(0);
  assert.equal(watched.changes, 1);
});

test('the leader on a dead node is forgotten 600 ms after it was last heard', async () => {
  const watched = await Watched.start();
  watched.dead.add(0);
  for (const at of [1, 2]) watched.say(at, missesLeader);
  await watched.run(200);
  assert.deepEqual([...watched.verdicts], []);
  await watched.run(100);
  assert.deepEqual([...watched.verdicts], ['forget the leader']);
});

test('a follower on a dead node is marked, and no pass waits for it', async () => {
  const watched = await Watched.start();
  watched.dead.add(2);
  watched.say(0, { missedPeers: 1 });
  await watched.run(1_500);
  assert.deepEqual([...watched.verdicts], []);
  await watched.run(500);
  assert.deepEqual([...watched.verdicts], ['mark main-2']);
  const silent = names.filter((name) => watched.streams.isSilent(name));
  assert.deepEqual([silent, watched.changes, watched.streams.isStable], [['main-2'], 1, false]);
  await watched.run(5_000);
  assert.equal(watched.pings, 2, 'a member that stays dead causes no further calls');
});

test('a member that its peers miss is alive if it answers the operator', async () => {
  const watched = await Watched.start();
  watched.say(0, { missedPeers: 2 });
  for (const at of [1, 2]) watched.say(at, missesLeader);
  await watched.run(3_000);
  assert.deepEqual([...watched.verdicts], []);
  assert.equal(watched.clock.timerCount, 0);
});

test('an operator that stalls at any moment takes no living member for dead', async (t) => {
  const seed = Number(process.env['SEED'] ?? plainRandom.below(2 ** 31));
  t.diagnostic(`SEED=${seed}`);
  const random = seededRandom(seed);
  const watched = await Watched.start();
  for (let step = 0; step < rounds(500); step += 1) {
    // Members miss each other, and nothing says when that has ended.
    if (random.below(3) === 0) watched.say(random.below(3), missesLeader);
    await turns(random.below(2));
    watched.clock.standStill([0, 90, 600, 20_000][random.below(4)] ?? 0);
    watched.judge();
    watched.clock.advance(0);
    watched.judge();
    await turns(1 + random.below(2));
    assert.deepEqual(
      [...watched.verdicts, ...names.filter((one) => watched.streams.isSilent(one))],
      [],
    );
  }
  assert.ok(watched.pings > 50);
});

test('a stall during a wait is told from the time that members had to answer', async () => {
  const clock = new ManualClock();
  const stalledIn = async (wait: () => void) =>
    (await withStalls(clock, () => turns(1).then(wait))).stalledMs;
  assert.equal(await stalledIn(() => clock.advance(2_000)), 0);
  assert.equal(await stalledIn(() => clock.standStill(2_000)), 1_850);
  assert.equal(clock.timerCount, 0);
});
