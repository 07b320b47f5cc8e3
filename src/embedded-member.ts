/** The worker thread of an embedded member, started by `embedded.ts`. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { systemClock } from './base/clock.ts';
import { decodeText } from './base/decode-text.ts';
import { jsonLog, type Log, silentLog } from './base/log.ts';
import { claimFolder, removeLeftovers } from './embedded-folder.ts';
import type { Config } from './etcd/config/config.ts';
import { parseServerCommand } from './etcd/config/server-command.ts';
import { nodeDisk } from './etcd/io/node-disk.ts';
import { RunningMember } from './etcd/member/running-member.ts';

export type MemberOrder = {
  readonly dataDir: string;
  /** The directory is removed with the member, so it need not survive a power loss. */
  readonly isTemporary: boolean;
  readonly port: number | undefined;
  readonly flags: Readonly<Record<string, string | number | boolean>>;
  readonly isLogged: boolean;
};

export type MemberWord =
  | { readonly kind: 'serves'; readonly endpoints: readonly string[] }
  | { readonly kind: 'log'; readonly line: string };

/** Another program can take a port between choosing and binding it. */
const PORT_TRIES = 20;

const order = workerData as MemberOrder;
const say = (word: MemberWord): void => parentPort?.postMessage(word);

if (order.isTemporary) {
  await claimFolder(nodeDisk, order.dataDir);
  // Clean up in the background; the start does not depend on it.
  void removeLeftovers(nodeDisk, dirname(order.dataDir), systemClock.wallMs()).catch(() => {});
}
const member = await startOnFreePorts();
void member.stopped.then((ended) => {
  // The host program receives this exception as the member's failure.
  throw ended.kind === 'failed'
    ? ended.error
    : new Error('the member was removed from its cluster');
});
parentPort?.once('message', () => void member.stop('hand-over').then(() => process.exit(0)));

async function startOnFreePorts(): Promise<RunningMember> {
  for (let left = PORT_TRIES; ; left -= 1) {
    const config = configOf(order.port ?? (await freePort()), await freePort());
    const log: Log = order.isLogged
      ? jsonLog(config.log.level, { write: (line) => say({ kind: 'log', line: line.trimEnd() }) })
      : silentLog;
    try {
      const started = await RunningMember.start(config, log);
      const endpoints = config.advertiseClientUrls;
      void started.serving.then(() => say({ kind: 'serves', endpoints }));
      return started;
    } catch (error) {
      if (left === 0 || !isPortTaken(error)) throw error;
    }
  }
}

function configOf(clientPort: number, peerPort: number): Config {
  const clients = `http://127.0.0.1:${clientPort}`;
  const peers = `http://127.0.0.1:${peerPort}`;
  const { flags } = order;
  const all = {
    name: 'embedded',
    'unsafe-no-fsync': order.isTemporary,
    // As with etcd, a caller that sets the listen URLs must also set the advertised ones.
    ...('listen-client-urls' in flags
      ? {}
      : { 'listen-client-urls': clients, 'advertise-client-urls': clients }),
    ...('listen-peer-urls' in flags
      ? {}
      : { 'listen-peer-urls': peers, 'initial-advertise-peer-urls': peers }),
    ...flags,
    'data-dir': order.dataDir,
  };
  const argv = Object.entries(all).map(([name, value]) => `--${name}=${value}`);
  // The program's own ETCD_ variables are meant for its clients.
  const command = parseServerCommand(argv, {}, (path) => decodeText(readFileSync(path)));
  if (command.kind === 'config') return command.config;
  // The first line is the cause; the usage text follows it.
  const cause = command.kind === 'refused' ? command.message.split('\n')[0] : undefined;
  throw new Error(cause ?? `--${command.kind} starts no member`);
}

function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      server.close(() => resolve(typeof address === 'object' ? (address?.port ?? 0) : 0));
    });
  });
}

/** A port that the caller chose is retried too: retries are cheap and bounded. */
function isPortTaken(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    if ((at as NodeJS.ErrnoException).code === 'EADDRINUSE') return true;
  }
  return false;
}
