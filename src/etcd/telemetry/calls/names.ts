/**
 * Truncates and escapes keys for `etcd-ts top` and the audit log. A truncated key is a string of
 * one character per byte, so it holds on to no request's buffer.
 */
import { latin1Text } from '../../../base/bytes.ts';
import { quoted } from '../../../base/text/go-text.ts';

/** Longer keys and names are cut, which bounds every row and line. Kubernetes' keys fit. */
export const nameBytesMax = 512;

const plain = /^[ !#-[\]-~]*$/;

/** One byte beyond the limit stays, to tell that the key was cut. */
export function truncatedKey(key: Uint8Array): string {
  if (key.length === 0) return '';
  return latin1Text(key.length > nameBytesMax ? key.subarray(0, nameBytesMax + 1) : key);
}

/** Escapes a truncated key as in a Go string, so that it is safe to show and can be typed back. */
export function escapedKey(kept: string, bytesMax = nameBytesMax): string {
  if (kept.length > bytesMax) return `${escapedKey(kept.slice(0, bytesMax))}…`;
  return plain.test(kept) ? kept : quoted(Buffer.from(kept, 'latin1')).slice(1, -1);
}

/** Truncates and escapes the name of a user or role, or a key's bytes. */
export function escapedName(name: string | Uint8Array): string {
  if (typeof name !== 'string') return escapedKey(truncatedKey(name));
  if (name.length <= nameBytesMax && plain.test(name)) return name;
  return escapedName(Buffer.from(name.slice(0, nameBytesMax + 1)));
}
