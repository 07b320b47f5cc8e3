import { orders } from '../../base/page/top-picture.ts';
import { stopAsked } from '../../command-support/session/program.ts';
import type { Output } from '../../command-support/terminal/output.ts';
import type { Members } from './members.ts';
import { screenLines, tableKeys, type View } from './screen.ts';

/** The alternate screen, without a cursor and without wrapping. */
const enter = '\x1b[?1049h\x1b[?25l\x1b[?7l';
const leave = '\x1b[?7h\x1b[?25h\x1b[?1049l';
/** In raw mode Ctrl-C and Ctrl-D arrive as keys. */
const quitKeys = ['q', 'Q', '\x03', '\x04'];
/**
 * The screen is redrawn this long after the members were asked, without waiting for those that are
 * slower.
 */
const answerMs = 300;

/** Redraws the screen until the user quits, and leaves the terminal as it was. */
export async function showLive(
  members: Members,
  first: View,
  intervalMs: number,
  output: Output,
): Promise<void> {
  const { stdin, stdout } = process;
  const quit = Promise.withResolvers<void>();
  let view = first;
  let drawing: NodeJS.Timeout | undefined;
  const draw = (): void => {
    const lines = screenLines(members.sample, view, stdout.columns || 80, stdout.rows || 24);
    output.raw(`\x1b[H${lines.map((line) => `\x1b[2K${line}`).join('\r\n')}`);
  };
  const onKeys = (typed: Buffer): void => {
    // Ignore escape sequences, such as those of the arrow keys, because their digits would select a
    // table.
    for (const key of typed[0] === 0x1b ? '' : typed.toString()) {
      if (quitKeys.includes(key)) quit.resolve();
      view = viewAfter(view, key);
    }
    draw();
  };
  const restore = (): void => output.raw(leave);
  const asking = setInterval(() => {
    void Promise.all([members.askTraffic(), members.askSpace()]);
    drawing = setTimeout(draw, answerMs);
  }, intervalMs);
  const stopped = stopAsked();
  output.raw(enter);
  process.once('exit', restore);
  stdout.on('resize', draw);
  if (stdin.isTTY) stdin.setRawMode(true).on('data', onKeys).resume();
  try {
    draw();
    await Promise.race([quit.promise, stopped]);
  } finally {
    clearInterval(asking);
    clearTimeout(drawing);
    stdout.off('resize', draw);
    if (stdin.isTTY) stdin.setRawMode(false).off('data', onKeys).pause();
    process.off('exit', restore);
    restore();
  }
}

function viewAfter(view: View, key: string): View {
  if (key === '0' || tableKeys.includes(key)) return { ...view, table: tableKeys.indexOf(key) + 1 };
  if (key !== 's') return view;
  return { ...view, order: orders[view.order === undefined ? 0 : orders.indexOf(view.order) + 1] };
}
