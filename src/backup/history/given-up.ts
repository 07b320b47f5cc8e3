/**
 * A decision not to restore a history: `0002ab3f.2026-12-23T130000.000Z.given-up`. The file name
 * holds the whole decision, so any reader that may list the destination sees it, and a crash leaves
 * either the whole decision or none.
 */
import type { StoredFile } from '../destination/store.ts';

const pattern = /^(\d{4}[0-9a-f]{4})\.(\d{4}-\d\d-\d\dT)(\d\d)(\d\d)(\d\d\.\d{3}Z)\.given-up$/;

export type GivenUp = { readonly name: string; readonly history: string; readonly atMs: number };

export function givenUpName(history: string, atMs: number): string {
  return `${history}.${new Date(atMs).toISOString().replaceAll(':', '')}.given-up`;
}

/** Oldest first. */
export function givenUpIn(stored: readonly StoredFile[]): readonly GivenUp[] {
  const found = stored.flatMap(({ name }) => {
    const [, history, day, hour, minute, second] = pattern.exec(name) ?? [];
    const atMs = Date.parse(`${day}${hour}:${minute}:${second}`);
    return history === undefined || Number.isNaN(atMs) ? [] : { name, history, atMs };
  });
  return found.toSorted((a, b) => a.atMs - b.atMs);
}
