import type { Clock } from '../../../base/clock.ts';
import type { MemberPageData, ShownMember, Trouble } from '../../../base/page/member-page-data.ts';
import { type PrefixUse, prefixWarnings, storeWarnings } from '../../../base/reports/fullness.ts';
import { AlarmType } from '../../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../../proto/ids.ts';
import { describeReplica } from '../../../proto/replica-text.ts';
import { etcdTsVersion, servedEtcdVersion } from '../../../version.ts';
import { limits } from '../../config/limits.ts';
import type { Consensus } from '../../consensus/consensus.ts';
import type { LiveState } from '../../state/live-state.ts';
import type { Member } from '../../state/membership/member.ts';
import type { WatchHub } from '../../state/watch/watch-hub.ts';
import type { PageSource } from '../http/page.ts';
import { RecentHistory } from './history.ts';
import { displayName, RecentEvents } from './recent-events.ts';

type MemberPageParts = {
  readonly consensus: Consensus;
  readonly state: LiveState;
  readonly hub: WatchHub;
  readonly members: () => readonly Member[];
  /** Returns undefined while that member is unreachable. */
  readonly connectedForMs: (id: bigint) => number | undefined;
  readonly storageWarnings: () => readonly { readonly name: string; readonly message: string }[];
  readonly quotaShownBytes: number;
  readonly prefixUses: () => readonly PrefixUse[];
  readonly clock: Clock;
};

/** The data for a member's web page: its own figures and its view of the other members. */
export class MemberPage implements PageSource {
  readonly #parts: MemberPageParts;
  readonly #history: RecentHistory;
  readonly #events = new RecentEvents();
  #stopListening = (): void => {};
  #json = '';
  #madeMs = Number.NEGATIVE_INFINITY;

  constructor(parts: MemberPageParts) {
    const { clock, state, hub } = parts;
    this.#parts = parts;
    this.#history = new RecentHistory(clock, () => {
      const { store, backend } = state.current;
      const { puts, deletes, ranges } = store.counts;
      this.#look();
      return {
        writes: puts + deletes,
        reads: ranges,
        events: hub.eventsSent,
        databaseBytes: backend.sizeBytes(),
      };
    });
  }

  /** Starts recording. Call `close` before closing the state. */
  open(): void {
    this.#history.open();
    this.#stopListening = this.#parts.consensus.onChange(() => this.#look());
  }

  json(): string {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#madeMs < limits.page.freshMs) return this.#json;
    this.#json = JSON.stringify(this.picture());
    this.#madeMs = nowMs;
    return this.#json;
  }

  picture(): MemberPageData {
    const { consensus, state, hub, clock, quotaShownBytes } = this.#parts;
    this.#look();
    const { store, backend, lessor } = state.current;
    const { synced, catchingUp } = hub.counts;
    return {
      kind: 'member',
      nowMs: clock.wallMs(),
      id: formatId(consensus.memberId),
      version: etcdTsVersion,
      etcdVersion: servedEtcdVersion,
      term: consensus.term,
      revision: store.currentRevision,
      compactRevision: store.compactRevision,
      keys: store.keyCount,
      leases: lessor.size,
      watchers: synced + catchingUp,
      databaseBytes: backend.sizeBytes(),
      databaseInUseBytes: backend.sizeInUseBytes(),
      quotaBytes: quotaShownBytes,
      members: this.#members(),
      refusesWrites: this.#alarms().length > 0,
      troubles: this.#troubles(),
      happenings: this.#events.list,
      history: this.#history.shown(),
    };
  }

  close(): void {
    this.#history.close();
    this.#stopListening();
  }

  #look(): void {
    const { consensus, members, connectedForMs, clock } = this.#parts;
    const all = members();
    const others = all.filter(({ id }) => id !== consensus.memberId);
    this.#events.look({
      atMs: clock.wallMs(),
      leader: consensus.leader,
      term: consensus.term,
      members: all,
      silent: new Set(others.flatMap(({ id }) => (connectedForMs(id) === undefined ? [id] : []))),
      alarms: this.#alarms().map(({ name, member }) => `${name} of ${member}`),
    });
  }

  #members(): readonly ShownMember[] {
    const { consensus, members, connectedForMs, clock } = this.#parts;
    const shown = members().map((member): ShownMember => {
      const { id, name, isLearner, clientUrls, peerUrls } = member;
      const forMs = connectedForMs(id);
      return {
        id: formatId(id),
        name,
        isSelf: id === consensus.memberId,
        isLeader: id === consensus.leader,
        isLearner,
        ...(forMs !== undefined && { answersSinceMs: Math.round(clock.wallMs() - forMs) }),
        clientUrls,
        peerUrls,
      };
    });
    return shown.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  }

  #alarms(): readonly { readonly alarm: number; readonly name: string; readonly member: string }[] {
    const { state, members } = this.#parts;
    const all = members();
    return state.current.alarms.list().map(({ alarm, memberID }) => ({
      alarm,
      name: Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? String(alarm),
      member: displayName(all.find(({ id }) => id === memberID) ?? { id: memberID, name: '' }),
    }));
  }

  #troubles(): readonly Trouble[] {
    const { storageWarnings, state } = this.#parts;
    const revision = state.current.store.currentRevision;
    const alarms = this.#alarms().map(({ alarm, name, member }) => ({
      tone: 'broken' as const,
      title: `Alarm ${name} of ${member}`,
      ...adviceOn(alarm, revision),
    }));
    const storage = storageWarnings().map(({ name, message }) => ({
      tone: 'look' as const,
      title: `Storage: ${name}`,
      text: message,
      commands: [],
    }));
    return [...this.#damage(), ...this.#role(), ...alarms, ...this.#fullness(), ...storage];
  }

  /**
   * Warns of a store or a prefix that is nearly full. All users get the same page, so the warnings
   * name no prefix while authentication is enabled.
   */
  #fullness(): readonly Trouble[] {
    const { state, prefixUses, quotaShownBytes } = this.#parts;
    const { backend, auth } = state.current;
    const use = { dbSize: backend.sizeBytes(), dbSizeInUse: backend.sizeInUseBytes() };
    const isFull = this.#alarms().some(({ alarm }) => alarm === AlarmType.NOSPACE);
    const found = [
      ...(isFull ? [] : storeWarnings('this member', { ...use, dbSizeQuota: quotaShownBytes })),
      ...prefixWarnings(prefixUses(), auth.isEnabled ? 0 : undefined),
    ];
    const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
    return found.map(({ what, next }) => {
      return { tone: 'look', title: capital(what), text: `${capital(next)}.`, commands: [] };
    });
  }

  /**
   * Every user may see the page. So it omits the description of the damage, which can name a key
   * that not all users may read.
   */
  #damage(): readonly Trouble[] {
    const { damage, current } = this.#parts.state;
    if (damage.finding === undefined) return [];
    const finding = current.auth.isEnabled ? 'its log has the details' : damage.finding;
    const text = `This member has found damage: ${finding}. Calls that need a damaged record fail.`;
    return [{ tone: 'broken', title: 'Damaged store', text, commands: ['etcd-ts status'] }];
  }

  #role(): readonly Trouble[] {
    const { replica } = this.#parts.state.current;
    const record = replica.recordAt(this.#parts.clock.monotonicMs());
    if (!replica.isActive || record === undefined) return [];
    const { title, text, isFollowing } = describeReplica(record, this.#parts.clock.wallMs());
    const tone = isFollowing ? 'look' : 'broken';
    return [{ tone, title, text, commands: ['etcd-ts replica status'] }];
  }
}

function adviceOn(alarm: number, revision: number): Pick<Trouble, 'text' | 'commands'> {
  switch (alarm) {
    case AlarmType.NOSPACE:
      return {
        text:
          'Its database has reached the quota. Delete unneeded keys, compact old ' +
          'revisions and disarm the alarm, or raise --quota-backend-bytes.',
        commands: [`etcdctl compaction ${revision}`, 'etcdctl alarm disarm'],
      };
    case AlarmType.CORRUPT:
      return {
        text:
          'Its data differs from the other members. Remove this member, add it again with an empty ' +
          'data directory, and disarm the alarm.',
        commands: ['etcdctl alarm list', 'etcdctl alarm disarm'],
      };
    default:
      return { text: 'This version does not know what it means.', commands: [] };
  }
}
