/** The worker thread of an embedded member, started by `embedded.ts`. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { dirname } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { systemClock } from '../base/clock.ts';
import { consoleLog, jsonLog, type Log, silentLog } from '../base/log.ts';
import { decodeText } from '../base/text/decode-text.ts';
import type { Config } from '../etcd/config/config.ts';
import { parseServerCommand } from '../etcd/config/server-command.ts';
import { RunningMember } from '../etcd/member/running-member.ts';
import { nodeDisk } from '../etcd/storage/file-system/node-disk.ts';
import { openLogOutputs } from '../etcd/telemetry/logging/log-outputs.ts';
import { claimFolder, removeLeftovers } from './temporary-folder.ts';

export type WorkerOptions = {
  readonly dataDir: string;
  /** The directory is removed with the member, so it need not survive a power loss. */
  readonly isTemporary: boolean;
  readonly port: number | undefined;
  readonly flags: Readonly<Record<string, string>>;
  readonly isLogged: boolean;
};

export type ReadyMessage = {
  readonly kind: 'serves';
  readonly endpoints: readonly string[];
  readonly shutdownDelayMs: number;
};

export type WorkerMessage =
  | ReadyMessage
  | { readonly kind: 'log'; readonly line: string }
  /** The thread is about to fail because a port that it chose was taken before it could bind it. */
  | { readonly kind: 'port-lost' };

const order = workerData as WorkerOptions;
const say = (word: WorkerMessage): void => parentPort?.postMessage(word);

if (order.isTemporary) {
  await claimFolder(nodeDisk, order.dataDir);
  // Clean up in the background; the start does not depend on it.
  void removeLeftovers(nodeDisk, dirname(order.dataDir), systemClock.wallMs()).catch(() => {});
}
const ports = await freePorts();
const { config, warnings } = configOf(order.port ?? ports.client, ports.peer);
const log = openLog(config);
for (const warning of warnings) log.warn(warning);
const member = await RunningMember.start(config, log).catch(fail);
const { advertiseClientUrls: endpoints, shutdownDelayMs } = config;
void member.serving.then(() => say({ kind: 'serves', endpoints, shutdownDelayMs }));
void member.stopped.then((ended) =>
  fail(
    ended.kind === 'failed' ? ended.error : new Error('the member was removed from its cluster'),
  ),
);
parentPort?.once('message', () => void member.stop('hand-over').then(() => process.exit(0)));

/** Ends the thread. The host program receives the exception as the member's failure. */
function fail(error: unknown): never {
  const taken = takenPort(error);
  if (taken === ports.client || taken === ports.peer) say({ kind: 'port-lost' });
  throw error;
}

/** Lines go to the option `log`, and to the flag `log-outputs` if that is set. */
function openLog({ log: settings }: Config): Log {
  const outputs = 'log-outputs' in order.flags ? openLogOutputs(settings, systemClock) : undefined;
  if (outputs === undefined && !order.isLogged) return silentLog;
  process.on('exit', () => outputs?.finish());
  const write = (line: string): void => {
    outputs?.write(line);
    if (order.isLogged) say({ kind: 'log', line: line.trimEnd() });
  };
  return (settings.format === 'console' ? consoleLog : jsonLog)(settings.level, { write });
}

function loopbackUrl(port: number, flagPrefix: '' | 'peer-'): string {
  const { flags } = order;
  const isSecured = flags[`${flagPrefix}cert-file`] || flags[`${flagPrefix}auto-tls`] === 'true';
  return `${isSecured ? 'https' : 'http'}://127.0.0.1:${port}`;
}

function configOf(clientPort: number, peerPort: number) {
  const clients = loopbackUrl(clientPort, '');
  const peers = loopbackUrl(peerPort, 'peer-');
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
  if (command.kind === 'config') return command;
  // The first line is the cause; the usage text follows it.
  const cause = command.kind === 'refused' ? command.message.split('\n')[0] : undefined;
  throw new Error(cause ?? `--${command.kind} starts no member`);
}

/** Both ports stay bound until both are chosen, so that they differ. */
async function freePorts(): Promise<{ readonly client: number; readonly peer: number }> {
  await using client = createServer();
  await using peer = createServer();
  return { client: await bind(client), peer: await bind(peer) };
}

async function bind(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

function takenPort(error: unknown): number | undefined {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code, port } = at as NodeJS.ErrnoException & { readonly port?: number };
    if (code === 'EADDRINUSE') return port;
  }
  return undefined;
}
