/**
 * What the cluster ought to hold. It rebuilds the committed log from the messages on the network,
 * and feeds it to a model that shares no code with the server.
 */
import {
  AlarmRequest_AlarmAction,
  decodeInternalRaftRequest,
  type InternalRaftRequest,
} from '../../src/proto/generated/etcdserverpb.ts';
import { EntryType, type Message, MessageType } from '../../src/proto/generated/raftpb.ts';
import { KvModel } from '../support/member/kv-model.ts';
import type { World } from './event-queue.ts';

type Heard = {
  readonly previousTerm: number;
  readonly data: Uint8Array | undefined;
  readonly atMs: number;
};
type Applied = { readonly appliedIndex: number; readonly appliedTerm: number };

/** The founders write the entries of this term themselves, and they only add members. */
const foundingTerm = 1;

export class Oracle {
  readonly model = new KvModel();
  /** When the end of each lease was proposed. */
  readonly leaseEndsMs = new Map<bigint, number>();
  /** Each user's name, and whether it has the role root. */
  readonly users = new Map<string, boolean>();
  /** The values of writes that a member has refused as safe to retry. */
  readonly refusedValues = new Set<string>();
  isAuthEnabled = false;
  /** Called for the committed request at `index`, with the time at which it was first sent. */
  onCommitted: (request: InternalRaftRequest, heardMs: number) => void = () => {};
  #authRevision = 1;
  readonly #world: World;
  readonly #members: () => readonly Applied[];
  /** By `TERM/INDEX`. */
  readonly #heard = new Map<string, Heard>();
  /** The terms of the committed entries, by index. */
  readonly #terms: number[] = [0];
  readonly #committed = new Set<string>();

  constructor(world: World, members: () => readonly Applied[]) {
    this.#world = world;
    this.#members = members;
  }

  get index(): number {
    return this.#terms.length - 1;
  }

  overhear({ type, logTerm, entries }: Message): void {
    if (type !== MessageType.MsgApp) return;
    let previousTerm = logTerm;
    for (const { term, index, type: kind, data } of entries) {
      const name = `${term}/${index}`;
      if (!this.#heard.has(name)) {
        const request = kind === EntryType.EntryNormal ? data.slice() : undefined;
        this.#heard.set(name, { previousTerm, data: request, atMs: this.#world.nowMs });
      }
      previousTerm = term;
    }
  }

  /** Brings the model as far as any member has applied, and checks that all applied one log. */
  catchUp(): KvModel {
    for (const { appliedIndex, appliedTerm } of this.#members()) {
      const chain: [number, Heard | undefined][] = [];
      let term = appliedTerm;
      for (let index = appliedIndex; index > this.index; index -= 1) {
        const heard = this.#heard.get(`${term}/${index}`);
        if (heard === undefined && term !== foundingTerm) {
          this.#world.violate(`entry ${index} of term ${term} was applied but never sent`);
        }
        chain.push([term, heard]);
        term = index === 1 ? 0 : (heard?.previousTerm ?? foundingTerm);
      }
      if (term !== this.#terms[Math.min(appliedIndex, this.index)]) {
        this.#world.violate(`members have applied different logs before index ${appliedIndex}`);
      }
      for (const [entryTerm, heard] of chain.reverse()) {
        this.#terms.push(entryTerm);
        if (heard?.data === undefined) continue;
        this.#checkUnique(heard.data);
        this.#apply(decodeInternalRaftRequest(heard.data), heard.atMs);
      }
    }
    return this.model;
  }

  /** A request has its id, so two entries with the same bytes are one request. */
  #checkUnique(data: Uint8Array): void {
    const text = Buffer.from(data).toString('latin1');
    if (this.#committed.has(text)) this.#world.violate(`entry ${this.index} repeats a request`);
    if (text !== '') this.#committed.add(text);
  }

  #apply(request: InternalRaftRequest, heardMs: number): void {
    this.onCommitted(request, heardMs);
    const { put, txn, deleteRange, compaction, leaseGrant, leaseRevoke, header } = request;
    const isRoot = !this.isAuthEnabled || this.users.get(header?.username ?? '') === true;
    const isCurrent = !this.isAuthEnabled || (header?.authRevision ?? 0) >= this.#authRevision;
    if (put && this.refusedValues.has(Buffer.from(put.value).toString())) {
      this.#world.violate(`entry ${this.index} is a put that was refused as safe to retry`);
    }
    if (put ?? txn ?? deleteRange) {
      if (isRoot && isCurrent) this.model.apply(request);
    } else if (compaction ?? leaseGrant) {
      this.model.apply(request);
    } else if (leaseRevoke) {
      const keys = this.model.liveAt(this.model.current, '', '\0');
      if (!isRoot && keys.some(({ lease }) => lease === leaseRevoke.ID)) return;
      if (typeof this.model.apply(request) !== 'string') {
        this.leaseEndsMs.set(leaseRevoke.ID, heardMs);
      }
    } else if (request.alarm && request.alarm.action !== AlarmRequest_AlarmAction.GET) {
      this.#world.violate(`member ${request.alarm.memberID.toString(16)} got an alarm`);
    } else if (isRoot && this.#changeUsers(request)) {
      this.#authRevision += 1;
    }
  }

  /** Returns true if requests that were admitted before are now outdated. */
  #changeUsers(request: InternalRaftRequest): boolean {
    const { users } = this;
    const { authUserAdd: add, authUserGrantRole: grant, authUserDelete: remove } = request;
    if (add && !users.has(add.name)) return users.set(add.name, false) === users;
    if (grant && users.get(grant.user) === false) return users.set(grant.user, true) === users;
    if (remove) return users.delete(remove.name);
    if (request.authEnable && users.get('root') === true) {
      this.isAuthEnabled = true;
      this.#world.count('users switched on');
    }
    if (!request.authDisable || !this.isAuthEnabled) return false;
    this.isAuthEnabled = false;
    return true;
  }
}
