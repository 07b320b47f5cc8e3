import type { RecentEvent } from '../../../base/page/member-page-data.ts';
import { formatId } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import type { Member } from '../../state/membership/member.ts';

/** The state that is compared between samples. */
export type ClusterSample = {
  readonly atMs: number;
  /** 0n while the leader is unknown. */
  readonly leader: bigint;
  readonly term: number;
  readonly members: readonly Member[];
  readonly silent: ReadonlySet<bigint>;
  /** Each string names an alarm and its member. */
  readonly alarms: readonly string[];
};

/** Recent cluster events seen by this member, as sentences for its page, newest first. */
export class RecentEvents {
  readonly #list: RecentEvent[] = [];
  #last: ClusterSample | undefined;

  get list(): readonly RecentEvent[] {
    return this.#list;
  }

  look(now: ClusterSample): void {
    const before = this.#last;
    this.#last = now;
    if (before === undefined) return;
    for (const text of changes(before, now)) this.#list.unshift({ atMs: now.atMs, text });
    this.#list.length = Math.min(this.#list.length, limits.page.eventsMax);
  }
}

/** A member's name, or its id if it has never started and so has no name. */
export function displayName({ id, name }: Pick<Member, 'id' | 'name'>): string {
  return name === '' ? formatId(id) : name;
}

function* changes(before: ClusterSample, now: ClusterSample): Iterable<string> {
  const nameOf = (id: bigint): string => {
    const member = [...now.members, ...before.members].find((one) => one.id === id);
    return member === undefined ? formatId(id) : displayName(member);
  };
  const isIn = ({ members }: ClusterSample, id: bigint): boolean =>
    members.some((one) => one.id === id);
  for (const { id } of now.members) {
    if (!isIn(before, id)) yield `${nameOf(id)} was added`;
    else if (now.silent.has(id) && !before.silent.has(id)) yield `${nameOf(id)} stopped answering`;
    else if (!now.silent.has(id) && before.silent.has(id)) yield `${nameOf(id)} answers`;
  }
  for (const { id } of before.members) if (!isIn(now, id)) yield `${nameOf(id)} was removed`;
  if (now.leader !== before.leader) {
    if (now.leader === 0n) yield `no leader, ${nameOf(before.leader)} was the last`;
    else yield `${nameOf(now.leader)} leads, term ${now.term}`;
  }
  for (const alarm of now.alarms) if (!before.alarms.includes(alarm)) yield `alarm ${alarm}`;
  for (const alarm of before.alarms)
    if (!now.alarms.includes(alarm)) yield `cleared alarm ${alarm}`;
}
