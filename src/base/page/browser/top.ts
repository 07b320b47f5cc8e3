import { mergeTraffic, type Order, orders, type TopAnswer } from '../top-picture.ts';
import { mergeQuotas, quotaTables } from '../top-quotas.ts';
import { type TopTable, topSummary, topTables } from '../top-tables.ts';
import { clockText, element, fill } from './elements.ts';
import { poll } from './polling.ts';
import { row, table } from './table.ts';

const rowsMax = 6;

/**
 * The tables of `etcd-ts top`, in a section that can be folded. They are polled only while it is
 * open, because the member counts requests and scans its keys only while someone asks.
 */
export function topSection(headers: () => Readonly<Record<string, string>>): HTMLElement {
  const summary = element('div');
  const tables = element('div', { class: 'tables' });
  const choices = ['default', ...orders].map((name) => element('option', {}, name));
  const select = element('select', {}, ...choices);
  const sorting = element('label', { hidden: '' }, 'Sort traffic by', select);
  const node = element(
    'details',
    { class: 'usage' },
    element('summary', {}, 'Who uses this member, and what fills it'),
    element('div', { class: 'about' }, summary, sorting),
    tables,
  );
  const ask = poll<TopAnswer>(
    'top.json',
    (polled) => {
      tables.classList.toggle('stale', polled.kind === 'silence');
      if (polled.kind === 'silence') {
        const line = `No answer since ${clockText(polled.sinceMs)}. The tables are from that time.`;
        return fill(summary, line, () => [element('p', {}, line)]);
      }
      const order = orders.find((one) => one === select.value);
      const [lines, shown] = contentOf(polled.value, order);
      sorting.hidden = shown.length === 0;
      fill(summary, lines, () => lines.map((line) => element('p', {}, line)));
      fill(tables, shown, () => shown.map(tableNode));
    },
    headers,
    () => node.open && node.closest('[hidden]') === null,
  );
  node.addEventListener('toggle', ask);
  select.addEventListener('change', ask);
  return node;
}

function contentOf(answer: TopAnswer, order: Order | undefined): [string[], TopTable[]] {
  if (answer.kind === 'refused') return [[answer.reason], []];
  const traffic = mergeTraffic([answer.traffic], order);
  const quotas = quotaTables(mergeQuotas(answer.quotas));
  return [
    topSummary(traffic, answer.space),
    [...quotas, ...topTables(traffic, answer.space, order)],
  ];
}

function tableNode({ columns, rows }: TopTable): HTMLElement {
  const nodes = rows.slice(0, rowsMax).map(({ cells: [name = '', ...cells], isMarked }) => {
    const node = row(element('span', { title: name }, name), ...cells);
    node.classList.toggle('look', isMarked);
    return node;
  });
  const body = element('tbody', {}, ...(nodes.length > 0 ? nodes : [row('None')]));
  // On a narrow screen the table scrolls sideways. `tabindex` lets the keyboard scroll it too.
  const attributes = { tabindex: '0', 'aria-label': columns[0] ?? '' };
  const more = `${rows.length - rowsMax} more: see "etcd-ts top"`;
  const notes = rows.length > rowsMax ? [element('p', {}, more)] : [];
  return element('section', attributes, table(columns, body), ...notes);
}
