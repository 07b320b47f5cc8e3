/** Lets a restore give the user root a new password, because the old one may be lost as well. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { text as streamText } from 'node:stream/consumers';
import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { limits } from '../config/limits.ts';
import { rootName } from '../state/auth/auth-info.ts';
import { readAuth, readUsers, writeRevision, writeUser } from '../state/auth/auth-record.ts';
import { passwordBytesMax } from '../state/auth/password-hasher.ts';
import type { Store } from '../storage/backend/checksums/checked-backend.ts';
import { DbRefusal, ExitCode } from '../storage/data-dir/refusal.ts';
import { textFlag } from './command.ts';

const variable = 'ETCD_TS_RESTORE_ROOT_PASSWORD';

export const rootPasswordFlag = textFlag(
  'root-password-file',
  `a file with a new password for the user root (default: ${variable}, else it stays)`,
);

/** Does not read the file, which may be a pipe that can be read only once. */
export function isRootPasswordGiven(path = ''): boolean {
  return path !== '' || Boolean(process.env[variable]);
}

/**
 * Reads the password from `path`, or from the environment if `path` is empty. Returns undefined if
 * no password is given. A line end after it does not count.
 */
export async function givenRootPassword(path: string): Promise<string | undefined> {
  if (!isRootPasswordGiven(path)) return undefined;
  const refuse = (why: string): never => {
    const from = path === '' ? variable : `--${rootPasswordFlag.name}`;
    throw new DbRefusal(`${from}: ${why}`, { exitCode: ExitCode.badArguments });
  };
  const text =
    path === ''
      ? (process.env[variable] ?? '')
      : await readText(path).catch((error: unknown) => refuse(messageOf(error)));
  const password = text.replace(/\r?\n$/, '');
  if (password === '') refuse('the password is empty');
  if (/[\r\n]/.test(password)) refuse('the password has more than one line');
  if (utf8Bytes(password).length > passwordBytesMax) {
    refuse(`the password has more than ${passwordBytesMax} bytes`);
  }
  return password;
}

function readText(path: string): Promise<string> {
  return path === '-' ? streamText(process.stdin) : readFile(path, 'utf8');
}

export type RootPassword = {
  readonly password: string;
  readonly clusterId: bigint;
  /** The amount by which the restore raises the keys' revision. */
  readonly bump: number;
};

/**
 * Returns false if the store has no user root. Members that are restored one by one must store the
 * same hash, so the salt is derived from the former hash and the new cluster's id. The auth
 * revision grows by one, as for any new password. It also grows by the bump, so that JSON web
 * tokens issued after the backup become stale too.
 */
export async function setRootPassword(
  backend: Store,
  { password, clusterId, bump }: RootPassword,
): Promise<boolean> {
  const root = backend.read((txn) =>
    readUsers(txn).find(({ name }) => utf8Text(name) === rootName),
  );
  if (root === undefined) return false;
  const digest = createHash('sha256').update(root.password).update(`${clusterId}`).digest();
  const { hash } = await import('@node-rs/bcrypt');
  const salt = digest.subarray(0, 16);
  const hashed = await hash(password, { cost: limits.bcryptCostDefault, salt, version: '2a' });
  backend.write((txn) => {
    writeUser(txn, { ...root, password: utf8Bytes(hashed), options: { noPassword: false } });
    writeRevision(txn, Math.max(readAuth(txn).revision, 1) + 1 + bump);
  });
  return true;
}
