/** The one address that clients know: a TCP proxy that can be cut and moved, as a balancer can. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { freePort } from '../../support/network/ports.ts';
import type { Site } from './sites.ts';

export type FrontDoor = {
  readonly endpoint: string;
  /** Ends all connections, and each new one at once. */
  cut(): void;
  /** New connections go to the site's members in turn. */
  pointAt(site: Site): void;
};

export async function openFrontDoor(t: TestContext, first: Site): Promise<FrontDoor> {
  const sockets = new Set<Socket>();
  let site: Site | undefined = first;
  let turn = 0;
  const server = createServer((client) => {
    const member = site?.cluster.member(turn++ % site.cluster.members.length);
    if (member === undefined) return void client.destroy();
    const upstream = connect(member.config.clientPort, '127.0.0.1');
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
  const pointAt = (next: Site): void => {
    site = next;
  };
  return { endpoint: `127.0.0.1:${port}`, cut, pointAt };
}
