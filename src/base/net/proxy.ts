import type { IncomingMessage } from 'node:http';
import { BlockList, isIP, type Socket } from 'node:net';
import { unescape as unescapeText } from 'node:querystring';
import { request } from '../system/node-http.ts';

export type Proxy = {
  /** Such as `http`, without the colon. */
  readonly scheme: string;
  readonly host: string;
  readonly port: number;
  /** The login from the proxy's URL, if it has one. */
  readonly headers: Readonly<Record<string, string>>;
};

/** An IPv6 host has no brackets. */
export type HostPort = { readonly host: string; readonly port: number };

export function hostPortText({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * The proxy for a connection, by Go's rules: `HTTP_PROXY` or `HTTPS_PROXY` by the scheme, each also
 * in lower case, except for loopback and what `NO_PROXY` names.
 */
export function proxyFor(
  scheme: 'http' | 'https',
  to: HostPort,
  env: NodeJS.ProcessEnv = process.env,
): Proxy | undefined {
  const variable = (name: string): string => env[name.toUpperCase()] || env[name] || '';
  const text = variable(`${scheme}_proxy`);
  if (text === '') return undefined;
  const exceptions = variable('no_proxy').toLowerCase().split(',');
  if (isLoopback(to) || exceptions.some((one) => covers(one.trim(), to))) return undefined;
  const url = URL.parse(text.includes('://') ? text : `http://${text}`);
  if (url === null) return undefined;
  const login = Buffer.from(unescapeText(`${url.username}:${url.password}`)).toString('base64');
  return {
    scheme: url.protocol.slice(0, -1),
    host: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(url.port || 80),
    headers: url.username + url.password === '' ? {} : { 'Proxy-Authorization': `Basic ${login}` },
  };
}

export function isLoopback(to: HostPort): boolean {
  return to.host === 'localhost' || ['127.0.0.0/8', '::1'].some((one) => covers(one, to));
}

/** Advice to add to the error of a connection that has failed on its way through a proxy. */
export function proxyAdvice(proxy: Proxy, to: HostPort): string {
  return `to reach ${to.host} without the proxy ${hostPortText(proxy)}, add it to NO_PROXY`;
}

/**
 * Whether an entry of `NO_PROXY` covers the host. An entry is `*`, a network, an address or a
 * domain; the last two may have a port.
 */
function covers(entry: string, to: HostPort): boolean {
  if (entry === '*') return true;
  const [, bracketed, plain, port] = /^(?:\[(.*)\]|([^:]*)):(\d*)$/.exec(entry) ?? [];
  if (port && port !== String(to.port)) return false;
  const host = bracketed ?? plain ?? entry;
  if (isIP(to.host) !== 0) return isInNetwork(to.host, host);
  const name = to.host.toLowerCase();
  const domain = host.replace(/^\*\./, '.');
  if (domain === '') return false;
  return domain.startsWith('.') ? name.endsWith(domain) : `.${name}`.endsWith(`.${domain}`);
}

function isInNetwork(address: string, network: string): boolean {
  const [, start = '', bits] = /^([^/]*)(?:\/(\d+))?$/.exec(network) ?? [];
  const familyOf = (text: string) => (isIP(text) === 4 ? 'ipv4' : 'ipv6');
  const bitsMax = isIP(start) === 4 ? 32 : 128;
  if (isIP(start) === 0 || Number(bits) > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(start, Number(bits ?? bitsMax), familyOf(start));
  return list.check(address, familyOf(address));
}

/** Asks the proxy at the other end of `socket` to connect it to a host and port. */
export function tunnel(socket: Socket, proxy: Proxy, to: HostPort): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => {
      socket.destroy();
      reject(new Error(`proxyconnect ${hostPortText(proxy)}: ${reason}`));
    };
    const path = hostPortText(to);
    const headers = { Host: path, ...proxy.headers };
    request({ method: 'CONNECT', path, headers, createConnection: () => socket })
      .on('error', (error) => fail(error.message))
      .on('connect', ({ statusCode, statusMessage }: IncomingMessage, _, early: Buffer) => {
        if (statusCode !== 200) return fail(`${statusCode} ${statusMessage}`);
        if (early.length > 0) socket.unshift(early);
        resolve();
      })
      .end();
  });
}
