type Rows = readonly (readonly string[])[];

/** The length of the longest cell in each column. */
export function columnWidths(rows: Rows): readonly number[] {
  const widths: number[] = [];
  for (const row of rows)
    for (const [at, { length }] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, length);
  return widths;
}

/** Aligns cells as `kubectl get` does: to the left, two spaces apart. */
export function alignColumns(rows: Rows): string[] {
  const widths = columnWidths(rows);
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

/** Formats a bordered table with centred headings and right-aligned values. */
export function formatTable(headings: readonly string[], rows: Rows): string {
  const tops = headings.map((heading) => heading.toUpperCase());
  const widths = columnWidths([tops, ...rows]).slice(0, tops.length);
  const rule = (left: string, middle: string, right: string): string =>
    left + widths.map((width) => '─'.repeat(width + 2)).join(middle) + right;
  const line = (cells: readonly string[], place: (cell: string, width: number) => string): string =>
    `│ ${widths.map((width, at) => place(cells[at] ?? '', width)).join(' │ ')} │`;
  return [
    rule('┌', '┬', '┐'),
    line(tops, centred),
    rule('├', '┼', '┤'),
    ...rows.map((row) => line(row, (cell, width) => cell.padStart(width))),
    rule('└', '┴', '┘'),
  ].join('\n');
}

function centred(text: string, width: number): string {
  const before = Math.floor((width - text.length) / 2);
  return text.padStart(text.length + before).padEnd(width);
}
