/**
 * A person's decision not to restore a history, that is, one unbroken sequence of a cluster's
 * revisions (`backup give-up`). The decision is an empty file such as
 * `0002ab3f.2026-12-23T130000.000Z.given-up`. The name says everything, so any reader that may list
 * the backups sees the decision, and a crash cannot leave half of it.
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
