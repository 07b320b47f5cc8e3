/** etcd 3.7.3 omits the leases of a `keys_only` range (docs/reference/compatibility.md). */
import { lineOf } from './operation.ts';

/**
 * Removes the lease of each listed key without a value, if the request may ask for keys only. It is
 * a message, JSON text, or damaged bytes, which can ask for anything.
 */
export function withoutKeysOnlyLeases<T>(request: unknown, answer: T): T {
  if (request instanceof Uint8Array) return stripped(answer, false) as T;
  const text = typeof request === 'string' ? request : lineOf(request);
  return /keys_?only/i.test(text) ? (stripped(answer, false) as T) : answer;
}

function stripped(value: unknown, isListed: boolean): unknown {
  if (Array.isArray(value)) return value.map((item) => stripped(item, isListed));
  if (typeof value !== 'object' || value === null) return value;
  const isKeyOnly = isListed && (!('value' in value) || value.value === '');
  const fields = Object.entries(value).filter(([name]) => !isKeyOnly || name !== 'lease');
  return Object.fromEntries(fields.map(([name, field]) => [name, stripped(field, name === 'kvs')]));
}
