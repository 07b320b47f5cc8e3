/**
 * Plans one round of copying users and roles to a replica from its source, the cluster that it
 * copies. A round reads both clusters, and then sends one list of changes to the replica.
 *
 * Users and roles are compared as facts, such as "ann has the role app". A fact's slot is the fact
 * without its value (facts.ts). The replica keeps a record with a mark for each fact of the source,
 * which says whether the fact has been copied (source-record.ts).
 *
 * A change is marked in the record before it is made, and is marked as settled in a later round
 * that sees its effect. So any part of a round may be lost. If a round arrives late, its marks
 * arrive with it, and they tell the next round what to undo.
 */
import { base64, emptyBytes, utf8Text } from '../../base/bytes.ts';
import { entryPrefixes, userRecordRole } from '../../base/reports/reserved-users.ts';
import type { AccessState, AccessUser } from '../../etcd/db/restore/access-state.ts';
import { isValidPermissionRange } from '../../etcd/state/auth/user-permissions.ts';
import type { UserChangeInit } from '../../proto/generated/etcdtspb.ts';
import type { Cause, Difference } from './differences.ts';
import {
  digestOf,
  emptyDigest,
  type Fact,
  type Facts,
  factsOf,
  isSame,
  permissionOf,
  roleSlot,
  root,
  slotOf,
  unknownDigest,
  userSlot,
} from './facts.ts';
import {
  addRecord,
  type Mark,
  mark,
  type Note,
  SourceRecord,
  type State,
  unmark,
  unsure,
} from './source-record.ts';

/** The user as whom this program acts on the replica; empty without authentication. */
export type Caller = {
  readonly name: string;
  /** False if it logs in with the source's password, which must then be copied. */
  readonly hasOwnPassword: boolean;
};

export type Login = NonNullable<AccessUser['login']>;

export type Wanted = {
  readonly facts: Facts;
  /** 0 for etcd 3.4. */
  readonly authRevision: number;
  /** The hashes that the source has told, by user. */
  readonly logins: ReadonlyMap<string, Login>;
  /** Set if a password may have changed unnoticed. */
  readonly isUnsure: boolean;
};

export type Plan = {
  /** The changes in order. It is safe to make only the first few of them. */
  readonly changes: readonly UserChangeInit[];
  readonly differences: readonly Difference[];
};

/** The replica's users at one auth revision. */
export class OwnUsers {
  readonly state: AccessState;
  readonly facts: Facts;
  readonly record: SourceRecord;
  readonly #entries: ReadonlySet<string>;

  constructor(state: AccessState) {
    this.state = state;
    this.facts = factsOf(state);
    this.record = new SourceRecord(state);
    const list = state.roles.find(({ name }) => utf8Text(name) === userRecordRole);
    this.#entries = new Set(list?.keyPermission.map(({ key }) => utf8Text(key)));
  }

  /**
   * Returns why the facts about this user or role are never copied, or undefined if they are
   * copied.
   */
  ownerOf([kind, name]: Fact): Cause | undefined {
    if (kind === 'authentication') return 'switch';
    const { deleted, retained, role } = entryPrefixes;
    const isRole = kind === 'role' || kind === 'permission';
    if (!isRole && name === root) return 'root';
    const prefixes = isRole ? [role] : [deleted, retained];
    return prefixes.some((prefix) => this.#entries.has(prefix + name)) ? 'declared' : undefined;
  }
}

/** Users and roles come before what refers to them. */
const kinds = ['user', 'role', 'password', 'grant', 'permission', 'authentication'];

export function planCopy(own: OwnUsers, wanted: Wanted, caller: Caller): Plan {
  const { record } = own;
  const round = new Round(own, wanted, caller);
  const byKind = (a: Fact, b: Fact): number => kinds.indexOf(a[0]) - kinds.indexOf(b[0]);
  const lost = [...record.marks].flatMap(([slot, [first]]) =>
    first === undefined || wanted.facts.has(slot) ? [] : [first.fact],
  );
  // Removals go first, so that a long list of additions does not delay taking rights away.
  for (const fact of lost.sort(byKind)) round.remove(fact);
  for (const fact of [...wanted.facts.values()].sort(byKind)) round.add(fact);
  if (!record.exists && round.changes.length === 0) return { changes: [], differences: [] };
  const version: Note = ['version', `${wanted.authRevision}`];
  const others = record.versions.filter((one) => !isSame(one, version));
  const changes = [
    ...(record.exists ? [] : [addRecord]),
    ...(wanted.isUnsure && !record.isUnsure ? [mark(unsure)] : []),
    ...round.changes,
    ...(others.length === record.versions.length ? [mark(version)] : []),
    ...others.map(unmark),
    ...(!wanted.isUnsure && record.isUnsure ? [unmark(unsure)] : []),
  ];
  const doubt: Difference[] = wanted.isUnsure ? [{ cause: 'unsure', fact: version }] : [];
  return { changes, differences: [...round.differences, ...doubt] };
}

type PasswordFact = Fact & { 0: 'password' };

class Round {
  readonly changes: UserChangeInit[] = [];
  readonly differences: Difference[] = [];
  readonly #own: OwnUsers;
  readonly #wanted: Wanted;
  readonly #caller: Caller;
  /**
   * The slots of the users and roles that this round deletes. Facts about them wait for the next
   * round.
   */
  readonly #deleted = new Set<string>();

  constructor(own: OwnUsers, wanted: Wanted, caller: Caller) {
    this.#own = own;
    this.#wanted = wanted;
    this.#caller = caller;
  }

  /** Handles a fact that the record has, but the source no longer has. */
  remove(fact: Fact): void {
    if (fact[0] === 'password') this.#noteOwn(fact[1], undefined);
    if (fact[0] === 'password' || !this.#own.facts.has(slotOf(fact))) {
      // Remove the fact although the replica lacks it, because another `replica follow` process may
      // add it just before this round. Without its mark, that fact would count as added by hand,
      // and would stay.
      if (this.#mayBeAdded(fact)) this.changes.push(removalOf(fact));
      this.changes.push(...this.#marksOf(fact).map((one) => unmark(one.fact)));
      return;
    }
    const state = this.#stateOf(fact) === 'surplus' ? 'surplus' : 'removed';
    const isRootRole = fact[0] === 'grant' && fact[2] === root;
    const locksOut = fact[1] === this.#caller.name && (fact[0] === 'user' || isRootRole);
    const cause = this.#own.ownerOf(fact) ?? (locksOut ? 'login' : undefined);
    if (cause !== undefined || state === 'surplus') this.#report(fact, state, cause ?? 'earlier');
    else if (partsOf(fact).some((slot) => this.#deleted.has(slot))) this.#mark(fact, state);
    else {
      this.#deleted.add(slotOf(fact));
      this.#make(fact, state, [removalOf(fact)]);
    }
  }

  /** Handles a fact of the source. */
  add(fact: Fact): void {
    const before = this.#stateOf(fact);
    const own = this.#own.facts.get(slotOf(fact));
    const owner = this.#own.ownerOf(fact);
    if (before === 'settled') {
      // The replica's operator or administrator decides these facts. Report the difference, because
      // clients would miss them once they are switched to the replica.
      if (owner !== undefined && fact[0] !== 'password' && !isSame(own, fact))
        this.differences.push({ fact, cause: owner });
      return;
    }
    if (fact[0] === 'password') return this.#addPassword(fact, own?.[2], owner);
    const state = before === 'missing' ? before : 'added';
    const parts = partsOf(fact);
    if (parts.some((slot) => this.#deleted.has(slot))) this.#mark(fact, state);
    else if (isSame(own, fact)) this.#mark(fact, 'settled');
    else if (owner || state === 'missing') this.#report(fact, state, owner ?? 'earlier');
    else if (parts.some((slot) => !this.#own.facts.has(slot))) this.#report(fact, state, 'lacking');
    else if (fact[0] === 'permission' && !isValidPermissionRange(permissionOf(fact)))
      this.#report(fact, state, 'invalid');
    else {
      const addition = additionOf(fact, this.#wanted.logins.get(fact[1]));
      // Revoke first, because a grant would not replace every existing permission for the same
      // range.
      this.#make(fact, state, own === undefined ? [addition] : [removalOf(own), addition]);
    }
  }

  /**
   * Whether a round may have added the fact. Always false for the role root, because etcd refuses
   * to delete it.
   */
  #mayBeAdded(fact: Fact): boolean {
    const state = this.#stateOf(fact);
    if (state === 'missing' || state === 'surplus' || fact[0] === 'password') return false;
    return this.#own.ownerOf(fact) === undefined && !(fact[0] === 'role' && fact[1] === root);
  }

  #addPassword(fact: PasswordFact, own: string | undefined, owner: Cause | undefined): void {
    const [, name, digest] = fact;
    const isCaller = name === this.#caller.name;
    const cause = owner ?? (isCaller && this.#caller.hasOwnPassword ? 'login' : undefined);
    if (cause !== undefined) return this.#comparePassword(fact, own, cause);
    if (own === undefined) return this.#report(fact, 'added', 'lacking');
    if (own === digest || (digest === unknownDigest && own !== emptyDigest)) {
      this.#noteOwn(name, undefined);
      return this.#mark(fact, 'settled');
    }
    const hash = this.#wanted.logins.get(name)?.password;
    if (hash === undefined || digestOf(hash) !== digest) return this.#report(fact, 'added', 'hash');
    const user = this.#own.state.users.find((one) => utf8Text(one.name) === name);
    if (user?.login?.options?.noPassword !== true) {
      const authUserChangePassword = { name, hashedPassword: base64(hash) };
      return this.#make(fact, 'added', [{ authUserChangePassword }]);
    }
    if (isCaller) return this.#report(fact, 'added', 'login');
    // A user with the option `noPassword` cannot get a password. So the source has deleted this
    // user and added it again, and the replica does the same.
    const again = [...this.#wanted.facts.values()].filter(
      (one) => one[1] === name && (one[0] === 'user' || one[0] === 'grant'),
    );
    this.#deleted.add(userSlot(name));
    const marks = again.map((one) => mark(one, 'added'));
    this.#make(fact, 'added', [...marks, removalOf(['user', name])]);
  }

  /**
   * Compares a password that is never copied. Hashes are salted, so equal passwords have different
   * hashes. After the source has changed the password, the two count as equal again once the
   * replica's password has changed too.
   */
  #comparePassword(fact: PasswordFact, own: string | undefined, cause: Cause): void {
    const [, name, digest] = fact;
    const replaced = this.#marksOf(fact).find(({ state }) => state === 'settled')?.fact[2];
    const earlier = this.#own.record.ownPasswords(name)[0]?.[2] ?? replaced;
    const isNew = replaced === unknownDigest || digest === unknownDigest;
    const isInStep = own !== undefined && (own === digest || own !== earlier || isNew);
    const noted = isInStep ? own : earlier;
    this.#noteOwn(name, noted === digest ? undefined : noted);
    if (isInStep) this.#mark(fact, 'settled');
    else this.#report(fact, 'added', cause);
  }

  #noteOwn(name: string, digest: string | undefined): void {
    const notes = this.#own.record.ownPasswords(name);
    if (digest !== undefined && !notes.some((note) => note[2] === digest))
      this.changes.push(mark(['own', name, digest]));
    this.changes.push(...notes.filter((note) => note[2] !== digest).map(unmark));
  }

  #make(fact: Fact, state: State, changes: readonly UserChangeInit[]): void {
    if (this.#stateOf(fact) === state) this.changes.push(mark(fact, state));
    this.#report(fact, state, 'waiting');
    this.changes.push(...changes);
  }

  #report(fact: Fact, state: State, cause: Cause): void {
    this.#mark(fact, state);
    this.differences.push({ fact, cause, isLost: state === 'removed' || state === 'surplus' });
  }

  #mark(fact: Fact, state: State): void {
    if (this.#stateOf(fact) === state) return;
    const others = this.#marksOf(fact).filter((one) => !isSame(one.fact, fact));
    this.changes.push(mark(fact, state), ...others.map((one) => unmark(one.fact)));
  }

  #marksOf(fact: Fact): readonly Mark<Fact>[] {
    return this.#own.record.marks.get(slotOf(fact)) ?? [];
  }

  /**
   * The state of the fact's mark. Undefined unless its slot has exactly one mark, for this very
   * fact.
   */
  #stateOf(fact: Fact): State | undefined {
    const [only, other] = this.#marksOf(fact);
    return other === undefined && isSame(only?.fact, fact) ? only?.state : undefined;
  }
}

/** The slots of the user and the role that a fact needs. */
function partsOf(fact: Fact): readonly string[] {
  if (fact[0] === 'permission') return [roleSlot(fact[1])];
  if (fact[0] !== 'grant') return [];
  return [userSlot(fact[1]), ...(fact[2] === root ? [] : [roleSlot(fact[2])])];
}

/**
 * A user whose hash the source has not revealed yet gets an empty hash, which no password matches.
 */
function additionOf(fact: Fact, login: Login | undefined): UserChangeInit {
  const [, name] = fact;
  if (fact[0] === 'grant') return { authUserGrantRole: { user: name, role: fact[2] } };
  if (fact[0] === 'permission')
    return { authRoleGrantPermission: { name, perm: permissionOf(fact) } };
  if (fact[0] === 'role') return { authRoleAdd: { name } };
  const hashedPassword = base64(login?.password ?? emptyBytes);
  return { authUserAdd: { name, hashedPassword, options: login?.options } };
}

function removalOf(fact: Fact): UserChangeInit {
  const [kind, name] = fact;
  if (fact[0] === 'grant') return { authUserRevokeRole: { name, role: fact[2] } };
  if (fact[0] === 'permission') {
    const { key, rangeEnd } = permissionOf(fact);
    return { authRoleRevokePermission: { role: name, key, rangeEnd } };
  }
  return kind === 'role' ? { authRoleDelete: { role: name } } : { authUserDelete: { name } };
}
