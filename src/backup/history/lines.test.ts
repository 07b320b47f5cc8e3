import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backup, hour, series } from '../../../test/support/storage/backup-place.ts';
import { emptyHistory, type History, withItem } from './histories.ts';
import { currentOf, isConcurrent } from './lines.ts';
import { prunable } from './retention.ts';

type Life = {
  /** The hours of its first and its last stored change. */
  readonly hours: readonly [number, number];
  readonly end?: number;
  readonly site?: string | undefined;
  /** The history that it was restored from, as it was then, and the restored revision. */
  readonly from?: readonly [History, number?];
  readonly hasNoStream?: true;
  readonly givenUpAt?: number;
};

function history(number: number, life: Life): History {
  const { hours, end = 100 * number, from: [parent, revision] = [], givenUpAt } = life;
  const [id, clusterId] = [`000${number}abcd`, `c${number}`];
  const about = { history: id, clusterId, site: 'site' in life ? life.site : 'db/main' };
  const record = emptyHistory({
    format: 1,
    id,
    clusterId,
    began: parent ? 'restored' : 'founded',
    replaces: parent ? { [parent.id]: parent.end } : {},
    ...(parent && { parent: { history: parent.id, revision: revision ?? parent.end } }),
  });
  const last = life.hasNoStream ? backup(end, hours[1], about) : series(hours, [[end, end]], about);
  const whole = withItem(withItem(record, backup(end, hours[0], about)), last);
  return givenUpAt === undefined ? whole : { ...whole, givenUpMs: Date.parse(hour(givenUpAt)) };
}

const current = (all: readonly History[], site = 'db/main') =>
  currentOf(all, site).map(({ id }) => Number(id.slice(0, 4)));

const first = history(1, { hours: [0, 5] });
const second = history(2, { hours: [6, 8], from: [first] });
const third = history(3, { hours: [9, 10], from: [second] });
const drill = history(2, { hours: [6, 8], from: [first], site: 'drill/main' });

test('any number of rebuilds is one line, with or without a stream or the operator', () => {
  for (const more of [{}, { hasNoStream: true }, { site: undefined }] as const) {
    const all = [history(1, { hours: [0, 5], ...more })];
    for (let number = 2; number <= 6; number += 1) {
      const from = [all.at(-1) as History] as const;
      all.push(history(number, { hours: [3 * number, 3 * number + 2], from, ...more }));
      assert.deepEqual(current(all), [number]);
    }
  }
});

test('a cluster that was lost before its first write is continued too', () => {
  const unused = history(1, { hours: [0, 5], end: 1 });
  assert.deepEqual(current([unused, history(2, { hours: [6, 8], from: [unused] })]), [2]);
});

test('a rebuild in another namespace continues a stream that had ended', () => {
  for (const site of ['drill/main', 'third/main'])
    assert.deepEqual(current([first, drill], site), [2]);
});

const idle = history(1, { hours: [0, 7] });
const snapshots = history(1, { hours: [0, 5], hasNoStream: true });
for (const [when, all, site] of [
  ['has written since', [history(1, { hours: [0, 5], end: 101 }), drill], 'third/main'],
  ['has only recorded its time since', [idle, drill], 'third/main'],
  ['has the same namespace in another Kubernetes', [idle, second], 'db/main'],
  ['was lost at once, and is rebuilt in its own namespace', [first, drill], 'db/main'],
  ['has no stream, and so is silent anyway', [snapshots, drill], 'third/main'],
  [
    'had changes that the drill has not restored',
    [first, history(2, { hours: [6, 8], from: [first, 90], site: 'drill/main' })],
    'third/main',
  ],
] as const) {
  test(`a drill never replaces production that ${when}`, () => {
    assert.deepEqual(current(all, site), [1, 2]);
  });
}

test('a cluster that began empty replaces nothing', () => {
  assert.deepEqual(current([first, history(2, { hours: [6, 8] })]), [1, 2]);
});

test('a history that was given up stays so while it grows, and replaces nothing', () => {
  const returned = history(1, { hours: [0, 20], end: 150, givenUpAt: 10 });
  assert.deepEqual(current([returned, second]), [2]);
  assert.deepEqual(current([first, { ...second, givenUpMs: 1 }]), [1]);
});

test('an ancestor that was given up does not bring its own predecessor back', () => {
  assert.deepEqual(current([first, { ...second, givenUpMs: 1 }, third]), [3]);
});

test('an ancestor without any files may have been a drill, so a person has to choose', () => {
  assert.deepEqual(current([first, { ...second, backups: [], series: [], end: 0 }, third]), [1, 3]);
});

test('giving up changes nothing in what retention keeps', () => {
  const rules = { keep: 0, keepWithinMs: 0, clusterId: 'c1', nowMs: 0 };
  assert.deepEqual(prunable([{ ...first, givenUpMs: 1 }], rules), prunable([first], rules));
});

const concurrent = (all: readonly History[], atHour: number) =>
  all.filter((one) => isConcurrent(all, one, Date.parse(hour(atHour)))).length;

test('two clusters are concurrent only while both store, and after both have', () => {
  const returned = history(1, { hours: [0, 8] });
  assert.equal(concurrent([returned, second], 8), 2);
  assert.equal(concurrent([returned, history(2, { hours: [6, 9], from: [first] })], 9), 0);
  assert.equal(concurrent([first], 5), 0);
  assert.equal(concurrent([first, history(2, { hours: [5, 5], from: [first] })], 5), 0);
  const forced = { ...second, clusterId: 'c1' };
  assert.equal(concurrent([returned, forced], 8), 0);
});

test('a cluster that was given up counts as running only if it has stored since', () => {
  assert.equal(concurrent([history(1, { hours: [0, 8], givenUpAt: 8 }), second], 8), 0);
  assert.equal(concurrent([history(1, { hours: [0, 8], givenUpAt: 7 }), second], 8), 2);
});

test('a cluster with only snapshots counts as running for two of its intervals', () => {
  const weekly = [168, 336].reduce(
    (one, at) => withItem(one, backup(100, at)),
    history(1, { hours: [0, 0], hasNoStream: true }),
  );
  const beside = (at: number) => [weekly, history(2, { hours: [1, at] })];
  assert.deepEqual([concurrent(beside(600), 600), concurrent(beside(700), 700)], [2, 0]);
});
