/** Formats a bordered table with centred headings and right-aligned values. */
export function formatTable(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const tops = headings.map((heading) => heading.toUpperCase());
  const widths = tops.map((top, at) =>
    Math.max(top.length, ...rows.map((row) => (row[at] ?? '').length)),
  );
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
