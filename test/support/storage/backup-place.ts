/** Backups and series for tests that decide from names and metadata alone. */
import type { Backup } from '../../../src/backup/destination/backups.ts';
import type { Series } from '../../../src/backup/destination/series.ts';

export const hour = (h: number): string => new Date(Date.UTC(2026, 11, 23, h)).toISOString();

/** Without `history` in `more`, it is a backup as 0.2.0 wrote them. */
export function backup(
  revision: number,
  h: number,
  more: Partial<Backup['metadata']> = {},
): Backup {
  const figures = { revision, hash: 1, compactRevision: revision - 5, keys: 1, bytes: 1 };
  const of = { clusterId: '1', member: 'm', version: '3.7.0', sha256: '' };
  const metadata = { format: 1 as const, savedAt: hour(h), ...of, ...figures, ...more };
  return { name: `b${revision}`, metadata, isWhole: true };
}

export function series(
  [from, to]: readonly [number, number],
  spans: readonly (readonly [number, number])[],
  more: Partial<Series['metadata']> = {},
): Series {
  const name = `s${from}`;
  const firstRevision = spans[0]?.[0] ?? 1;
  const about = { clusterId: '1', startedAt: hour(from), firstRevision, base: '', reason: '' };
  const complete = { completeAt: hour(to), completeRevision: spans.at(-1)?.[1] ?? 1 };
  const files = spans.map(([first, last]) => {
    return {
      name: `${name}.${first}`,
      series: name,
      first,
      last,
      toMs: Date.parse(hour(to)),
      bytes: 1,
    };
  });
  return { name, metadata: { format: 1, ...about, ...complete, ...more }, files, access: [] };
}
