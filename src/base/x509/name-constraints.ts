/** A certificate's alternative names, and the constraints that its CAs put on them. */
import { isIP } from 'node:net';
import { contextTag, type DerReader, type DerValue } from './der.ts';
import { ipText } from './ip-bytes.ts';

export type AltNames = {
  readonly dnsNames: readonly string[];
  /** Four bytes or sixteen. In a constraint, a mask of the same length follows. */
  readonly addresses: readonly Buffer[];
  readonly emails: readonly string[];
  /** In a constraint, these are domains. */
  readonly uris: readonly string[];
};

export type NameConstraints = { readonly permitted: AltNames; readonly excluded: AltNames };

const tags = {
  emails: contextTag(1, false),
  dnsNames: contextTag(2, false),
  uris: contextTag(6, false),
  addresses: contextTag(7, false),
};

/** Bounds the work for one chain, in which every name is compared with every constraint. */
const comparisonsMax = 250_000;

function byKind(values: readonly DerValue[], from: DerReader): AltNames {
  const all = (kind: keyof AltNames): Buffer[] =>
    values.filter(({ tag }) => tag === tags[kind]).map(({ content }) => content);
  const texts = (kind: keyof AltNames): string[] => {
    from.require(all(kind).every((bytes) => bytes.every((byte) => byte < 0x80)));
    return all(kind).map((bytes) => bytes.toString('latin1'));
  };
  const addresses = all('addresses');
  return { dnsNames: texts('dnsNames'), addresses, emails: texts('emails'), uris: texts('uris') };
}

export function readAltNames(list: DerReader): AltNames {
  const values = list.all((from) => from.next());
  const names = byKind(values, list);
  list.require(names.addresses.every(({ length }) => length === 4 || length === 16));
  list.require(names.uris.every((uri) => isDomain(hostOfUri(uri))));
  return names;
}

/** `{ [0] permitted?, [1] excluded? }`, each a list of `{ name, … }`. */
export function readNameConstraints(value: DerReader): {
  readonly nameConstraints: NameConstraints;
  readonly hasUnhandled: boolean;
} {
  const fields = value.enter();
  const [first = [], second = []] = [contextTag(0, true), contextTag(1, true)].map((tag) =>
    fields.has(tag) ? fields.enter(tag).all((list) => list.enter().next()) : [],
  );
  value.require(value.isEmpty && fields.isEmpty && first.length + second.length > 0);
  const [permitted, excluded] = [byKind(first, value), byKind(second, value)];
  const isSuffix = (text: string): boolean => text !== '.' && isDomain(text.replace(/^\./, ''));
  for (const { dnsNames, addresses, emails, uris } of [permitted, excluded]) {
    value.require(dnsNames.every(isSuffix) && addresses.every(isNetwork));
    value.require(uris.every((domain) => isIP(domain) === 0 && isSuffix(domain)));
    value.require(emails.every((one) => (one.includes('@') ? mailboxOf(one) : isSuffix(one))));
  }
  const known = Object.values(tags);
  const hasUnhandled = [...first, ...second].some(({ tag }) => !known.includes(tag));
  return { nameConstraints: { permitted, excluded }, hasUnhandled };
}

type Constrained = AltNames & { readonly nameConstraints?: NameConstraints };

/** Checks each certificate's names against the constraints of all that follow it in the chain. */
export function constraintProblem(chain: readonly Constrained[]): string | undefined {
  let comparisons = 0;
  for (const [at, names] of chain.entries()) {
    for (const { nameConstraints: constraints } of chain.slice(at + 1)) {
      if (constraints === undefined) continue;
      comparisons += count(names) * (count(constraints.permitted) + count(constraints.excluded));
      if (comparisons > comparisonsMax) return 'too many names and constraints';
      const problem = namesProblem(names, constraints);
      if (problem !== undefined) return problem;
    }
  }
  return undefined;
}

function count({ dnsNames, addresses, emails, uris }: AltNames): number {
  return dnsNames.length + addresses.length + emails.length + uris.length;
}

function namesProblem(names: AltNames, constraints: NameConstraints): string | undefined {
  const check = <T extends string | Buffer>(
    what: string,
    listOf: (side: AltNames) => readonly T[],
    covers: (constraint: T, isExcluded: boolean) => boolean,
  ): string | undefined => {
    const permitted = listOf(constraints.permitted);
    if (permitted.length > 0 && !permitted.some((one) => covers(one, false))) {
      return `${what} is not permitted by any constraint`;
    }
    const found = listOf(constraints.excluded).find((one) => covers(one, true));
    if (found === undefined) return undefined;
    const text = typeof found === 'string' ? found : networkText(found);
    return `${what} is excluded by constraint "${text}"`;
  };
  const address = (bytes: Buffer) =>
    check(`IP address "${ipText(bytes)}"`, (side) => side.addresses, inNetwork(bytes));
  const dnsName = (name: string) =>
    isDomain(name)
      ? check(`DNS name "${name}"`, (side) => side.dnsNames, inDomain(name))
      : `x509: cannot parse dnsName "${name}"`;
  const uri = (text: string) => {
    const host = (hostOfUri(text) ?? '').replace(/:\d*$/, '');
    return host !== '' && isDomain(host) && isIP(host) === 0 && !host.startsWith('[')
      ? check(`URI "${text}"`, (side) => side.uris, inDomain(host))
      : `URI "${text}" cannot be matched against constraints`;
  };
  const email = (text: string) => {
    const own = mailboxOf(text);
    if (own === undefined) return `cannot parse rfc822Name "${text}"`;
    const covers = (one: string, isExcluded: boolean): boolean => {
      const other = mailboxOf(one);
      if (other === undefined) return inDomain(own.domain)(one, isExcluded);
      return other.local === own.local && other.domain === own.domain;
    };
    return check(`email address "${text}"`, (side) => side.emails, covers);
  };
  return [
    ...names.addresses.map(address),
    ...names.dnsNames.map(dnsName),
    ...names.uris.map(uri),
    ...names.emails.map(email),
  ].find((problem) => problem !== undefined);
}

/**
 * A constraint covers its domain and all subdomains. With a leading dot, it covers only the
 * subdomains.
 */
function inDomain(text: string): (constraint: string, isExcluded: boolean) => boolean {
  const name = text.toLowerCase();
  const parentOf = (domain: string): string => domain.replace(/^[^.]*/, '');
  return (constraint, isExcluded) => {
    const domain = constraint.toLowerCase();
    if (domain === '' || domain === name) return true;
    if (name.endsWith(domain.startsWith('.') ? domain : `.${domain}`)) return true;
    // `*.example.com` is excluded if `a.example.com` is, because the wildcard may stand for that
    // name.
    const parent = parentOf(name);
    return isExcluded && name.startsWith('*') && parent !== '' && parent === parentOf(domain);
  };
}

/** An IPv4 address in its IPv6 form lies only in networks of that form. */
function inNetwork(address: Buffer): (network: Buffer) => boolean {
  const { length } = address;
  const isIpv6 = (bytes: Buffer): boolean => ipText(bytes).includes(':');
  return (network) =>
    network.length === 2 * length &&
    isIpv6(address) === isIpv6(network.subarray(0, length)) &&
    address.every((byte, at) => ((byte ^ (network[at] ?? 0)) & (network[length + at] ?? 0)) === 0);
}

function maskOf(network: Buffer): string {
  const mask = [...network.subarray(network.length / 2)];
  return mask.map((byte) => byte.toString(2).padStart(8, '0')).join('');
}

function isNetwork(bytes: Buffer): boolean {
  return (bytes.length === 8 || bytes.length === 32) && !maskOf(bytes).includes('01');
}

function networkText(network: Buffer): string {
  const bits = maskOf(network).lastIndexOf('1') + 1;
  return `${ipText(network.subarray(0, network.length / 2))}/${bits}`;
}

/** Empty, or labels of visible characters with single dots between them. */
function isDomain(text: string | undefined): boolean {
  return text === '' || (text?.split('.').every((label) => /^[!-~]+$/.test(label)) ?? false);
}

/** RFC 5321, 4.1.2: a quoted string or atoms, then `@` and the domain. */
const mailbox = /^(?:"((?:[^"\\\0\t\n\r]|\\[^\0\n\r])*)"|((?:[\w!#-'*+\-./=?^`{-~]|\\.)+))@(.*)$/s;

function mailboxOf(text: string): { readonly local: string; readonly domain: string } | undefined {
  const [, quoted, atoms, domain] = mailbox.exec(text) ?? [];
  const local = (quoted ?? atoms ?? '').replace(/\\(.)/gs, '$1');
  if (domain === undefined || !isDomain(domain)) return undefined;
  if (atoms !== undefined && local.split('.').includes('')) return undefined;
  return { local, domain: domain.toLowerCase() };
}

const badEscape = /%(?![0-9a-f]{2})/i;
const authorityText =
  /^(?:[\w\-.:~!$&'()*+,;=%@]*@)?((?:\[([^\]%]*)\]|[\w\-.~!$&'()*+,;=\]<>"]*)(?::\d*)?)$/;

/** The host and port of a URI, empty if it has none, and undefined if Go cannot parse the URI. */
function hostOfUri(uri: string): string | undefined {
  const [, scheme, rest = '', query = '', fragment = ''] =
    /^([a-z][a-z0-9+.-]*:)?([^?#]*)([^#]*)(.*)$/is.exec(uri) ?? [];
  if (/[^ -~]/.test(rest + query) || badEscape.test(fragment)) return undefined;
  if (scheme !== undefined && !rest.startsWith('/')) return '';
  if (/^[^/]*:/.test(rest) || badEscape.test(rest)) return undefined;
  if (!rest.startsWith('//') || (scheme === undefined && rest.startsWith('///'))) return '';
  const [, host, inBrackets] = authorityText.exec(rest.split('/')[2] ?? '') ?? [];
  return inBrackets === undefined || isIP(inBrackets) === 6 ? host : undefined;
}
