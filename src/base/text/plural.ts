/** A count with its noun: `1 key`, `2 keys`. The count may be formatted already. */
export function plural(count: number | string | undefined, one: string, many = `${one}s`): string {
  return `${count} ${String(count) === '1' ? one : many}`;
}
