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
/** Each of these calls is an entry of the log, and concurrent ones share a sync. */
const callsAtOnceDefault = 16;
const listingsMax = 3;

export type AccessStatus = AccessVersion & {
  /** The cluster had this version at a moment when it had at least this revision. */
  readonly revision: number;
  /** False for Go etcd and etcd-ts 0.8, whose hashes only a snapshot has. */
  readonly tellsPasswords: boolean;
};

/** `revision` is the cluster's after the reading, so the state was reached no later. */
export type AccessReading = { readonly state: AccessState; readonly revision: number };

/** Whether asking again is of no use: the caller is not root, or the member is etcd 3.4. */
export function isAccessRefusal(error: unknown): boolean {
  return isUnimplemented(error) || hasEtcdError(error, 'PermissionDenied');
}

export class AccessReader {
  readonly #source: Source;
  readonly #callsAtOnce: number;
  /** While the member's log ends at `index`, nothing has followed the last AuthStatus. */
  #last: { connection: Connection; index: number; version: AccessVersion } | undefined;

  constructor(source: Source, callsAtOnce = callsAtOnceDefault) {
    this.#callsAtOnce = callsAtOnce;
    this.#source = source;
  }

  /** Cheap enough to poll: it writes nothing to the log of an idle cluster. */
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
   * A listing that meets a change is repeated. If changes never pause, it gets the version from
   * before it: no part of it is older, and the next status shows that it is outdated.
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
   * Downloads a whole snapshot to a scratch file, and keeps only its users and roles. It has a
   * connection of its own, so that it delays no watch and outlives the stream's reconnections.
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

  /** Undefined if the member does not have the call. */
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

  /** All that etcd 3.4 tells. It costs two entries of the log, and one for each name. */
  async list(connection: Connection): Promise<Pick<AccessState, 'users' | 'roles'>> {
    const deadline = (): number => deadlineOf(this.#source);
    const names = await this.names(connection);
    const users = await getEach(names.users, this.#callsAtOnce, async (name) => {
      const { roles } = await connection.call(UserGet, { name }, deadline());
      return { name: utf8Bytes(name), roles, login: undefined };
    });
    const roles = await getEach(names.roles, this.#callsAtOnce, async (role) => {
      const { perm } = await connection.call(RoleGet, { role }, deadline());
      // etcd makes up the answer for root, which needs no permission.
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
