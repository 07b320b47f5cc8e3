/**
 * Reads and writes a record: a file in which `backup stream` keeps all users and roles of a
 * cluster. It has lines of JSON, and is compressed or encrypted (lines-file.ts).
 *
 *     {"format":"etcd-ts users 1","authRevision":17,"enabled":true,"at":"…"}
 *     {"role":"app","permissions":[{"type":"read","key":"/app/","rangeEnd":"/app0"}]}
 *     {"user":"ann","roles":["app"],"hash":"$2a$10$…","noPassword":false}
 *     {"sha256":"…"}
 *
 * A user has no `hash` if the cluster did not reveal the password's hash.
 */
import { buffer } from 'node:stream/consumers';
import { compareBytes } from '../../base/bytes.ts';
import {
  type AccessState,
  type AccessUser,
  compareVersions,
} from '../../etcd/db/restore/access-state.ts';
import type { Role } from '../../proto/generated/authpb.ts';
import type { AccessFile } from '../destination/access-names.ts';
import { DamagedBackup } from '../destination/backups.ts';
import type { Series } from '../destination/series.ts';
import type { Work } from '../work/work.ts';
import { bytesField, bytesOfField, countOf, type Fields, fieldsOf } from './key-line.ts';
import { decodeLines, fetchLines } from './lines-file.ts';

const format = 'etcd-ts users 1';
const permissionTypes = ['read', 'write', 'readwrite'];

/** `at` is the time at which the stream read the users and roles. */
export type AccessRecord = AccessState & { readonly at: string };

/** Equal records give equal lines. */
export function accessLines(record: AccessRecord): readonly string[] {
  const { authRevision, isEnabled: enabled, at } = record;
  const byName = (a: { name: Uint8Array }, b: { name: Uint8Array }) => compareBytes(a.name, b.name);
  return [
    { format, authRevision, enabled, at },
    ...record.roles.toSorted(byName).map(roleFields),
    ...record.users.toSorted(byName).map(userFields),
  ].map((fields) => JSON.stringify(fields));
}

/** Throws DamagedBackup if the file is missing, truncated or altered, or not what its name says. */
export async function readAccessFile(
  work: Pick<Work, 'store' | 'encryption'>,
  { metadata: { recipients = [] } }: Series,
  file: AccessFile,
): Promise<AccessRecord> {
  const { store } = work;
  const { name } = file;
  const bytes = await buffer(fetchLines(work, { name, recipients })).catch(async (error) => {
    if ((await store.list()).some((one) => one.name === name)) throw error;
    throw new DamagedBackup(`${store.location}${name} is missing`);
  });
  try {
    const record = parseAccess(decodeLines(bytes).map(fieldsOf));
    if (compareVersions(record, file) === 0) return record;
    throw new Error('it holds other users than its name says');
  } catch (cause) {
    throw new DamagedBackup(`${store.location}${name} is damaged: ${(cause as Error).message}`);
  }
}

function parseAccess([head = {}, ...lines]: readonly Fields[]): AccessRecord {
  if (head['format'] !== format) throw new Error(`its format is not "${format}"`);
  return {
    authRevision: countOf(head, 'authRevision'),
    isEnabled: head['enabled'] === true,
    at: String(head['at']),
    roles: lines.filter((fields) => 'permissions' in fields).map(roleOf),
    users: lines.filter((fields) => 'roles' in fields).map(userOf),
  };
}

function roleFields({ name, keyPermission }: Role): Fields {
  const permissions = keyPermission.map(({ permType, key, rangeEnd }) => ({
    // etcd stores any number that a client sends.
    type: permissionTypes[permType] ?? permType,
    ...bytesField('key', key),
    ...bytesField('rangeEnd', rangeEnd),
  }));
  return { ...bytesField('role', name), permissions };
}

function roleOf(fields: Fields): Role {
  const keyPermission = (fields['permissions'] as readonly Fields[]).map((one) => {
    const { type } = one;
    const permType = typeof type === 'string' ? permissionTypes.indexOf(type) : Number(type);
    return { permType, key: bytesOfField(one, 'key'), rangeEnd: bytesOfField(one, 'rangeEnd') };
  });
  return { name: bytesOfField(fields, 'role'), keyPermission };
}

function userFields({ name, roles, login }: AccessUser): Fields {
  const hash = login && bytesField('hash', login.password);
  return { ...bytesField('user', name), roles, ...hash, noPassword: login?.options?.noPassword };
}

function userOf(fields: Fields): AccessUser {
  const { noPassword } = fields;
  const options = typeof noPassword === 'boolean' ? { noPassword } : undefined;
  const hasHash = 'hash' in fields || 'hashBase64' in fields;
  return {
    name: bytesOfField(fields, 'user'),
    roles: (fields['roles'] as readonly unknown[]).map(String),
    login: hasHash ? { password: bytesOfField(fields, 'hash'), options } : undefined,
  };
}
