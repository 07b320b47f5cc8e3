/** The truth: one life of a cluster, with every state that it has had. */
import { createHash } from 'node:crypto';
import { latin1Text, utf8Bytes } from '../../../src/base/bytes.ts';
import { scheduledCompactKey } from '../../../src/etcd/state/mvcc/compaction.ts';
import { etcdRevisionKey, parseEtcdRevisionKey } from '../../../src/etcd/state/mvcc/revision.ts';
import { leaseIdBytes } from '../../../src/etcd/storage/backend/lease-keys.ts';
import {
  type BboltSource,
  planBbolt,
  streamBbolt,
} from '../../../src/etcd/storage/snap/bbolt-writer.ts';
import { encodeLease } from '../../../src/proto/generated/leasepb.ts';
import {
  decodeKeyValue,
  encodeKeyValue,
  type KeyValue,
} from '../../../src/proto/generated/mvccpb.ts';
import { authBucketsOf, noUsers, type Users } from './users.ts';

/** An entry of etcd's bucket `key`. */
export type Entry = readonly [Uint8Array, Uint8Array];

/** What one member has. A change makes a new one, so a lagging member simply keeps an old one. */
export type Data = {
  readonly entries: readonly Entry[];
  readonly leases: ReadonlyMap<bigint, number>;
  readonly revision: number;
  readonly compactRevision: number;
  readonly index: number;
  readonly users: Users;
};

export const noData: Data = {
  entries: [],
  leases: new Map(),
  revision: 1,
  compactRevision: -1,
  index: 0,
  users: noUsers,
};

/** The data after `--force-new-cluster-once`. */
export function bumped(data: Data, bump: number): Data {
  const revision = data.revision + bump;
  const live = liveAt(data.entries);
  const kept = data.entries.filter(
    ([key, value]) =>
      live.get(latin1Text(decodeKeyValue(value).key))?.modRevision ===
      parseEtcdRevisionKey(key).main,
  );
  const mark: Entry = [etcdRevisionKey(revision, 0, false), new Uint8Array(0)];
  return { ...data, entries: [...kept, mark], revision, compactRevision: revision };
}

export function liveAt(entries: Iterable<Entry>, revision = Infinity): Map<string, KeyValue> {
  const live = new Map<string, KeyValue>();
  for (const [key, value] of entries) {
    const { main, tombstone } = parseEtcdRevisionKey(key);
    const record = decodeKeyValue(value);
    if (main > revision || record.key.length === 0) continue;
    if (tombstone) live.delete(latin1Text(record.key));
    else live.set(latin1Text(record.key), record);
  }
  return live;
}

export function stateText(entries: Iterable<Entry>): string {
  const lines = [...liveAt(entries)].map(
    ([key, { value, createRevision, modRevision, version, lease }]) =>
      [key, latin1Text(value), createRevision, modRevision, version, lease].join(':'),
  );
  return lines.sort().join(' ');
}

export function bucketsOf({ entries, leases, compactRevision, users }: Data): BboltSource {
  const compacted = etcdRevisionKey(Math.max(compactRevision, 0), 0, false);
  const meta: Entry[] = compactRevision < 0 ? [] : [[scheduledCompactKey, compacted]];
  const granted = [...leases].map(
    ([ID, TTL]): Entry => [leaseIdBytes(ID), encodeLease({ ID, TTL })],
  );
  const named = { ...authBucketsOf(users), key: entries, lease: granted, meta };
  return { buckets: Object.entries(named).map(([name, all]) => ({ name, entries: () => all })) };
}

export function snapshotOf(data: Data): Buffer {
  const source = bucketsOf(data);
  const file = Buffer.concat([...streamBbolt(source, planBbolt(source))]);
  return Buffer.concat([file, createHash('sha256').update(file).digest()]);
}

export type Change = { readonly key: string; readonly value?: string; readonly lease?: bigint };

export class Line {
  readonly number: number;
  readonly clusterId: bigint;
  readonly began: 'founded' | 'restored' | 'moved' | 'forced';
  data: Data;
  /** The keys at each revision, those of its ancestors too. */
  readonly states: Map<number, string>;
  /** When each revision that it has served was reached, and when it ended. */
  readonly reachedMs: [revision: number, atMs: number][] = [];
  endedMs = Infinity;
  /** Its users since it began, and those under which each revision was written. */
  readonly users: { readonly state: Users; readonly atMs: number }[];
  readonly usersAt = new Map<number, Users>();

  constructor(
    about: Pick<Line, 'number' | 'clusterId' | 'began' | 'data' | 'states'>,
    atMs: number,
  ) {
    this.number = about.number;
    this.clusterId = about.clusterId;
    this.began = about.began;
    this.data = about.data;
    this.states = about.states;
    this.users = [{ state: about.data.users, atMs }];
    this.#reached(atMs);
  }

  /** One transaction. A change without a value deletes. */
  write(changes: readonly Change[], atMs: number): void {
    const live = liveAt(this.data.entries);
    const modRevision = this.data.revision + 1;
    const entries = changes
      .filter(({ key, value }) => value !== undefined || live.has(key))
      .map(({ key, value, lease = 0n }, sub): Entry => {
        const { createRevision = modRevision, version = 0 } = live.get(key) ?? {};
        const put = { createRevision, modRevision, version: version + 1, lease };
        const rest = value !== undefined && { ...put, value: utf8Bytes(value) };
        const record = encodeKeyValue({ key: utf8Bytes(key), ...rest });
        return [etcdRevisionKey(modRevision, sub, value === undefined), record];
      });
    if (entries.length === 0) return;
    this.change({ entries: [...this.data.entries, ...entries], revision: modRevision });
    this.#reached(atMs);
  }

  revoke(lease: bigint, atMs: number): void {
    const keys = [...liveAt(this.data.entries)].filter(([, record]) => record.lease === lease);
    this.write(
      keys.map(([key]) => ({ key })),
      atMs,
    );
    this.change({ leases: new Map([...this.data.leases].filter(([id]) => id !== lease)) });
  }

  /** etcd before 3.5.16 also removes the deletions of that very revision. */
  compact(compactRevision: number, keepsDeletions: boolean): void {
    const live = liveAt(this.data.entries, compactRevision);
    const entries = this.data.entries.filter(([key, value]) => {
      const { main, tombstone } = parseEtcdRevisionKey(key);
      if (main > compactRevision || (main === compactRevision && !tombstone)) return true;
      if (tombstone) return keepsDeletions && main === compactRevision;
      return live.get(latin1Text(decodeKeyValue(value).key))?.modRevision === main;
    });
    this.change({ entries, compactRevision });
  }

  changeUsers(users: Users, atMs: number): void {
    this.change({ users });
    this.users.push({ state: users, atMs });
  }

  /** Each change is one raft entry. */
  change(fields: Partial<Data>): void {
    this.data = { ...this.data, ...fields, index: this.data.index + 1 };
  }

  /** The states that it had at some moment between these two. */
  statesDuring(fromMs: number, toMs: number): readonly (string | undefined)[] {
    return this.reachedMs
      .filter(
        ([, atMs], at) => atMs <= toMs && (this.reachedMs[at + 1]?.[1] ?? this.endedMs) >= fromMs,
      )
      .map(([revision]) => this.states.get(revision));
  }

  #reached(atMs: number): void {
    this.states.set(this.data.revision, stateText(this.data.entries));
    this.usersAt.set(this.data.revision, this.data.users);
    this.reachedMs.push([this.data.revision, atMs]);
  }
}
