/** Writes the tables of docs/reference/conditions.md from the operator's table of reasons. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ReasonTable, reasonTables } from '../src/operator/api/reasons.ts';
import { tableOf } from './gen-endings.ts';

export const conditionsPagePath = join(import.meta.dirname, '../docs/reference/conditions.md');

/** The tables whose groups are not the statuses of one condition. */
const groupTitles: Readonly<Record<string, string>> = { summary: 'condition', complete: 'phase' };

/** Replaces the table after each marker. The text between them is written by hand. */
export function withReasonTables(page: string): string {
  return Object.entries<ReasonTable>(reasonTables).reduce((text, [key, table]) => {
    const marker = `<!-- gen-conditions.ts: ${key} -->`;
    const place = new RegExp(`(?<=${marker}\\n\\n)(\\|.*\\n)*`);
    if (!place.test(text)) throw new Error(`conditions.md lacks the line ${marker}`);
    return text.replace(place, () => markdownOf(table, groupTitles[key] ?? 'status'));
  }, page);
}

function markdownOf(table: ReasonTable, groupTitle: string): string {
  const rows = Object.entries(table).flatMap(([group, reasons]) =>
    Object.entries(reasons).map(([reason, row]) => {
      const [meaning, action] = typeof row === 'string' ? [row, ''] : row;
      return [`\`${reason}\``, `\`${group}\``, meaning, action];
    }),
  );
  const isShown = [true, Object.keys(table).length > 1, true, rows.some((row) => row[3] !== '')];
  const shown = (cells: readonly string[]) => cells.filter((_, at) => isShown[at]);
  return tableOf(shown(['reason', groupTitle, 'meaning', 'what to do']), rows.map(shown));
}

if (import.meta.main)
  writeFileSync(conditionsPagePath, withReasonTables(readFileSync(conditionsPagePath, 'utf8')));
