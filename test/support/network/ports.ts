import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

/** Below the kernel's ephemeral range, so that no outgoing connection can take one meanwhile. */
const first = 20_000;
const blockPorts = 100;
const blockCount = 100;

/**
 * The first port of this process's block, kept bound as a lock for the life of the process.
 * Parallel test processes need separate blocks, because a chosen port looks free until it is used.
 */
let block = -1;
let used = 0;
let taking: Promise<void> | undefined;

/** Returns a free loopback port, never the same one twice in a process. */
export async function freePort(): Promise<number> {
  return await freePorts(1);
}

/** The first of `length` consecutive free ports, at most 99. */
export async function freePorts(length: number): Promise<number> {
  for (;;) {
    if (block === -1 || used + length > blockPorts) {
      taking ??= takeBlock().finally(() => (taking = undefined));
      await taking;
      continue;
    }
    // Claim the ports before the first await, because calls may overlap.
    const start = block + used;
    used += length;
    let free = 0;
    while (free < length && (await canListen(start + free))) free += 1;
    if (free === length) return start;
  }
}

async function takeBlock(): Promise<void> {
  const offset = randomInt(blockCount);
  for (let i = 0; i < blockCount; i += 1) {
    const head = first + ((offset + i) % blockCount) * blockPorts;
    const server = await maybeListen(head);
    if (server === undefined) continue;
    server.unref();
    block = head;
    used = 1;
    return;
  }
  throw new Error('no free ports on loopback');
}

async function canListen(port: number): Promise<boolean> {
  const server = await maybeListen(port);
  if (server === undefined) return false;
  return await new Promise((resolve) => server.close(() => resolve(true)));
}

function maybeListen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
