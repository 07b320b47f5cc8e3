import { printable, printableLines } from '../../base/printable.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';

/** The output of `etcd-ts up`: a running list of events and a table that is redrawn in place. */
export interface Display {
  show(status: EtcdClusterStatus, pidOf: (memberName: string) => number | undefined): void;
  event(message: string): void;
  /** Erases the table, whose processes have ended, and prints `lastOutput`. */
  close(lastOutput: string): void;
}

const SEE_BELOW = 'see below';
const HEADINGS = ['MEMBER', 'ROLE', 'PID', 'REVISION', 'TERM', 'HEALTH'] as const;
/** The order in which columns are dropped on a narrow terminal. */
const DISPENSABLE: readonly number[] = [4, 3, 2];

/** On a terminal the table stays below the events; elsewhere it is printed when a member changed. */
export function createDisplay(out: NodeJS.WriteStream): Display {
  let table = '';
  let shown: readonly string[] = [];
  let summary = '';
  const erase = (): void => {
    // The lines have wrapped if the terminal became narrower since they were drawn.
    const height = shown.reduce((sum, { length }) => {
      return sum + Math.max(1, Math.ceil(length / widthOf(out)));
    }, 0);
    // A terminal echoes ^C at the cursor, so return to the first column.
    if (height > 0) out.write(`\r\u001b[${height}A\u001b[0J`);
    shown = [];
  };
  const draw = (): void => {
    // Clip to the screen: wrapped or scrolled lines could not be erased reliably.
    const lines = table.split('\n').slice(0, -1);
    shown = lines.slice(0, heightOf(out)).map((line) => line.slice(0, widthOf(out)));
    out.write(shown.map((line) => `${line}\n`).join(''));
  };
  const event = (message: string): void => {
    if (out.isTTY) erase();
    out.write(`${new Date().toISOString().slice(11, 23)}  ${printableLines(message)}\n`);
    if (out.isTTY) draw();
  };
  return {
    event,
    show: (status, pidOf) => {
      if (status.members.length === 0) return; // In the first moment of a new cluster.
      const next = renderTable(status, pidOf, widthOf(out));
      const nextSummary = summaryOf(status, pidOf);
      if (next === table) return;
      table = next;
      if (out.isTTY) {
        erase();
        draw();
      } else if (nextSummary !== summary) {
        out.write(table);
      }
      summary = nextSummary;
    },
    close: (lastOutput) => {
      if (out.isTTY) erase();
      table = '';
      event(lastOutput);
    },
  };
}

/** A terminal of unknown width reports 0, and a file reports nothing. */
function widthOf(out: NodeJS.WriteStream): number {
  return (out.isTTY && out.columns) || Infinity;
}

/** Reserves one line for the cursor. */
function heightOf(out: NodeJS.WriteStream): number {
  return Math.max((out.rows || Infinity) - 1, 1);
}

/** A reason that does not fit its row is printed in full below the table. */
export function renderTable(
  status: EtcdClusterStatus,
  pidOf: (memberName: string) => number | undefined,
  width = Infinity,
): string {
  const rows = status.members.map((member) =>
    [
      member.name,
      member.role,
      String(pidOf(member.name) ?? '-'),
      String(member.revision),
      String(member.raftTerm),
      member.isHealthy ? 'healthy' : member.reason || member.phase,
    ].map(printable),
  );
  const lines = fitting([HEADINGS, ...rows], width);
  const widths = widthsOf(lines);
  const rest: string[] = [];
  const text = lines.map((line) => {
    const health = line.at(-1) ?? '';
    const start = line.slice(0, -1).map((cell, column) => `${cell.padEnd(widths[column] ?? 0)}  `);
    const row = start.join('');
    const hasCapacity = row.length + health.length <= width;
    if (hasCapacity || health.length <= SEE_BELOW.length) return row + health;
    rest.push(...wrapped(`${line[0]}: ${health}`, width));
    return row + SEE_BELOW;
  });
  const ready = `${status.phase}: ${status.ready} members ready`;
  const first = `${ready}, clients: ${status.endpoints.members.join(',')}`;
  return `${[...wrapped(first, width), ...text, ...rest].join('\n')}\n`;
}

/** Drops columns until the last one fits. */
function fitting(
  lines: readonly (readonly string[])[],
  width: number,
): readonly (readonly string[])[] {
  const dropped = new Set<number>();
  const left = () => lines.map((line) => line.filter((_, column) => !dropped.has(column)));
  for (const column of DISPENSABLE) {
    const before = widthsOf(left()).slice(0, -1);
    const needed = before.reduce((sum, one) => sum + one + 2, SEE_BELOW.length);
    if (needed <= width) break;
    dropped.add(column);
  }
  return left();
}

function widthsOf(lines: readonly (readonly string[])[]): readonly number[] {
  return (lines[0] ?? []).map((_, column) =>
    Math.max(...lines.map((line) => (line[column] ?? '').length)),
  );
}

/** Wraps at spaces, and splits words that are longer than a line. */
function wrapped(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let left = text;
  while (left.length > width) {
    const space = left.lastIndexOf(' ', width);
    const end = space > 0 ? space : width;
    lines.push(left.slice(0, end));
    left = left.slice(end).trimStart();
  }
  return [...lines, left];
}

/** Summarizes roles and states without revisions, which would flood a log file. */
function summaryOf(
  status: EtcdClusterStatus,
  pidOf: (memberName: string) => number | undefined,
): string {
  const members = status.members.map(({ name, role, isHealthy, phase }) =>
    [name, role, isHealthy, phase, pidOf(name)].join(),
  );
  return [status.phase, status.ready, ...members].join(' ');
}
