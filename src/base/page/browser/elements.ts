type Child = Node | string;
type Attributes = Readonly<Record<string, string>>;

/** Creates an element. Strings always become text nodes, never markup. */
export function element<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  attributes: Attributes = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[K] {
  return filled(document.createElement(tag), attributes, children);
}

export function svgElement<K extends keyof SVGElementTagNameMap>(
  tag: K,
  attributes: Attributes = {},
  ...children: readonly Child[]
): SVGElementTagNameMap[K] {
  return filled(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

function filled<E extends Element>(made: E, attributes: Attributes, children: readonly Child[]): E {
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

/** Skips unchanged text, so a selection survives and screen readers do not repeat it. */
export function setText(node: Element, text: string): void {
  if (node.textContent !== text) node.textContent = text;
}

const shown = new WeakMap<Element, string>();

/**
 * Updates a part of the page when its content has changed. The built nodes must not need listeners.
 */
export function fill(part: Element, content: unknown, build: () => readonly Child[]): void {
  const key = JSON.stringify(content);
  if (shown.get(part) === key) return;
  shown.set(part, key);
  patch(part, element('div', {}, ...build()));
}

/** Changes only what differs, so that focus, scroll and a selection of unchanged text stay. */
function patch(part: Element, wanted: Element): void {
  const [before, after] = [[...part.childNodes], [...wanted.childNodes]];
  for (const node of before.slice(after.length)) node.remove();
  for (const [at, node] of after.entries()) {
    const old = before[at];
    if (old === undefined) part.append(node);
    else if (old.isEqualNode(node)) continue;
    else if (old instanceof Element && old.cloneNode().isEqualNode(node.cloneNode())) {
      patch(old, node as Element);
    } else old.replaceWith(node);
  }
}

/** Links only to web URLs: the addresses come from member configuration and are untrusted. */
export function maybeLink(url: string, text: string): Child {
  const isWeb = URL.canParse(url) && /^https?:$/.test(new URL(url).protocol);
  return isWeb ? element('a', { href: url, rel: 'noreferrer' }, text) : text;
}

/** The time of day, with the date unless it is today's. */
export function clockText(ms: number): string {
  const at = new Date(ms);
  const time = at.toLocaleTimeString('en-GB');
  if (at.toDateString() === new Date().toDateString()) return time;
  return `${at.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })} ${time}`;
}
