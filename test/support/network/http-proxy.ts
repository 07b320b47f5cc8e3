import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import type { TestContext } from 'node:test';

/** No name server is asked for this name, which is too long. Only the proxy finds its way there. */
export const behindProxy = 'x'.repeat(64);

/** A connection to this address goes to 127.0.0.1, yet the proxy variables cover it. */
export const notLoopback = '0.0.0.0';

/**
 * Starts a proxy that takes every host for loopback and wants the login `me:p@ss`, and names it in
 * a variable of this process. Returns the requests that it has seen.
 */
export async function proxyIn(t: TestContext, variable: string, login = 'me:p%40ss') {
  const seen: string[] = [];
  const admits = ({ method, url, headers }: IncomingMessage): boolean => {
    seen.push(`${method} ${url}`);
    return headers['proxy-authorization'] === `Basic ${btoa('me:p@ss')}`;
  };
  const server = createServer((asked, answer) => {
    if (!admits(asked)) return void answer.writeHead(407).end();
    const { port, pathname: path } = new URL(asked.url ?? '');
    const to = { host: '127.0.0.1', port, path, headers: asked.headers, agent: false };
    const passed = request(to, (response) => response.pipe(answer));
    asked.pipe(passed.on('error', () => answer.writeHead(502).end()));
  });
  server.on('connect', (asked, socket) => {
    if (!admits(asked)) return void socket.end('HTTP/1.1 407 Who\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(Number(asked.url?.split(':')[1]), '127.0.0.1'), socket, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  for (const name of Object.keys(process.env)) {
    if (/_proxy$/i.test(name)) delete process.env[name];
  }
  process.env[variable] = `http://${login}@127.0.0.1:${(server.address() as AddressInfo).port}`;
  t.after(() => {
    delete process.env[variable];
    server.close().closeAllConnections();
  });
  return seen;
}
