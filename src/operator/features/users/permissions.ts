import { prefixEnd, utf8Bytes } from '../../../base/bytes.ts';
import type { DeclaredPermission } from '../../api/users/etcd-role.ts';
import type { Permission } from '../../core/observed/users.ts';

const zero = '\0';

/** Converts a permission to etcd's form. Keys are never empty, so the smallest is a zero byte. */
export function permissionOf(declared: DeclaredPermission): Permission {
  const { key, rangeEnd, allKeys, prefix = allKeys ? '' : undefined, access } = declared;
  if (prefix === undefined) {
    return { key: bytesAsText(key ?? ''), rangeEnd: bytesAsText(rangeEnd ?? ''), access };
  }
  const start = bytesAsText(prefix);
  return start === ''
    ? { key: zero, rangeEnd: zero, access }
    : { key: start, rangeEnd: endOf(start), access };
}

/** Describes a permission for people, with keys as text and control characters escaped. */
export function describePermission({ key, rangeEnd, access }: Permission): string {
  const shown = (bytes: string): string =>
    JSON.stringify(Buffer.from(bytes, 'latin1').toString('utf8'));
  const right = { Read: 'read', Write: 'write', ReadWrite: 'read and write' }[access];
  if (rangeEnd === '') return `${right} key ${shown(key)}`;
  if (key === zero && rangeEnd === zero) return `${right} every key`;
  if (rangeEnd === endOf(key)) return `${right} keys that begin with ${shown(key)}`;
  if (rangeEnd === zero) return `${right} keys from ${shown(key)} on`;
  return `${right} keys from ${shown(key)} up to ${shown(rangeEnd)}`;
}

/** The range end that covers all keys with the prefix. */
function endOf(prefix: string): string {
  return Buffer.from(prefixEnd(Buffer.from(prefix, 'latin1'))).toString('latin1');
}

function bytesAsText(text: string): string {
  return Buffer.from(utf8Bytes(text)).toString('latin1');
}
