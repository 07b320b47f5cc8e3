/** Lays out the tables of `top` as lines of text. */
import { mergeTraffic, type Order } from '../../base/page/top-picture.ts';
import { quotaSummary, quotaTables } from '../../base/page/top-quotas.ts';
import { type TopTable, topSummary, topTables } from '../../base/page/top-tables.ts';
import { printable } from '../../base/text/printable.ts';
import type { Sample } from './members.ts';

export type View = {
  readonly order: Order | undefined;
  /** The number of the one table to show, or 0 for all. */
  readonly table: number;
  readonly rowsMax: number;
};

type Line = { readonly text: string; readonly style?: 'heading' | 'marked' };

const styles = { heading: '\x1b[7m', marked: '\x1b[1;33m' };
const nameColumnsMin = 20;
const cellColumnsMax = 28;
const columnsMax = 120;
/** The key that gives each table the whole screen. */
export const tableKeys = [...'123456789wp'];
/** A short screen shows fewer tables rather than fewer rows than this. */
const rowsMin = 3;

function contentOf({ traffic: members, space, quotas }: Sample, { order }: View) {
  const traffic = mergeTraffic(members, order);
  return {
    summary: [...topSummary(traffic, space), ...quotaSummary(quotas)],
    tables: [...topTables(traffic, space, order), ...quotaTables(quotas)],
  };
}

/** The full report: no truncated names and no terminal styles. */
export function reportLines(sample: Sample, view: View): string[] {
  const { summary, tables } = contentOf(sample, view);
  return [
    ...summary.map(printable),
    ...tables.flatMap((table) => tableLines(table, view.rowsMax)).map(({ text }) => text),
  ];
}

/** As much as fits a terminal, with a last line that names the keys. */
export function screenLines(sample: Sample, view: View, columns: number, rows: number): string[] {
  const width = Math.min(columns, columnsMax);
  const content = contentOf(sample, view);
  const summary = sample.traffic.length > 0 ? content.summary : ['No member answers'];
  const head = [
    ...summary.map((text): Line => ({ text })),
    ...sample.problems.map((text): Line => ({ text: `! ${text}`, style: 'marked' })),
  ];
  const all = content.tables.map((table, at) => ({
    ...table,
    columns: table.columns.with(0, `${tableKeys[at]} ${table.columns[0]}`),
  }));
  const room = rows - head.length - 1;
  const tables = view.table > 0 ? all.slice(view.table - 1, view.table) : all;
  const heightWith = (most: number): number =>
    tables.reduce((sum, table) => sum + 2 + Math.max(1, Math.min(table.rows.length, most)), 0);
  let each = view.table > 0 ? Math.max(room - 2, 1) : view.rowsMax;
  while (tables.length > 1 && heightWith(Math.min(each, rowsMin)) > room) tables.pop();
  while (each > 1 && heightWith(each) > room) each -= 1;
  const { order = 'default' } = view;
  const letters = sample.quotas.length > 0 ? 'w, p' : 'w';
  const keys = `1-9, ${letters} one table   0 overview   s sort (${order})   q quit`;
  const body = [...head, ...tables.flatMap((table) => tableLines(table, each, width))];
  const lines = Array.from({ length: rows - 1 }, (_, at): Line => body[at] ?? { text: '' });
  return [...lines, { text: keys }].map(({ text, style }: Line) => {
    const shown = shortened(printable(text), columns);
    return style === undefined ? shown : `${styles[style]}${shown}\x1b[0m`;
  });
}

/**
 * Names are escaped here although the member has escaped them, because the terminal's safety must
 * not depend on the server.
 */
function tableLines(table: TopTable, rowsMax: number, width?: number): Line[] {
  const rows = table.rows.slice(0, rowsMax);
  const titles = table.columns.map((title) => title.toUpperCase());
  const grid = [titles, ...rows.map(({ cells }) => cells.map(printable))];
  const [longest = 0, ...widths] = titles.map((_, at) => {
    const widest = Math.max(6, ...grid.map((cells) => widthOf(cells[at] ?? '')));
    return width === undefined ? widest : Math.min(widest, cellColumnsMax);
  });
  const left = (width ?? 80) - widths.reduce((sum, one) => sum + one + 2, 0);
  const nameWidth = Math.max(left, width === undefined ? Math.min(longest, 80) : nameColumnsMin);
  const [heading = '', ...texts] = grid.map((cells) => {
    const placed = [nameWidth, ...widths].map((room, at) => {
      const text = shortened(cells[at] ?? '', width === undefined ? Infinity : room);
      const gap = ' '.repeat(Math.max(0, room - widthOf(text)));
      return at === 0 ? text + gap : gap + text;
    });
    return placed.join('  ');
  });
  return [
    { text: '' },
    { text: heading, style: 'heading' },
    ...(texts.length === 0 ? [{ text: '(none)' }] : []),
    ...texts.map((text, at): Line => (rows[at]?.isMarked ? { text, style: 'marked' } : { text })),
  ];
}

const wide = /[\p{sc=Han}\p{sc=Hangul}\u3000-\u30ff\uff01-\uff60\p{Emoji_Presentation}]/gu;

function widthOf(text: string): number {
  return [...text.replace(/\p{M}/gu, '').replace(wide, '..')].length;
}

/** Cuts out the middle, because keys differ at both ends. */
function shortened(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  const characters = [...text];
  for (let kept = Math.min(width, characters.length) - 1; kept > 0; kept -= 1) {
    const cut = characters.toSpliced(kept >> 1, characters.length - kept, '…').join('');
    if (widthOf(cut) <= width) return cut;
  }
  return '…';
}
