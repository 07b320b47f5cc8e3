/** Three members at fixed endpoints, as a backup's connections see them. */

import { CallError } from '../../../src/client/call-error.ts';
import type { Connection } from '../../../src/client/connection.ts';
import type { Session } from '../../../src/command-support/session/session.ts';
import { hashKvOfBuckets } from '../../../src/etcd/db/inspect/bucket-stats.ts';
import { parseEtcdRevisionKey } from '../../../src/etcd/state/mvcc/revision.ts';
import type { Origin } from '../../../src/etcd/storage/data-dir/origin.ts';
import { Code, etcdMessage } from '../../../src/proto/errors.ts';
import { decodeKeyValue } from '../../../src/proto/generated/mvccpb.ts';
import type { Process, World } from '../event-queue.ts';
import { bucketsOf, type Data, type Line, liveAt, snapshotOf } from './line.ts';
import { authAnswer } from './users.ts';

export type Member = {
  readonly id: bigint;
  /** Undefined for Go etcd. */
  readonly origin: Origin | undefined;
  isUp: boolean;
  /** What it had when it stopped following; undefined while it follows. */
  stale: Data | undefined;
  /** A restart breaks its streams. */
  life: number;
};

export type Members = {
  line: Line;
  all: readonly Member[];
  term: number;
  /** The snapshots that were downloaded. */
  snapshots: number;
};

/** A program, and the line that last answered it. */
export type Caller = { readonly process: Process; line: Line | undefined; isRoot: boolean };

type Request = Parameters<typeof authAnswer>[2] & {
  revision?: number;
  serializable?: boolean;
  ID?: bigint;
};

const endpoints = ['m0', 'm1', 'm2'];
const unanswered = (): CallError => new CallError(Code.unavailable, 'no answer');
const unknown = (): CallError => new CallError(Code.unimplemented, 'unknown service');
const compacted = (): CallError => new CallError(Code.outOfRange, etcdMessage('Compacted'));

export function hasQuorum({ all }: Members): boolean {
  return all.filter(({ isUp }) => isUp).length > all.length / 2;
}

export function sessionFor(world: World, members: Members, caller: Caller): Session {
  const connect = ([endpoint = '']: readonly string[]) => {
    const link = new Link(world, members, caller, endpoints.indexOf(endpoint));
    return Promise.resolve(link as unknown as Connection);
  };
  return { connect, settings: () => Promise.resolve({ endpoints }) } as unknown as Session;
}

/** Like a gRPC channel, it reaches whichever process serves the endpoint at each call. */
class Link {
  readonly #world: World;
  readonly #members: Members;
  readonly #caller: Caller;
  readonly #at: number;

  constructor(world: World, members: Members, caller: Caller, at: number) {
    this.#world = world;
    this.#members = members;
    this.#caller = caller;
    this.#at = at;
  }

  close(): void {}

  async call({ path }: { readonly path: string }, request: Request): Promise<object> {
    const member = await this.#reach();
    const { line, all, term } = this.#members;
    const data = member.stale ?? line.data;
    const header = { clusterId: line.clusterId, memberId: member.id, revision: data.revision };
    const { revision = 0 } = request;
    const leader = hasQuorum(this.#members) ? all.find(({ isUp }) => isUp)?.id : 0n;
    const method = path.split('/').at(-1) ?? '';
    if (method === 'Access' || path.includes('.Auth/')) {
      if (method === 'Access' && member.origin === undefined) throw unknown();
      if (leader === 0n) throw unanswered();
      if (method !== 'Access') line.change({}); // etcd answers these through its log.
      if (!this.#caller.isRoot)
        throw new CallError(Code.permissionDenied, etcdMessage('PermissionDenied'));
      return { header, ...authAnswer(data.users, method, request) };
    }
    switch (method) {
      case 'Status': {
        const position = { raftIndex: data.index, raftAppliedIndex: data.index, raftTerm: term };
        const version = member.origin ? '3.7.0' : '3.5.15';
        return { header, leader, version, errors: [], ...position };
      }
      case 'MemberList': {
        const listed = all.map(({ id }, at) => ({ ID: id, name: endpoints[at], isLearner: false }));
        return { members: listed.map((one) => ({ ...one, clientURLs: [one.name] })) };
      }
      case 'Alarm':
        return { alarms: [] };
      case 'Origin':
        if (member.origin === undefined) throw unknown();
        return { header, ...member.origin };
      case 'LeaseTimeToLive':
        return { grantedTTL: data.leases.get(request.ID ?? 0n) ?? 0 };
      case 'HashKV':
        if (revision > 0 && revision <= data.compactRevision) throw compacted();
        if (revision > data.revision)
          throw new CallError(Code.outOfRange, etcdMessage('FutureRev'));
        return { header, ...hashKvOfBuckets(bucketsOf(data), revision) };
      default:
        if (request.serializable !== true && leader === 0n) throw unanswered();
        if (revision > 0 && revision < data.compactRevision) throw compacted();
        return { header, count: liveAt(data.entries, revision || Infinity).size };
    }
  }

  async serverStream(): Promise<object> {
    const member = await this.#reach();
    this.#members.snapshots += 1;
    const bytes = snapshotOf(member.stale ?? this.#members.line.data);
    const parts = [bytes.subarray(0, 4_096), bytes.subarray(4_096, -32), bytes.subarray(-32)];
    const step = this.#stepper(member, () => false);
    async function* messages(): AsyncGenerator<object> {
      for (const blob of parts) {
        await step(20);
        yield { blob, remainingBytes: bytes.length - 32 - blob.length, version: '3.7.0' };
      }
    }
    return Object.assign(messages(), { cancel: () => {} });
  }

  async stream(): Promise<object> {
    const member = await this.#reach();
    const { line } = this.#members;
    const watch = { next: 0, isAsked: false, isCanceled: false };
    const step = this.#stepper(member, () => watch.isCanceled || !hasQuorum(this.#members));
    const response = (fields: object): object => {
      const header = { revision: line.data.revision };
      return { header, events: [], compactRevision: 0, cancelReason: '', ...fields };
    };
    async function* responses(): AsyncGenerator<object> {
      await step(5);
      yield response({ created: true });
      for (; ; await step(700)) {
        const { entries, revision, compactRevision } = line.data;
        if (watch.next < compactRevision) yield response({ canceled: true, compactRevision });
        const events = entries.flatMap(([key, value]) => {
          const { main, tombstone } = parseEtcdRevisionKey(key);
          const kv = { ...decodeKeyValue(value), modRevision: main };
          return main < watch.next || value.length === 0 ? [] : [{ type: Number(tombstone), kv }];
        });
        watch.next = revision + 1;
        const isAsked = watch.isAsked;
        watch.isAsked = false;
        if (events.length > 0) yield response({ events });
        if (isAsked) yield response({ header: { revision } });
      }
    }
    return Object.assign(responses(), {
      cancel: () => (watch.isCanceled = true),
      write: ({ createRequest }: { createRequest?: { startRevision: number } }) => {
        if (createRequest === undefined) watch.isAsked = true;
        else watch.next = createRequest.startRevision;
      },
    });
  }

  async #reach(): Promise<Member> {
    await this.#caller.process.sleep(this.#world.between(1, 30));
    const member = this.#members.all[this.#at];
    if (member?.isUp !== true) throw unanswered();
    this.#caller.line = this.#members.line;
    return member;
  }

  /** Returns a function that waits, and throws as a broken stream does. */
  #stepper(member: Member, isOver: () => boolean): (mostMs: number) => Promise<void> {
    const { life } = member;
    return async (mostMs) => {
      await this.#caller.process.sleep(this.#world.between(1, mostMs));
      const isThere = this.#members.all.includes(member) && member.isUp && member.life === life;
      if (!isThere || isOver()) throw unanswered();
    };
  }
}
