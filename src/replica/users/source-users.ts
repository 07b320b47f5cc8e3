/**
 * Reads the users and roles of the source, the cluster that a replica copies. They are read again
 * only if they may have changed.
 */

import { membersToAsk } from '../../backup/save/choose-member.ts';
import { AccessReader, isUnimplemented, versionOf } from '../../backup/source/access-reader.ts';
import { deadlineOf, findMembers, type Source } from '../../backup/source/source.ts';
import { DiskScratch } from '../../backup/work/scratch.ts';
import { utf8Text } from '../../base/bytes.ts';
import type { Connection } from '../../client/connection.ts';
import { currentHeader } from '../../client/current-revision.ts';
import {
  type AccessState,
  type AccessVersion,
  compareVersions,
} from '../../etcd/db/restore/access-state.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { formatId } from '../../proto/ids.ts';
import { requireSource, type Sides } from '../sides.ts';
import { shortDigest } from './differences.ts';

const { AuthStatus, UserList, UserGet, RoleList, RoleGet } = methods.Auth;

/** With this many concurrent calls, a thousand users are listed in a few round trips. */
const callsAtOnce = 256;
/**
 * On etcd 3.4, listing costs one log entry for each name. This pause limits that to about ten
 * entries a second.
 */
const restMsPerName = 100;

export class SourceUsers {
  readonly #sides: Sides;
  readonly #reader: AccessReader;
  #last: AccessState | undefined;
  /** Only for etcd 3.4: the last listing is still valid while the source's log ends at `index`. */
  #listed = { index: 0, dueMs: 0 };
  #scratch: DiskScratch | undefined;

  constructor(sides: Sides) {
    this.#sides = sides;
    this.#reader = new AccessReader(sides.source, callsAtOnce);
  }

  /**
   * Whether the users may have changed since the last reading. This writes nothing to the log of an
   * idle source.
   */
  async mayHaveChanged(connection: Connection): Promise<boolean> {
    const last = this.#last;
    if (last === undefined) return true;
    const status = await this.#reader.status(connection).catch(unlessUnimplemented);
    if (status !== undefined) return compareVersions(status, last) !== 0;
    if ((await this.#raftIndex(connection)) === this.#listed.index) return false;
    if (this.#sides.clock.monotonicMs() >= this.#listed.dueMs) return true;
    const { users, roles } = await this.#reader.names(connection);
    const known = [...last.users, ...last.roles].map(({ name }) => utf8Text(name));
    return JSON.stringify([...users, ...roles]) !== JSON.stringify(known);
  }

  /**
   * Asks for the auth revision and whether authentication is on, in one round trip. Undefined for
   * etcd 3.4, which lacks the call.
   */
  version(connection: Connection): Promise<AccessVersion | undefined> {
    return versionAt(this.#sides.source, connection);
  }

  /**
   * Returns the users at `version` or later. For etcd 3.4, the auth revision is 0 and
   * authentication counts as disabled.
   */
  async read(connection: Connection, version: AccessVersion | undefined): Promise<AccessState> {
    const { source, replica } = this.#sides;
    if (version && this.#last && compareVersions(version, this.#last) === 0) return this.#last;
    const state = version
      ? (await this.#reader.read(connection)).state
      : await this.#list(connection);
    // Check that this is still the source. An emptied cluster may answer on the same connection,
    // and the replica may hold the last copy of the users.
    const replayed = replica.revision;
    const { clusterId = 0n, revision = 0 } =
      (await currentHeader(connection, source.answerMs)) ?? {};
    requireSource(replica.record, formatId(clusterId));
    if (revision < replayed) throw new Error('the source is behind the replica');
    this.#last = state;
    return state;
  }

  /** Reads the users from a snapshot, which is the only way to get password hashes from Go etcd. */
  async readSnapshot(stop: AbortSignal): Promise<AccessState> {
    const { source, replica } = this.#sides;
    const view = await findMembers(source);
    requireSource(replica.record, formatId(view.clusterId));
    const [member] = membersToAsk(view);
    if (member === undefined) throw new Error('no healthy member of the source answers');
    this.#scratch ??= new DiskScratch();
    return await this.#reader.readSnapshot({ scratch: this.#scratch, stop }, member);
  }

  async #list(connection: Connection): Promise<AccessState> {
    const index = await this.#raftIndex(connection);
    const listed = await this.#reader.list(connection);
    const names = listed.users.length + listed.roles.length;
    const dueMs = this.#sides.clock.monotonicMs() + restMsPerName * names;
    this.#listed = { index: index + 2 + names, dueMs };
    return { ...listed, authRevision: 0, isEnabled: false };
  }

  async #raftIndex(connection: Connection): Promise<number> {
    const deadline = deadlineOf(this.#sides.source);
    return (await connection.call(methods.Maintenance.Status, {}, deadline)).raftIndex;
  }
}

function unlessUnimplemented(error: unknown): undefined {
  if (!isUnimplemented(error)) throw error;
  return undefined;
}

function versionAt(source: Source, connection: Connection): Promise<AccessVersion | undefined> {
  return connection.call(AuthStatus, {}, deadlineOf(source)).then(versionOf, unlessUnimplemented);
}

export function versionFingerprint({ isEnabled, authRevision }: AccessVersion): string {
  return shortDigest([isEnabled, authRevision]);
}

/** The fingerprints of a source that has never had a user, and of etcd 3.4 without any. */
export const emptyFingerprints: readonly string[] = [
  versionFingerprint({ isEnabled: false, authRevision: 1 }),
  shortDigest([]),
];

/**
 * Computes the fingerprint that is stored as `seededUsers`, and that shows whether the source's
 * users have changed since the replica was first copied from it.
 */
export async function usersFingerprint(source: Source, connection: Connection): Promise<string> {
  const version = await versionAt(source, connection);
  if (version !== undefined) return versionFingerprint(version);
  const facts: unknown[] = [];
  for (const name of (await connection.call(UserList, {}, deadlineOf(source))).users) {
    const { roles } = await connection.call(UserGet, { name }, deadlineOf(source));
    facts.push({ name, roles });
  }
  for (const role of (await connection.call(RoleList, {}, deadlineOf(source))).roles) {
    const { perm } = await connection.call(RoleGet, { role }, deadlineOf(source));
    const rights = perm.map(({ permType, key, rangeEnd }) => [permType, [...key], [...rangeEnd]]);
    facts.push({ role, rights });
  }
  return shortDigest(facts);
}
