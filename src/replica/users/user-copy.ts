/**
 * Copies each change of users and roles, once, to a replica from its source, the cluster that it
 * copies. The follower is the process that replays the source's changes on the replica (not a raft
 * follower).
 *
 * A look compares both clusters, and copies in rounds until nothing is left to do. What has been
 * copied is noted in a record on the replica (source-record.ts).
 *
 * Every round reads the replica before the source, and the replica applies the changes only if it
 * still has the auth revision that was read. So a follower that was paused cannot undo what another
 * one has copied meanwhile.
 */
import { AccessReader, versionOf } from '../../backup/source/access-reader.ts';
import { messageOf } from '../../base/text/error-text.ts';
import type { Connection } from '../../client/connection.ts';
import { limits } from '../../etcd/config/limits.ts';
import {
  type AccessState,
  type AccessVersion,
  compareVersions,
} from '../../etcd/db/restore/access-state.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { ChangeUsersRequestInit } from '../../proto/generated/etcdtspb.ts';
import type { Sides } from '../sides.ts';
import { changesText, type Difference, differencesText, fingerprintOf } from './differences.ts';
import { slotOf, unknownDigest } from './facts.ts';
import { beginRecord, type Unchanged } from './first-record.ts';
import { type Caller, OwnUsers, type Plan, planCopy, type Wanted } from './plan.ts';
import {
  emptyFingerprints,
  SourceUsers,
  usersFingerprint,
  versionFingerprint,
} from './source-users.ts';
import { wantedAsRecorded, wantedFrom } from './wanted.ts';

/**
 * The fields of the follower's report. `users` is a fingerprint of the differences, and `usersLeft`
 * describes them. If nothing differs, `users` equals the replica's `seededUsers`.
 */
export type UsersReport = { readonly users: string; readonly usersLeft: string };

const lookEveryMs = 2_000;
/**
 * A change takes three or four rounds. After this many rounds, the rest is left to the next look.
 */
const roundsMax = 50;
/**
 * A snapshot makes the source read all its data, so the larger it is, the less often it is taken.
 */
const snapshotRest = { msPerMib: 10_000, msMin: 10_000, msMax: 3_600_000 };

export class UserCopy {
  /** The result of the last look; empty before the first. */
  report: UsersReport = { users: '', usersLeft: '' };
  readonly #sides: Sides;
  readonly #source: SourceUsers;
  /** The replica's auth revision when the last look found nothing to do. */
  #seen: AccessVersion | undefined;
  #snapshot: AccessState | undefined;
  /** These times are from the monotonic clock. */
  readonly #dueMs = { look: 0, snapshot: 0 };
  #lacksPasswordsMs = Infinity;

  constructor(sides: Sides) {
    this.#sides = sides;
    this.#source = new SourceUsers(sides);
  }

  /**
   * The follower calls this periodically. It makes a look if either cluster's users may have
   * changed.
   */
  async turn(source: Connection): Promise<void> {
    const { clock, say } = this.#sides;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#dueMs.look) return;
    this.#dueMs.look = nowMs + lookEveryMs;
    const own = await this.#ask({});
    const isSame = this.#seen && compareVersions(versionOf(own), this.#seen) === 0;
    if (isSame && !(await this.#source.mayHaveChanged(source))) return;
    const { usersLeft: before } = this.report;
    const { usersLeft } = await this.look(source, 'follow');
    if (usersLeft !== before) say(usersLeft ? `Warning: ${usersLeft}` : 'the users match again');
  }

  /**
   * Makes a look, and reports what differs. Unless `how` is `read`, it first copies what it can.
   * The source's users are normally not read if the record already has their auth revision. With
   * `follow` they are read anyway, because a follower has the time to correct the record.
   */
  async look(source: Connection, how: 'follow' | 'copy' | 'read'): Promise<UsersReport> {
    this.#seen = undefined;
    const differences = await this.#copy(source, how);
    const { seededUsers } = this.#sides.replica.record;
    const users = differences.length === 0 ? seededUsers : fingerprintOf(differences);
    this.report = { users, usersLeft: differencesText(differences) };
    return this.report;
  }

  /**
   * Downloads a snapshot of the source if password hashes are missing. The follower runs this apart
   * from `turn`, so that a download never delays the deletion of a user.
   */
  async fetchPasswords(): Promise<void> {
    const { replica, clock, stop, say } = this.#sides;
    const { msPerMib, msMin, msMax } = snapshotRest;
    const mib = (replica.record.report?.sourceBytes ?? 0) / 2 ** 20;
    const restMs = Math.min(Math.max(msPerMib * mib, msMin), msMax);
    // Wait a little, so that one snapshot also covers the next commands of a script.
    const dueMs = Math.max(this.#lacksPasswordsMs + restMs / 60, this.#dueMs.snapshot);
    if (clock.monotonicMs() < dueMs) return;
    const ended = new AbortController();
    const over = AbortSignal.any([stop, ended.signal]);
    const stopLooking = clock.every(lookEveryMs, () => replica.hasEnded && ended.abort());
    say("reading the source's passwords from a snapshot");
    try {
      this.#snapshot = await this.#source.readSnapshot(over);
      this.#seen = undefined;
      this.#dueMs.look = 0;
    } catch (error) {
      const again = `trying again in ${Math.round(restMs / 1_000)} s`;
      if (!over.aborted) say(`Warning: cannot read passwords: ${messageOf(error)}; ${again}`);
    } finally {
      stopLooking();
      this.#dueMs.snapshot = clock.monotonicMs() + restMs;
    }
  }

  async #copy(source: Connection, how: string): Promise<readonly Difference[]> {
    const { replica, say } = this.#sides;
    const status = await this.#ask({});
    const caller = { name: status.caller, hasOwnPassword: replica.hasOwnLogin };
    const reader = new AccessReader(this.#sides.source);
    for (let [round, sent] = [1, '']; ; round += 1) {
      const snapshot = this.#snapshot;
      const own = new OwnUsers((await reader.read(replica.connection)).state);
      const { changes: all, differences } = await this.#plan(source, own, caller, how === 'follow');
      // Nothing is left to copy, so the record has the snapshot's passwords, and the snapshot can
      // be dropped.
      if (all.length === 0 && snapshot === this.#snapshot)
        [this.#seen, this.#snapshot] = [own.state, undefined];
      const changes = all.slice(0, limits.replay.stepsMax);
      const isStuck = round === roundsMax || sent === JSON.stringify(changes);
      if (changes.length === 0 || how === 'read' || isStuck) return differences;
      const { isMade } = await this.#ask({ authRevision: own.state.authRevision, changes });
      sent = isMade || replica.hasEnded ? JSON.stringify(changes) : '';
      const made = differences.filter(({ cause }) => cause === 'waiting');
      if (isMade && made.length > 0) say(`copying: ${changesText(made)}`);
    }
  }

  async #plan(source: Connection, own: OwnUsers, caller: Caller, rereads: boolean): Promise<Plan> {
    const { record } = own;
    const version = await this.#source.version(source);
    if (!rereads && version !== undefined && version.authRevision === record.version) {
      const recorded = wantedAsRecorded(record);
      const plan = planCopy(own, recorded, caller);
      const isEnabled = recorded.facts.has(slotOf(['authentication', '']));
      if (plan.changes.length === 0 && isEnabled === version.isEnabled) return plan;
    }
    const reading = await this.#source.read(source, version);
    const { authRevision } = reading;
    if (version !== undefined && record.versions.some(([, one]) => Number(one) > authRevision))
      return {
        changes: [],
        differences: [{ cause: 'restored', fact: ['version', `${authRevision}`] }],
      };
    const wanted = wantedFrom(reading, record, this.#snapshot);
    const { seededUsers } = this.#sides.replica.record;
    if (record.versions.length === 0 && !emptyFingerprints.includes(seededUsers))
      return await this.#begin(source, own, wanted);
    const plan = planCopy(own, wanted, caller);
    const isUnknown = [...wanted.facts.values()].some(
      (fact) => fact[0] === 'password' && fact[2] === unknownDigest,
    );
    const lacks = isUnknown || plan.differences.some(({ cause }) => cause === 'hash');
    const sinceMs = Math.min(this.#lacksPasswordsMs, this.#sides.clock.monotonicMs());
    this.#lacksPasswordsMs = lacks || wanted.isUnsure ? sinceMs : Infinity;
    return plan;
  }

  async #begin(source: Connection, own: OwnUsers, wanted: Wanted): Promise<Plan> {
    const { seededUsers } = this.#sides.replica.record;
    const users = await usersFingerprint(this.#sides.source, source);
    const differences: Difference[] =
      users === seededUsers ? [] : [{ cause: 'waiting', fact: ['version', users] }];
    const mine: Unchanged = versionFingerprint(own.state) === seededUsers ? 'replica' : 'neither';
    const changes = beginRecord(own, wanted, differences.length === 0 ? 'source' : mine);
    return { changes, differences };
  }

  #ask(request: ChangeUsersRequestInit) {
    const { connection, deadline } = this.#sides.replica;
    return connection.call(methods.Replica.ChangeUsers, request, deadline);
  }
}
