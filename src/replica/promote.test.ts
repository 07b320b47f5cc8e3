import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { ManualClock, turns } from '../../test/support/manual-clock.ts';
import type { PromotionInit, StepInit } from '../proto/generated/replicapb.ts';
import { promotePlanned } from './promote.ts';
import type { Sides } from './sides.ts';
import { UserCopy } from './users/user-copy.ts';

test("a follower's step that is logged just after the hold costs no attempt", async (t) => {
  t.mock.method(UserCopy.prototype, 'look', () => Promise.resolve({ users: '', usersLeft: '' }));
  const [clock, watch] = [new ManualClock(), new PassThrough({ objectMode: true })];
  let [revision, isHeld] = [5, false];
  const promotions: (readonly [asked: number | undefined, actual: number])[] = [];
  const connection = {
    call: () => Promise.resolve({ header: { clusterId: 1n, revision }, leases: [] }),
    stream: () => Promise.resolve(Object.assign(watch, { write() {}, cancel() {} })),
    close() {},
  };
  /** A lease of the source expires, and the follower replays that. */
  const expire = (): void => {
    revision += 1;
    watch.push({ events: [{ type: 1, kv: { modRevision: revision }, prevKv: { lease: 7n } }] });
  };
  const atMs = clock.wallMs();
  const replica = {
    revision,
    connection,
    record: { sourceId: 1n, verified: { atMs }, report: { atMs }, reportClockMs: atMs },
    refresh: () => Promise.resolve(),
    unsureLeases: () => Promise.resolve({ revision, ids: new Set() }),
    replay([step]: readonly StepInit[]) {
      replica.revision = revision;
      if (!isHeld) expire();
      isHeld = step?.hold?.ms !== 0;
      return Promise.resolve();
    },
    promote: (asked: PromotionInit) => Promise.resolve(promotions.push([asked.revision, revision])),
  };
  const source = { answerMs: 5_000, session: { connect: () => Promise.resolve(connection) } };
  const sides = { source, replica, clock, stop: t.signal, say: assert.fail } as unknown as Sides;

  const promoting = promotePlanned(sides, { quietMs: 1_000, acknowledgedUsers: '' });
  await turns();
  clock.advance(1_000);
  await promoting;

  assert.deepEqual(promotions, [[6, 6]]);
});
