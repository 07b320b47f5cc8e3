import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { noConfState } from '../../../test/support/raft/raft-member.ts';
import { emptyBytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { type Message, MessageType, type Snapshot } from '../../proto/generated/raftpb.ts';
import { limits } from '../config/limits.ts';
import type { LiveState } from '../state/live-state.ts';
import type { OpenState } from '../state/open-state.ts';
import type { SnapshotDatabase } from '../state/state-readers.ts';
import type { PeerTransport } from './peer/transport.ts';
import { buildMessage } from './raft/message.ts';
import { SnapshotExchange } from './snapshot-exchange.ts';

const positionAt = (index: number) => ({ index, term: 3, confState: noConfState });

function snapshotMessage(to: bigint, index: number, term = 3): Message {
  const metadata = { confState: noConfState, index, term: 3 };
  const snapshot = { data: emptyBytes, metadata };
  return buildMessage({ type: MessageType.MsgSnap, to, snapshot }, 1n, term);
}

function setUp(changes: Partial<Pick<LiveState, 'openDatabase' | 'receive'>> = {}) {
  const done: string[] = [];
  const sent: { message: Message; database: SnapshotDatabase }[] = [];
  const peers = {
    sendSnapshot: (message: Message, database: SnapshotDatabase) => {
      sent.push({ message, database });
    },
  } as PeerTransport;
  const clock = new ManualClock();
  const load = Promise.withResolvers<boolean>();
  const seen = { loading: undefined as Promise<void> | undefined, isAccepted: true };
  const exchange = new SnapshotExchange({
    log: silentLog,
    peers,
    clock,
    limits: { ...limits, loadBacklogBytesMax: 1_000 },
    raft: { isPending: () => seen.isAccepted, setLoading: () => {} },
    hub: { followRights: () => {}, restored: () => {} },
    state: {
      current: { applier: {}, store: { resumeCompaction: () => undefined } } as OpenState,
      logRoomBytes: Number.POSITIVE_INFINITY,
      get loading() {
        return seen.loading;
      },
      openDatabase: async () => ({
        position: positionAt(42),
        storeV2: emptyBytes,
        sizeBytes: 4_096,
        chunks: [],
        close: () => void done.push('close'),
      }),
      receive: async (index) => void done.push(`store ${index}`),
      install: async ({ metadata }) => {
        const index = metadata?.index ?? 0;
        done.push(`outline ${index}`);
        seen.loading = new Promise(() => {});
        return positionAt(index);
      },
      load: () => {
        done.push('load');
        return load.promise.finally(() => {
          seen.loading = undefined;
        });
      },
      discard: async (index) => void done.push(`discard ${index}`),
      ...changes,
    },
    policy: {
      transferStarted: () => void done.push('started'),
      transferEnded: () => void done.push('ended'),
      installed: async ({ index }) => void done.push(`marker ${index}`),
    },
    owner: {
      loop: {
        step: (message) => void done.push(`step ${message.snapshot?.metadata?.index}`),
        reportSnapshot: (member, ok) => void done.push(`report ${member} ${ok}`),
      },
      updatePeers: () => {},
      fail: (error) => void done.push(`fail ${String(error)}`),
    },
  });
  return { exchange, done, sent, clock, load, seen };
}

const noChunks = (): AsyncIterable<Uint8Array> => (async function* () {})();

test('a snapshot carries the current state and its position', async () => {
  const { exchange, done, sent } = setUp();
  exchange.send(snapshotMessage(2n, 40));
  await turns(1);
  assert.equal(sent[0]?.message.snapshot?.metadata?.index, 42);
  exchange.delivered(2n, true);
  assert.deepEqual(done, ['started', 'ended', 'report 2 true']);
});

test('a second snapshot for the same member fails while the first is under way', async () => {
  const { exchange, done, sent } = setUp();
  exchange.send(snapshotMessage(2n, 40));
  exchange.send(snapshotMessage(2n, 41));
  await turns(1);
  assert.equal(sent.length, 1);
  assert.deepEqual(done, ['started', 'report 2 false']);
});

test('a state that cannot be opened counts as not delivered', async () => {
  const { exchange, done } = setUp({ openDatabase: () => Promise.reject(new Error('closed')) });
  exchange.send(snapshotMessage(2n, 40));
  await turns(1);
  assert.deepEqual(done, ['started', 'ended', 'report 2 false']);
  exchange.send(snapshotMessage(2n, 40));
  assert.equal(done.at(-1), 'started', 'the next attempt is made');
});

test('raft hears of a received snapshot only when it is stored', async () => {
  const { exchange, done } = setUp();
  await exchange.receive(snapshotMessage(1n, 90), noChunks());
  assert.deepEqual(done, ['store 90', 'step 90']);
});

test('a snapshot that cannot be stored is not stepped', async () => {
  const { exchange, done } = setUp({ receive: () => Promise.reject(new Error('ENOSPC')) });
  const received = exchange.receive(snapshotMessage(1n, 90), noChunks());
  await assert.rejects(received, /ENOSPC/);
  assert.deepEqual(done, []);
});

test('a member that fails to take snapshots gets the next ones ever later, up to a bound', async () => {
  const { exchange, sent, clock } = setUp();
  const waits: number[] = [];
  for (let attempt = 1; attempt <= 9; attempt += 1) {
    const startMs = clock.monotonicMs();
    exchange.send(snapshotMessage(2n, 40));
    for (await turns(1); sent.length < attempt; await turns(1)) clock.advance(250);
    waits.push(clock.monotonicMs() - startMs);
    exchange.delivered(2n, attempt === 8);
  }
  assert.deepEqual(waits, [0, 0, 250, 500, 1_000, 2_000, 4_000, 4_000, 0]);
});

test('a snapshot that raft does not need leaves no file', async () => {
  const { exchange, done, seen } = setUp();
  seen.isAccepted = false;
  await exchange.receive(snapshotMessage(1n, 90), noChunks());
  assert.deepEqual(done, ['store 90', 'step 90', 'discard 90']);
});

test('a transfer ends a stalled one first, unless that is of a newer leader', async () => {
  const { exchange, done } = setUp({
    receive: async (index, _chunks, signal) => {
      if (index === 90) await once(signal, 'abort');
      signal.throwIfAborted();
    },
  });
  const stalled = exchange.receive(snapshotMessage(1n, 90, 4), noChunks());
  await assert.rejects(exchange.receive(snapshotMessage(1n, 80, 3), noChunks()), /newer leader/);
  const next = exchange.receive(snapshotMessage(1n, 95, 4), noChunks());
  await assert.rejects(stalled, /a newer snapshot/);
  await next;
  assert.deepEqual(done, ['step 95']);
});

test('a snapshot is acknowledged before it is loaded, and no other is taken meanwhile', async () => {
  const { exchange, done, load } = setUp();
  await exchange.install(snapshotMessage(1n, 90).snapshot as Snapshot);
  assert.deepEqual(done, ['outline 90', 'marker 90', 'load']);
  await assert.rejects(exchange.receive(snapshotMessage(1n, 99), noChunks()), /still being loaded/);
  load.resolve(true);
  await turns(1);
  await exchange.receive(snapshotMessage(1n, 99), noChunks());
  assert.equal(done.at(-1), 'step 99');
});

test('the entries that wait for a load have a bound', async () => {
  const { exchange, load } = setUp();
  const entries = [{ type: 0, term: 3, index: 91, data: new Uint8Array(400) }] as const;
  const isFullAfterMore = (): boolean => {
    exchange.appended(entries);
    return exchange.isBacklogFull;
  };
  assert.deepEqual([isFullAfterMore(), isFullAfterMore()], [false, false]);
  await exchange.install(snapshotMessage(1n, 90).snapshot as Snapshot);
  assert.deepEqual([isFullAfterMore(), isFullAfterMore()], [false, true]);
  load.resolve(true);
  await turns(1);
  assert.equal(isFullAfterMore(), false);
});
