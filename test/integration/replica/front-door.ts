/** The one address that clients know: a TCP proxy that can be cut and moved, as a balancer can. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { freePort } from '../../support/network/ports.ts';
import type { Site } from './sites.ts';

type Target = Site | { readonly host: string; readonly port: number };

export type FrontDoor = {
  readonly endpoint: string;
  /** Ends all connections, and each new one at once. */
  cut(): void;
  /** New connections go to the site's members in turn, or to that one address. */
  pointAt(site: Target): void;
};

export async function openFrontDoor(
  t: { after(end: () => void): void },
  first: Target,
): Promise<FrontDoor> {
  const sockets = new Set<Socket>();
  let site: Target | undefined = first;
  let turn = 0;
  const server = createServer((client) => {
    if (site === undefined) return void client.destroy();
    const upstream =
      'port' in site
        ? connect(site.port, site.host)
        : connect(
            site.cluster.member(turn++ % site.cluster.members.length).config.clientPort,
            '127.0.0.1',
          );
    for (const [own, other] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(own);
      own.setNoDelay(true).pipe(other);
      own.on('error', () => {}); // `close` follows.
      own.on('close', () => {
        sockets.delete(own);
        other.destroy();
      });
    }
  });
  const cut = (): void => {
    site = undefined;
    for (const socket of sockets) socket.destroy();
  };
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  t.after(() => {
    cut();
    server.close();
  });
  const pointAt = (next: Target): void => {
    site = next;
  };
  return { endpoint: `127.0.0.1:${port}`, cut, pointAt };
}
