/**
 * Describes how the users of a replica differ from those of the cluster that it copies, its source.
 * The texts are worded so that they stay true after the replica has become an ordinary cluster.
 */
import { createHash } from 'node:crypto';
import { shortened } from '../../base/text/shortened.ts';
import type { Fact } from './facts.ts';
import type { Note } from './source-record.ts';

const remedies = {
  waiting: 'that is not copied yet: run a follower, or make the same change',
  switch: 'the switch is never copied: set spec.auth.enabled, or run "etcdctl auth"',
  root: 'root is never copied: make the same change, in its Secret if it has one',
  declared: 'the standby declares that name: make the same change in its EtcdUser or EtcdRole',
  login: 'the follower logs in as that user: give it another login, or make the same change',
  hash: 'only its snapshots have passwords: wait for the follower, or run "etcdctl user passwd"',
  unsure: 'only its snapshots tell: wait for the follower, or set the passwords that have changed',
  lacking: 'the replica lacks the user or the role: add it',
  invalid: 'the range is empty, so it cannot be granted here: revoke it at the source',
  earlier: 'either side may have changed before copying began: make them equal',
  restored: 'nothing is copied from it: seed a new replica',
} as const;

export type Cause = keyof typeof remedies;

export type Difference = {
  readonly cause: Cause;
  /**
   * What differs (facts.ts). A `version` note says that the source's auth revision has changed, but
   * that it is not known how.
   */
  readonly fact: Fact | Note;
  /** The replica has the fact, and the source does not. */
  readonly isLost?: boolean;
};

const unnamed: Partial<Record<Cause, string>> = {
  unsure: 'may have changed a password',
  restored: 'has older users than the replica has copied, so it was restored',
};

const shownMax = 5;
const nameLengthMax = 48;
/**
 * The text is kept short, because it is stored in a condition, and in the replica's own state,
 * which is written again with every replayed revision.
 */
const textLengthMax = 800;

export function differencesText(differences: readonly Difference[]): string {
  const shown = withoutDetails(differences);
  const sentences = Object.entries(remedies).flatMap(([cause, remedy]) => {
    const some = shown.filter((one) => one.cause === cause);
    return some.length === 0 ? [] : `${changesText(some)} (${remedy})`;
  });
  return shortened(sentences.join('; '), textLengthMax);
}

export function changesText(differences: readonly Difference[]): string {
  const all = [...new Set(differences.map(whatOf))].sort();
  const more = all.length > shownMax ? ` and ${all.length - shownMax} more` : '';
  return `the source ${all.slice(0, shownMax).join(', ')}${more}`;
}

/**
 * If only one side has a user or a role, reports just that, and leaves out its password, roles and
 * permissions.
 */
function withoutDetails(differences: readonly Difference[]): readonly Difference[] {
  const subjectOf = ({ fact: [kind, name] }: Difference): string =>
    `${kind === 'role' || kind === 'permission' ? 'role' : 'user'} ${name}`;
  const isWhole = ({ fact }: Difference): boolean => fact[0] === 'user' || fact[0] === 'role';
  const whole = new Set(differences.filter(isWhole).map(subjectOf));
  return differences.filter((one) => isWhole(one) || !whole.has(subjectOf(one)));
}

/**
 * A short digest of the differences, by which a person accepts exactly these. Any further
 * difference changes it, and so does a further change of a password.
 */
export function fingerprintOf(differences: readonly Difference[]): string {
  const lines = differences.map(({ fact, isLost = false }) => JSON.stringify([fact, isLost]));
  return shortDigest(lines.sort());
}

export function shortDigest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 8);
}

function whatOf({ cause, fact, isLost }: Difference): string {
  const quoted = (name: string): string => JSON.stringify(shortened(name, nameLengthMax));
  const name = quoted(fact[1]);
  switch (fact[0]) {
    case 'authentication':
      return `has authentication ${isLost ? 'disabled' : 'enabled'}`;
    case 'user':
    case 'role':
      return `has ${isLost ? 'no ' : ''}${fact[0]} ${name}`;
    case 'password':
      return `has a new password for ${name}`;
    case 'grant':
      return `${isLost ? 'does not give' : 'gives'} ${name} the role ${quoted(fact[2])}`;
    case 'permission':
      return `gives the role ${name} other permissions`;
    case 'version':
    case 'unsure':
    case 'own':
      return unnamed[cause] ?? 'has changed its users or roles since the seed';
  }
}
