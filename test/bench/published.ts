/**
 * The figures in docs/reference/benchmarks.md. A section lists its runs. If it has several, each
 * row names its own, so a run can replace its rows one by one and leave the others.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { writeMarkedSection } from '../support/text/marked-section.ts';
import { formatTable } from './report.ts';

const page = 'docs/reference/benchmarks.md';
const runColumn = 'run';

/** Cells by their column's heading. The first heading names the table, the first cell the row. */
type Cells = ReadonlyMap<string, string>;

export function readPublished(): string {
  return readFileSync(join(repositoryRoot, page), 'utf8');
}

/** The rows of all Markdown tables in the text. */
export function parseRows(text: string): Cells[] {
  const cellsOf = (line: string): string[] => line.split(/ *\| */).slice(1, -1);
  return text.split('\n\n').flatMap((block) => {
    const [head = [], , ...rows] = (block.match(/^\|.*/gm) ?? []).map(cellsOf);
    return rows.map((cells) => new Map(head.map((name, at) => [name, cells[at] ?? ''])));
  });
}

/** Returns the section with the rows of `tables` in place of their earlier figures. */
export function mergeRows(section: string, tables: string, run: string): string {
  const earlier = section.match(/(?<=^\d+\. ).*/gm) ?? [];
  const measured = [
    ...parseRows(section).map((cells) => ({
      cells,
      by: earlier[Number(cells.get(runColumn) ?? 1) - 1],
    })),
    ...parseRows(tables).map((cells) => ({ cells, by: run })),
  ];
  const rows = [...new Map(measured.map((row) => [[...row.cells][0]?.join(), row])).values()];
  const runs = [...new Set([...earlier, run])].filter((one) => rows.some(({ by }) => by === one));
  const groups = Map.groupBy(rows, ({ cells }) => [...cells.keys()][0]);
  const texts = [...groups.values()].map((group) => {
    const widestFirst = group.toSorted((a, b) => b.cells.size - a.cells.size);
    const names = new Set(widestFirst.flatMap(({ cells }) => [...cells.keys()]));
    const head = [...names].filter((name) => name !== runColumn);
    const lines = group.map(({ cells, by = '' }) => [
      ...head.map((name) => cells.get(name) ?? ''),
      ...(runs.length > 1 ? [String(runs.indexOf(by) + 1)] : []),
    ]);
    return formatTable(runs.length > 1 ? [...head, runColumn] : head, lines);
  });
  return `${[runs.map((one, at) => `${at + 1}. ${one}`).join('\n'), ...texts].join('\n\n')}\n`;
}

/** `run` is one line with the command, the day and the machine. */
export function publishRows(name: string, tables: string, run: string): void {
  const [, section = ''] = readPublished().split(new RegExp(`<!-- ${name}:\\w+ -->`));
  writeMarkedSection(page, name, mergeRows(section, tables, run));
}
