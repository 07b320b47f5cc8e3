import { element } from './elements.ts';

type Cell = Node | string;

/** A narrow screen shows the first four columns, as style.css lays them out. */
export function table(columns: readonly string[], body: HTMLElement): HTMLElement {
  const cells = columns.map((text) => element('th', { scope: 'col' }, text));
  return element('table', {}, element('thead', {}, element('tr', {}, ...cells)), body);
}

export function row(name: Cell, ...cells: readonly Cell[]): HTMLElement {
  const others = cells.map((cell) => element('td', {}, cell));
  return element('tr', {}, element('th', { scope: 'row' }, name), ...others);
}

/** Shows a state as a symbol and text, so that it does not depend on colour alone. */
export function state(isWell: boolean, text: string): HTMLElement {
  return element('span', { class: `state ${isWell ? 'well' : 'broken'}` }, text);
}
