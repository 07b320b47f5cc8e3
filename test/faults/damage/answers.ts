/** Asks a member for everything that was written, and keeps its wrong answers and its errors. */
import { type ServiceError, status } from '@grpc/grpc-js';
import { latin1Text, prefixEnd } from '../../../src/base/bytes.ts';
import { parseEtcdRevisionKey } from '../../../src/etcd/state/mvcc/revision.ts';
import { BboltFile } from '../../../src/etcd/storage/snap/bbolt-reader.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { RangeRequestInit, WatchResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { decodeKeyValue, Event_EventType } from '../../../src/proto/generated/mvccpb.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { byteSourceOf } from '../../support/storage/byte-source.ts';
import { call, forEachAtOnce, inGroups } from './calls.ts';
import {
  bytesOf,
  type Change,
  differenceOf,
  keys,
  leases,
  servedLine,
  teams,
  users,
  type Written,
  writtenLine,
} from './written.ts';

const { Auth, KV, Lease } = methods;

export type Expected = {
  readonly written: Written;
  /** The revision at which the trial began. No member can be behind it. */
  readonly filledRevision: number;
  /** HashKV at that revision, and the other buckets of a snapshot, from before the damage. */
  readonly hash: number;
  readonly buckets: readonly string[];
};

export type Refusal = {
  readonly question: string;
  /** The keys of a get or an update. */
  readonly keys: readonly string[];
  readonly code: status;
  readonly message: string;
};

/** What the member answered, and what it should have. */
type Comparison = readonly [found: readonly string[], expected: readonly string[]];

/** Only a member that hangs takes this long. */
export const answerMsMax = 30_000;

export class Answers {
  readonly wrong: string[] = [];
  readonly wrongSnapshots: string[] = [];
  readonly refusals: Refusal[] = [];
  readonly #expected: Expected;
  readonly #written: Written;
  readonly #root: EtcdClient;
  readonly #stranger: EtcdClient;

  /** The certificate of `stranger` names no user. */
  constructor(expected: Expected, root: EtcdClient, stranger: EtcdClient) {
    this.#expected = expected;
    this.#written = expected.written;
    this.#root = root;
    this.#stranger = stranger;
  }

  /** The reads, in groups that may come in any order. */
  reads(sample: readonly string[]): (() => Promise<unknown>)[] {
    return [
      () => this.#gets(sample),
      () => this.#lists(),
      () => this.#counts(),
      () => this.#ask('watch', () => this.#watch()),
      () => this.#ask('HashKV', () => this.#hash()),
      () => this.#names(),
      () => this.#leases(),
      () => this.#users(),
      () => this.#rights(),
      () => this.#ask('snapshot', () => this.#snapshot(), [], this.wrongSnapshots),
    ];
  }

  /** The reads that show what a member has received from the others. */
  async readState(): Promise<void> {
    await this.#range('list', '/', {});
    await this.#names();
  }

  /** A transaction gets many keys, because a call for each would take much of a trial's time. */
  async getEveryKey(): Promise<void> {
    await forEachAtOnce(inGroups(keys, 100), async (group) => {
      const success = group.map((key) => ({ requestRange: { key: bytesOf(key) } }));
      const ask = async (): Promise<Comparison> => {
        const { responses } = await call(this.#root, KV.Txn, { success });
        return [
          responses.map(({ responseRange }) => servedLine(responseRange?.kvs[0])),
          group.map((key) => writtenLine(this.#written.at(key))),
        ];
      };
      const refused = await this.#ask(`gets from ${group[0]}`, ask, group);
      // The member still serves, so the other keys of the group are asked for one by one.
      if (refused?.code === status.DATA_LOSS) await this.#gets(group);
    });
  }

  /** Resolves to whether the member says that it has made the changes. */
  async update(changes: readonly Change[]): Promise<boolean> {
    const changed = changes.map(({ key }) => key);
    const written = this.#written;
    let isMade = false;
    const update = async (): Promise<Comparison> => {
      const answer = await call(this.#root, KV.Txn, written.compareAndPut(changes));
      isMade = answer.succeeded;
      const before = answer.responses.map(({ responsePut }) => servedLine(responsePut?.prevKv));
      return [
        [`succeeded=${isMade} revision=${answer.header?.revision}`, ...before],
        [
          `succeeded=true revision=${written.revision + 1}`,
          ...changed.map((key) => writtenLine(written.at(key))),
        ],
      ];
    };
    await this.#ask(`update of ${changed.length} from ${changed[0]}`, update, changed);
    return isMade;
  }

  async #ask(
    question: string,
    ask: () => Promise<Comparison>,
    needed: readonly string[] = [],
    wrong = this.wrong,
  ): Promise<Refusal | undefined> {
    try {
      const difference = differenceOf(...(await ask()));
      if (difference !== undefined) wrong.push(`${question}: ${difference}`);
      return undefined;
    } catch (error) {
      const { code, details: message } = error as Partial<ServiceError>;
      if (code === undefined || message === undefined) throw error;
      // grpc-js reports in these words that the member has sent bytes that are no message.
      if (message.startsWith('Response message parsing')) wrong.push(`${question}: ${message}`);
      this.refusals.push({ question, keys: needed, code, message });
      return this.refusals.at(-1);
    }
  }

  #gets(got: readonly string[]): Promise<void> {
    return forEachAtOnce(got, (key) => this.#range(`get of ${key}`, key, {}, [key]));
  }

  /** `prefix` is one key, or ends with a slash. */
  #range(question: string, prefix: string, more: RangeRequestInit, needed: string[] = []) {
    const written = this.#written;
    const isList = prefix.endsWith('/');
    const key = bytesOf(prefix);
    const ask = async (): Promise<Comparison> => {
      const request = { key, ...(isList && { rangeEnd: prefixEnd(key) }), ...more };
      const { header, count, kvs } = await this.#root.range(request);
      const served = header?.revision ?? 0;
      const revision = more.serializable === true ? this.#lagging(served) : written.revision;
      const at = more.revision ?? revision;
      const all = isList ? written.list(prefix, at) : [written.at(prefix, at) ?? []].flat();
      const shown = more.countOnly === true ? [] : all.slice(0, more.limit);
      // A list of keys need not have their leases.
      const hidden = more.keysOnly === true && { lease: 0n };
      return [
        [...kvs.map((kv) => servedLine({ ...kv, ...hidden })), `count=${count} revision=${served}`],
        [
          ...shown.map((one) => writtenLine(hidden ? { ...one, ...hidden, value: '' } : one)),
          `count=${all.length} revision=${revision}`,
        ],
      ];
    };
    return this.#ask(question, ask, needed);
  }

  /** The nearest revision that a member may be at without having asked the leader. */
  #lagging(revision: number): number {
    return Math.min(Math.max(revision, this.#expected.filledRevision), this.#written.revision);
  }

  async #lists(): Promise<void> {
    const { compacted } = this.#written;
    const between = Math.floor((compacted + this.#expected.filledRevision) / 2);
    await this.#range('list', '/', {});
    await this.#range('serializable list', '/', { serializable: true });
    for (const revision of [compacted, between]) {
      await this.#range(`list at ${revision}`, '/', { revision });
    }
    await forEachAtOnce(teams, (team) =>
      this.#range(`page of ${team}`, `/${team}/`, { limit: 50 }),
    );
  }

  async #counts(): Promise<void> {
    await this.#range('list of keys', '/', { keysOnly: true });
    const prefixes = ['/', ...teams.map((team) => `/${team}/`)];
    await forEachAtOnce(prefixes, (one) =>
      this.#range(`count of ${one}`, one, { countOnly: true }),
    );
  }

  /** A watch that ends early with an error is right as far as it has come. */
  async #watch(): Promise<Comparison> {
    const written = this.#written;
    const expected = written.versions
      .filter(({ main }) => main > written.compacted)
      .map((one) => (one.isDelete ? 'delete ' : 'put ') + writtenLine(one));
    const found: string[] = [];
    const stream = this.#root.watch();
    const timer = setTimeout(() => {
      const details = `only ${found.length} of ${expected.length} events have come`;
      stream.destroy(refusal(status.DEADLINE_EXCEEDED, details));
    }, answerMsMax);
    try {
      const key = bytesOf('/');
      const startRevision = written.compacted + 1;
      stream.write({ createRequest: { key, rangeEnd: prefixEnd(key), startRevision } });
      for await (const response of stream as AsyncIterable<WatchResponse>) {
        if (response.canceled) throw refusal(status.CANCELLED, response.cancelReason);
        for (const { type, kv } of response.events) {
          found.push((type === Event_EventType.DELETE ? 'delete ' : 'put ') + servedLine(kv));
        }
        const isRight = found.every((line, i) => line === expected[i]);
        const isAtEnd = response.events.at(-1)?.kv?.modRevision === written.revision;
        if (!isRight || isAtEnd) return [found, expected];
      }
      throw refusal(status.UNAVAILABLE, 'the stream has ended');
    } finally {
      clearTimeout(timer);
      stream.on('error', () => {}).cancel();
    }
  }

  async #hash(): Promise<Comparison> {
    const { hash } = await this.#root.hashKv(this.#expected.filledRevision);
    return [[`${hash}`], [`${this.#expected.hash}`]];
  }

  async #names(): Promise<void> {
    const root = this.#root;
    const idsOf = (all: readonly { ID: bigint }[]): string[] => all.map(({ ID }) => `${ID}`).sort();
    await this.#ask('list of leases', async () => [
      idsOf((await call(root, Lease.LeaseLeases, {})).leases),
      idsOf(leases),
    ]);
    await this.#ask('list of users', async () => [
      (await call(root, Auth.UserList, {})).users,
      ['root', ...users.map(({ name }) => name)].sort(),
    ]);
    await this.#ask('list of roles', async () => [
      (await call(root, Auth.RoleList, {})).roles,
      ['root', ...teams],
    ]);
  }

  /** One at a time, because a follower is slow to pass many of these on to the leader at once. */
  async #leases(): Promise<void> {
    const attached = Map.groupBy(this.#written.list('/'), ({ lease }) => lease);
    for (const { ID, TTL } of leases) {
      const refused = await this.#ask(`lease ${ID}`, async () => {
        const answer = await call(this.#root, Lease.LeaseTimeToLive, { ID, keys: true });
        return [
          [`granted=${answer.grantedTTL}`, ...answer.keys.map(latin1Text).sort()],
          [`granted=${TTL}`, ...(attached.get(ID) ?? []).map(({ key }) => key)],
        ];
      });
      if (refused?.code === status.DEADLINE_EXCEEDED) return;
    }
  }

  async #users(): Promise<void> {
    const root = this.#root;
    await forEachAtOnce(users, ({ name, team }) =>
      this.#ask(name, async () => [(await call(root, Auth.UserGet, { name })).roles, [team]]),
    );
    await forEachAtOnce(teams, (role) =>
      this.#ask(`role ${role}`, async () => {
        const { perm } = await call(root, Auth.RoleGet, { role });
        const lines = perm.map((one) => [one.permType, ...[one.key, one.rangeEnd].map(latin1Text)]);
        return [lines.map((line) => line.join(' ')), [`0 /${role}/ /${role}0`]];
      }),
    );
  }

  /** A user of each team may read that team's keys and not the next team's. */
  async #rights(): Promise<void> {
    const stranger = this.#stranger;
    const isDenied = async (key: string): Promise<Comparison> => {
      const answer = await stranger.range({ key: bytesOf(key) }).catch((error: ServiceError) => {
        if (error.code !== status.PERMISSION_DENIED) throw error;
      });
      return [[answer === undefined ? 'denied' : 'allowed'], ['denied']];
    };
    stranger.token = undefined;
    await this.#ask('anonymous get', () => isDenied('/'));
    for (const [i, { name, password, team }] of users.slice(-teams.length).entries()) {
      await this.#ask(`rights of ${name}`, async () => {
        stranger.token = undefined;
        await stranger.login(name, password);
        await stranger.range({ key: bytesOf(`/${team}/`) });
        return await isDenied(`/${teams[(i + 1) % teams.length]}/`);
      });
    }
  }

  async #snapshot(): Promise<Comparison> {
    const bytes = await this.#root.snapshot();
    const found: string[] = [];
    let revision = 0;
    try {
      for (const [key, value] of new BboltFile(byteSourceOf(bytes)).entries('key')) {
        const { main, sub, tombstone } = parseEtcdRevisionKey(key);
        const kv = decodeKeyValue(value);
        // A tombstone has only its key.
        const line = servedLine(tombstone ? { ...kv, modRevision: main } : kv);
        found.push(`${main}.${sub} ${tombstone} ${line}`);
        revision = main;
      }
      found.push(...smallBucketsOf(bytes));
    } catch (error) {
      return [[String(error)], ['a readable file']];
    }
    const versions = this.#written.stored(this.#lagging(revision));
    const lines = versions.map(
      (one) => `${one.main}.${one.sub} ${one.isDelete} ${writtenLine(one)}`,
    );
    return [found, [...lines, ...this.#expected.buckets]];
  }
}

function refusal(code: status, details: string): Error {
  return Object.assign(new Error(details), { code, details });
}

/** The records of a snapshot that no trial changes. */
export function smallBucketsOf(snapshot: Buffer): string[] {
  const file = new BboltFile(byteSourceOf(snapshot));
  const linesOf = (name: string): string[] =>
    Array.from(file.entries(name), (entry) => [name, ...entry.map(latin1Text)].join(' '));
  return [
    ...['alarm', 'auth', 'authRoles', 'authUsers', 'lease', 'members'].flatMap(linesOf),
    ...linesOf('meta').filter((line) => line.includes('CompactRev')),
  ];
}
