import { printable, printableLines } from '../../base/text/printable.ts';
import { alignColumns } from '../../base/text/table.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';

type PidOf = (memberName: string) => number | undefined;

/** The output of `etcd-ts up`: a running list of events and a table that is redrawn in place. */
export interface Display {
  show(status: EtcdClusterStatus, pidOf: PidOf): void;
  event(message: string): void;
  /** Erases the table, whose processes have ended, and prints `lastOutput`. */
  close(lastOutput: string): void;
}

const SEE_BELOW = 'see below';
const HEADINGS = ['MEMBER', 'ROLE', 'PID', 'REVISION', 'TERM'];
/**
 * In a narrow terminal, the table keeps this many columns and the health column. The other columns
 * are dropped, starting from the right.
 */
const COLUMNS_MIN = 2;

/**
 * On a terminal the table stays below the events; elsewhere it is printed when a member changed.
 */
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
export function renderTable(status: EtcdClusterStatus, pidOf: PidOf, width = Infinity): string {
  const { phase, ready, endpoints, members } = status;
  const rows = members.map(({ name, role, revision, raftTerm }) =>
    [name, role, pidOf(name) ?? '-', revision, raftTerm].map((cell) => printable(String(cell))),
  );
  const [headings, ...starts] = fitting([HEADINGS, ...rows], width - SEE_BELOW.length);
  const rest: string[] = [];
  const lines = members.map((member, at) => {
    const start = starts[at] ?? '';
    const health = printable(member.isHealthy ? 'healthy' : member.reason || member.phase);
    if (health.length <= Math.max(width - start.length, SEE_BELOW.length)) return start + health;
    rest.push(...wrapped(`${printable(member.name)}: ${health}`, width));
    return start + SEE_BELOW;
  });
  const first = `${phase}: ${ready} members ready, clients: ${endpoints.members.join(',')}`;
  return `${[...wrapped(first, width), `${headings}HEALTH`, ...lines, ...rest].join('\n')}\n`;
}

/** Pads the cells of each row, and drops columns from the end until the rows fit. */
function fitting(rows: readonly (readonly string[])[], width: number): readonly string[] {
  // Each line ends where the next column, the health, begins.
  const lines = alignColumns(rows.map((row) => [...row, '|'])).map((line) => line.slice(0, -1));
  if (lines.every(({ length }) => length <= width) || rows[0]?.length === COLUMNS_MIN) return lines;
  const narrower = rows.map((row) => row.slice(0, -1));
  return fitting(narrower, width);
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
function summaryOf(status: EtcdClusterStatus, pidOf: PidOf): string {
  const members = status.members.map(({ name, role, isHealthy, phase }) =>
    [name, role, isHealthy, phase, pidOf(name)].join(),
  );
  return [status.phase, status.ready, ...members].join(' ');
}
