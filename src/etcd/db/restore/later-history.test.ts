import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HistoryChange } from '../../../proto/history-change.ts';
import { etcdRevisionKey, parseEtcdRevisionKey } from '../../state/mvcc/revision.ts';
import { HistoryMismatchError, type LaterHistory, withLaterHistory } from './later-history.ts';

const none = { value: Buffer.alloc(0), createRevision: 0, version: 0, lease: 0n };

/** `a` puts, `-a` deletes. */
function change(modRevision: number, name: string, value = 'x'): HistoryChange {
  const isDeleted = name.startsWith('-');
  const key = Buffer.from(name.replace('-', ''));
  if (isDeleted) return { ...none, key, modRevision, isDeleted };
  const put = { value: Buffer.from(value), createRevision: modRevision, version: 1, lease: 0n };
  return { key, modRevision, isDeleted, ...put };
}

const all = [
  change(2, 'a'),
  change(3, 'b'),
  change(3, 'c'),
  change(4, '-a'),
  change(5, 'd'),
  change(6, 'e'),
  change(6, '-b'),
];

function historyOf(changes: readonly HistoryChange[], more: Partial<LaterHistory>): LaterHistory {
  const fromRevision = changes[0]?.modRevision ?? Infinity;
  const leaseTtls = new Map<bigint, number>();
  const rest = { compactRevision: -1, isFirstPartial: false, leaseTtls, savedRevision: 0 };
  return { toRevision: 6, changes, fromRevision, ...rest, ...more };
}

type Entries = readonly (readonly [Uint8Array, Uint8Array])[];

/** The records that etcd would store for the changes up to a revision. */
function snapshotOf(changes: readonly HistoryChange[], toRevision: number): Entries {
  return [...withLaterHistory([], historyOf(changes, { toRevision, savedRevision: 1 }))];
}

function places(entries: Iterable<readonly [Uint8Array, Uint8Array]>): readonly string[] {
  return Array.from(entries, ([key]) => {
    const { main, sub, tombstone } = parseEtcdRevisionKey(key);
    return `${main}.${sub}${tombstone ? 't' : ''}`;
  });
}

test('a snapshot and later changes reproduce the history at any revision', () => {
  const whole = snapshotOf(all, 6);
  assert.deepEqual(places(whole), ['2.0', '3.0', '3.1', '4.0t', '5.0', '6.0', '6.1t']);
  for (const saved of [3, 4, 5, 6]) {
    for (let to = 2; to <= 6; to += 1) {
      for (let from = 2; from <= Math.min(saved, to); from += 1) {
        const changes = all.filter(({ modRevision }) => modRevision >= from);
        const history = historyOf(changes, { toRevision: to, savedRevision: saved });
        const found = [...withLaterHistory(snapshotOf(all, saved), history)];
        assert.deepEqual(found, snapshotOf(all, to), `${saved} ${to} ${from}`);
      }
    }
  }
});

test('a snapshot alone can end earlier', () => {
  const history = historyOf([], { toRevision: 3, savedRevision: 6 });
  assert.deepEqual(places(withLaterHistory(snapshotOf(all, 6), history)), ['2.0', '3.0', '3.1']);
});

test('records that the snapshot has compacted are not restored', () => {
  const snapshot = snapshotOf(all, 5).filter(([key]) => {
    return !['2.0', '4.0t'].includes(places([[key, key]])[0] ?? '');
  });
  const history = historyOf(all, { savedRevision: 5, compactRevision: 4 });
  assert.deepEqual(places(withLaterHistory(snapshot, history)), [
    '3.0',
    '3.1',
    '5.0',
    '6.0',
    '6.1t',
  ]);
});

test('the last revision of a snapshot may be a deletion that was compacted', () => {
  const snapshot = snapshotOf(all, 4).filter(([key]) => places([[key, key]])[0] === '3.0');
  const history = historyOf(all.slice(3), { savedRevision: 4, compactRevision: 4 });
  assert.deepEqual(places(withLaterHistory(snapshot, history)), ['3.0', '5.0', '6.0', '6.1t']);
});

test('missing revisions are named', () => {
  const snapshot = snapshotOf(all, 3);
  const gap = historyOf([change(3, 'b'), change(3, 'c'), change(6, 'e')], { savedRevision: 3 });
  assert.throws(() => [...withLaterHistory(snapshot, gap)], /revisions 4 to 5 are missing/);
  const short = historyOf(all.slice(1, 5), { savedRevision: 3 });
  assert.throws(() => [...withLaterHistory(snapshot, short)], /of revision 6 are missing/);
});

test('changes of another history are refused, however little they differ', () => {
  const snapshot = snapshotOf(all, 5);
  const others: readonly (readonly HistoryChange[])[] = [
    all.with(4, change(5, 'd', 'other')),
    all.with(4, change(5, '-d')),
    all.with(1, change(3, 'other')),
    all.toSpliced(2, 1),
    all.toSpliced(2, 0, change(3, 'more')),
    all.toSpliced(5, 0, change(5, 'more')),
  ];
  for (const [i, changes] of others.entries()) {
    const history = historyOf(changes, { savedRevision: 5 });
    assert.throws(() => [...withLaterHistory(snapshot, history)], HistoryMismatchError, String(i));
  }
});

test('a partial first revision is compared only on common keys', () => {
  const snapshot = snapshotOf(all, 4);
  const some = [change(3, 'c'), ...all.slice(3)];
  const partial = { savedRevision: 4, isFirstPartial: true };
  const found = [...withLaterHistory(snapshot, historyOf(some, partial))];
  assert.deepEqual(found, snapshotOf(all, 6));
  const other = [change(3, 'c', 'other'), ...all.slice(3)];
  assert.throws(
    () => [...withLaterHistory(snapshot, historyOf(other, partial))],
    HistoryMismatchError,
  );
});

test('a record without a key, which raises the revision, stays', () => {
  const bumped: Entries = [...snapshotOf(all, 2), [etcdRevisionKey(9, 0, false), Buffer.alloc(0)]];
  const changes = [change(10, 'a')];
  const history = historyOf(changes, { toRevision: 10, savedRevision: 9 });
  assert.deepEqual(places(withLaterHistory(bumped, history)), ['2.0', '9.0', '10.0']);
});
