/**
 * A replica keeps a record of the users and roles of its source, the cluster that it copies. The
 * record has one mark for each fact, such as "ann has the role app" (facts.ts). The mark says
 * whether that fact has been copied.
 *
 * The record is stored as an etcd role that no user has, with one permission for each mark. So it
 * changes in the same order as the users, and members of every release keep it.
 */
import { compareBytes, emptyBytes, utf8Bytes, utf8Text } from '../../base/bytes.ts';
import {
  maybeRevocation,
  operatorUser,
  sourceRecordRole as role,
  userRecordRole,
} from '../../base/reports/reserved-users.ts';
import { type AccessState, isUntouched } from '../../etcd/db/restore/access-state.ts';
import type { Permission } from '../../proto/generated/authpb.ts';
import type { UserChangeInit } from '../../proto/generated/etcdtspb.ts';
import { type Fact, type Facts, factsOf, isSame, slotOf } from './facts.ts';

/**
 * A mark's state is the type of its permission, which a grant changes in place.
 * - settled: the source has the fact, and the replica has had it. It is not copied again.
 * - added, removed: the source has made this change, and the replica was not yet seen with it.
 * - missing, surplus: the sides differed when the record began. Either may have changed, so the
 *   difference is only reported.
 */
const states = ['settled', 'added', 'removed', 'missing', 'surplus'] as const;
export type State = (typeof states)[number];

export type Note =
  /** The source's auth revision, written after all its facts. 0 for etcd 3.4. */
  | readonly [kind: 'version', authRevision: string]
  /** The source may have passwords that the record lacks. */
  | readonly [kind: 'unsure', nothing: '']
  /**
   * For a password that is never copied, such as root's: the digest of the replica's password at
   * the time when it last counted as equal to the source's.
   */
  | readonly [kind: 'own', user: string, digest: string];

export type Mark<T = Fact | Note> = { readonly fact: T; readonly state: State };

export const unsure: Note = ['unsure', ''];

const prefix = `${role}/`;
const lengths: Readonly<Record<string, number>> = {
  authentication: 2,
  user: 2,
  role: 2,
  password: 3,
  grant: 3,
  permission: 5,
  version: 2,
  unsure: 2,
  own: 3,
};

export class SourceRecord {
  readonly exists: boolean;
  /**
   * The marks by slot, which is the fact without its value. A slot has two marks while one replaces
   * the other, as when a password changes.
   */
  readonly marks = new Map<string, Mark<Fact>[]>();
  readonly #notes = new Map<string, Note[]>();

  constructor({ roles }: AccessState) {
    const found = roles.find(({ name }) => utf8Text(name) === role);
    this.exists = found !== undefined;
    for (const { fact, state } of (found?.keyPermission ?? []).flatMap(markOf)) {
      if (fact[0] === 'version' || fact[0] === 'unsure' || fact[0] === 'own') {
        const key = fact[0] === 'own' ? `own ${fact[1]}` : fact[0];
        this.#notes.set(key, [...(this.#notes.get(key) ?? []), fact]);
      } else {
        const slot = slotOf(fact);
        this.marks.set(slot, [...(this.marks.get(slot) ?? []), { fact, state }]);
      }
    }
  }

  get versions(): readonly Note[] {
    return this.#notes.get('version') ?? [];
  }

  /** The source's auth revision. Undefined unless the record has exactly one version. */
  get version(): number | undefined {
    return this.versions.length === 1 ? Number(this.versions[0]?.[1]) : undefined;
  }

  get isUnsure(): boolean {
    return this.#notes.has('unsure');
  }

  ownPasswords(user: string): readonly Note[] {
    return this.#notes.get(`own ${user}`) ?? [];
  }

  /** The source's facts as they were when it was last read. */
  sourceFacts(): Map<string, Fact> {
    const facts = new Map<string, Fact>();
    for (const [slot, marks] of this.marks) {
      const kept = marks.filter(({ state }) => state !== 'removed' && state !== 'surplus');
      const newest = kept.find(({ state }) => state !== 'settled') ?? kept[0];
      if (newest !== undefined) facts.set(slot, newest.fact);
    }
    return facts;
  }
}

export const addRecord: UserChangeInit = { authRoleAdd: { name: role } };

export function mark(fact: Fact | Note, state: State = 'settled'): UserChangeInit {
  return { authRoleGrantPermission: { name: role, perm: permissionFor({ fact, state }) } };
}

export function unmark(fact: Fact | Note): UserChangeInit {
  return { authRoleRevokePermission: { role, key: keyOf(fact) } };
}

/** The marks of a replica that has copied all facts of `source`, and whose own facts are `own`. */
export function settledMarks(source: Facts, own: Facts): readonly Mark[] {
  return [...source].flatMap(([slot, fact]): Mark[] => {
    const mine = own.get(slot);
    const isOwn = mine?.[0] === 'password' && !isSame(mine, fact);
    const notes: Note[] = isOwn ? [['own', mine[1], mine[2]]] : [];
    return [...notes, fact].map((one) => ({ fact: one, state: 'settled' }));
  });
}

/**
 * The users that a new replica begins with. `own` is the snapshot's state with root's new password.
 * The auth revision is kept, because clients may bring JSON web tokens that contain it.
 */
export function seededAccess(snapshot: AccessState, own: AccessState): AccessState | undefined {
  if (isUntouched(snapshot)) return undefined;
  const version: Mark = { fact: ['version', `${snapshot.authRevision}`], state: 'settled' };
  const keyPermission = [...settledMarks(factsOf(snapshot), factsOf(own)), version]
    .map(permissionFor)
    .sort((a, b) => compareBytes(a.key, b.key));
  const isCopied = (name: string): boolean => name !== role && name !== userRecordRole;
  const roles = own.roles.filter(({ name }) => isCopied(utf8Text(name)));
  const users = own.users
    .filter(({ name }) => utf8Text(name) !== operatorUser)
    .map((user) => ({ ...user, roles: user.roles.filter(isCopied) }));
  // Both sites may trust one CA, so a certificate that the source has revoked must not work here.
  const revoked = own.roles
    .filter(({ name }) => utf8Text(name) === userRecordRole)
    .map((list) => {
      const kept = list.keyPermission.filter(({ key }) => maybeRevocation(utf8Text(key)));
      return { ...list, keyPermission: kept };
    })
    .filter((list) => list.keyPermission.length > 0);
  return { ...own, users, roles: [...roles, ...revoked, { name: utf8Bytes(role), keyPermission }] };
}

function keyOf(fact: Fact | Note): Uint8Array {
  return utf8Bytes(prefix + JSON.stringify(fact));
}

function permissionFor({ fact, state }: Mark): Permission {
  return { key: keyOf(fact), rangeEnd: emptyBytes, permType: states.indexOf(state) };
}

/** Anything else in the role is ignored. */
function markOf({ key, rangeEnd, permType }: Permission): readonly Mark[] {
  const state = states[permType];
  try {
    const fact = JSON.parse(utf8Text(key).slice(prefix.length)) as Fact | Note;
    const isWhole = fact.length === lengths[fact[0]] && fact.every((one) => one === `${one}`);
    const isOurs = rangeEnd.length === 0 && compareBytes(keyOf(fact), key) === 0;
    return state !== undefined && isWhole && isOurs ? [{ fact, state }] : [];
  } catch {
    return [];
  }
}
