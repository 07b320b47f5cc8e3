/** Reads the users and roles of any etcd from 3.5 on. The caller must have the role root. */
import { utf8Bytes } from '../../base/bytes.ts';
import { CallError, hasEtcdError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { currentRevision } from '../../client/current-revision.ts';
import type { MemberView } from '../../command-support/cluster/cluster-view.ts';
import {
  type AccessState,
  type AccessVersion,
  accessInSnapshot,
  accessUserOf,
  compareVersions,
} from '../../etcd/db/restore/access-state.ts';
import { Code } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { Work } from '../work/work.ts';
import { type MemberSnapshot, openBare } from './member-snapshot.ts';
import { deadlineOf, type Source } from './source.ts';

const { AuthStatus, UserList, UserGet, RoleList, RoleGet } = methods.Auth;
/** Each of these calls adds an entry to the Raft log, and concurrent calls share one fsync. */
const callsAtOnceDefault = 16;
const listingsMax = 3;

export type AccessStatus = AccessVersion & {
  /**
   * The cluster had this auth revision at a moment when its store had reached at least this
   * revision.
   */
  readonly revision: number;
  /** False for Go etcd and etcd-ts 0.8, which reveal password hashes only in a snapshot. */
  readonly tellsPasswords: boolean;
};

/** `revision` is the cluster's revision after the reading, so the users had this state by then. */
export type AccessReading = { readonly state: AccessState; readonly revision: number };

/** Whether asking again is of no use: the caller is not root, or the member is etcd 3.4. */
export function isAccessRefusal(error: unknown): boolean {
  return isUnimplemented(error) || hasEtcdError(error, 'PermissionDenied');
}

export class AccessReader {
  readonly #source: Source;
  readonly #callsAtOnce: number;
  /**
   * The result of the last AuthStatus call. That call adds an entry to the raft log, at `index`.
   * The result stays valid while the log ends there, because any change of users would add another
   * entry.
   */
  #last: { connection: Connection; index: number; version: AccessVersion } | undefined;

  constructor(source: Source, callsAtOnce = callsAtOnceDefault) {
    this.#callsAtOnce = callsAtOnce;
    this.#source = source;
  }

  /**
   * Returns the auth revision, and whether authentication is on. This is cheap enough to poll,
   * because it writes nothing to the raft log of an idle cluster.
   */
  async status(connection: Connection): Promise<AccessStatus> {
    const source = this.#source;
    const told = await this.#access(connection, true);
    if (told !== undefined) {
      return { ...versionOf(told), revision: told.header?.revision ?? 0, tellsPasswords: true };
    }
    const revision = await currentRevision(connection, source.answerMs);
    const { raftIndex } = await connection.call(methods.Maintenance.Status, {}, deadlineOf(source));
    if (this.#last?.connection !== connection || this.#last.index !== raftIndex) {
      const version = versionOf(await connection.call(AuthStatus, {}, deadlineOf(source)));
      this.#last = { connection, index: raftIndex + 1, version };
    }
    return { ...this.#last.version, revision, tellsPasswords: false };
  }

  /**
   * Reads all users and roles, and repeats the listing if they change meanwhile. If the changes
   * never pause, the last listing is labelled with the auth revision from before it. No part of the
   * listing is older than that auth revision, and the next `status` shows that it is outdated.
   */
  async read(connection: Connection): Promise<AccessReading> {
    const told = await this.#access(connection, false);
    if (told !== undefined) {
      const state = { ...versionOf(told), users: told.users.map(accessUserOf), roles: told.roles };
      return { state, revision: told.header?.revision ?? 0 };
    }
    const status = () => connection.call(AuthStatus, {}, deadlineOf(this.#source));
    for (let listings = 1; ; listings += 1) {
      const version = versionOf(await status());
      const state = { ...version, ...(await this.list(connection)) };
      const after = await status();
      if (compareVersions(version, versionOf(after)) === 0 || listings === listingsMax) {
        return { state, revision: after.header?.revision ?? 0 };
      }
    }
  }

  /**
   * Downloads a whole snapshot to a scratch file, and keeps only its users and roles. The download
   * has its own connection, so that it delays no watch and goes on when the caller changes members.
   */
  async readSnapshot(
    { scratch, stop }: Pick<Work, 'scratch' | 'stop'>,
    member: MemberView,
  ): Promise<AccessState> {
    const source = this.#source;
    const connection = await source.session.connect([member.endpoint]);
    let snapshot: Pick<MemberSnapshot, 'chunks' | 'close'> | undefined;
    try {
      snapshot = await openBare({ source, connection, member, stop });
      return await scratch.withSnapshot(await scratch.keep(snapshot.chunks), accessInSnapshot);
    } finally {
      snapshot?.close();
      connection.close();
      scratch.clear();
    }
  }

  /**
   * Calls `Data.Access`, which only etcd-ts has. Returns undefined if the member lacks the call.
   */
  async #access(connection: Connection, statusOnly: boolean) {
    return await connection
      .call(methods.Data.Access, { statusOnly }, deadlineOf(this.#source))
      .catch((error: unknown) => {
        if (!isUnimplemented(error)) throw error;
        return undefined;
      });
  }

  async names(connection: Connection) {
    const [{ users }, { roles }] = await Promise.all([
      connection.call(UserList, {}, deadlineOf(this.#source)),
      connection.call(RoleList, {}, deadlineOf(this.#source)),
    ]);
    return { users, roles };
  }

  /**
   * Lists users and roles with only the calls that etcd 3.4 has. This adds two entries to the Raft
   * log, and one more for each name.
   */
  async list(connection: Connection): Promise<Pick<AccessState, 'users' | 'roles'>> {
    const deadline = (): number => deadlineOf(this.#source);
    const names = await this.names(connection);
    const users = await getEach(names.users, this.#callsAtOnce, async (name) => {
      const { roles } = await connection.call(UserGet, { name }, deadline());
      return { name: utf8Bytes(name), roles, login: undefined };
    });
    const roles = await getEach(names.roles, this.#callsAtOnce, async (role) => {
      const { perm } = await connection.call(RoleGet, { role }, deadline());
      // etcd invents a permission for the role root, which needs none, so that answer is ignored.
      return { name: utf8Bytes(role), keyPermission: role === 'root' ? [] : perm };
    });
    return { users, roles };
  }
}

/** Leaves out what was deleted since it was listed. */
async function getEach<T>(
  names: readonly string[],
  callsAtOnce: number,
  get: (name: string) => Promise<T>,
) {
  const unlessDeleted = (error: unknown): readonly T[] => {
    if (hasEtcdError(error, 'UserNotFound') || hasEtcdError(error, 'RoleNotFound')) return [];
    throw error;
  };
  const found: T[] = [];
  for (let at = 0; at < names.length; at += callsAtOnce) {
    const some = names.slice(at, at + callsAtOnce);
    const got = some.map((name) => get(name).then((one) => [one], unlessDeleted));
    for (const ones of await Promise.all(got)) found.push(...ones);
  }
  return found;
}

export function versionOf(told: { enabled: boolean; authRevision: number }): AccessVersion {
  return { authRevision: told.authRevision, isEnabled: told.enabled };
}

export function isUnimplemented(error: unknown): boolean {
  return error instanceof CallError && error.code === Code.unimplemented;
}
