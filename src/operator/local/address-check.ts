import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { basename } from 'node:path';
import { MemberClient } from '../member-client/member-client.ts';
import { type MemberUrls, probesOf } from './loopback-addresses.ts';
import { maybeRunningProcess, recordFileOf } from './process-record.ts';

/** The LISTEN state in /proc/net/tcp. */
const LISTENING = '0A';
const COMMAND_LENGTH_MAX = 100;
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Describes any other process on the members' ports; undefined if all are free. This runs before
 * any start, because the addresses could otherwise lead to an unrelated etcd.
 */
export async function addressConflict(
  dir: string,
  places: readonly MemberUrls[],
): Promise<string | undefined> {
  for (const place of places) {
    // A process that an earlier `etcd-ts up` has left for this member is no conflict, because it is
    // stopped before the member starts.
    const leftover = maybeRunningProcess(recordFileOf(dir, place.name));
    for (const url of new Set([place.clientUrl, place.peerUrl, probesOf(place)])) {
      const conflict = await portConflict(place.name, url, leftover);
      if (conflict !== undefined) return conflict;
    }
  }
  return undefined;
}

/**
 * Like `addressConflict`, for one port. If the system does not name the listener, it is assumed to
 * be `leftover`, if that is given.
 */
export async function portConflict(
  memberName: string,
  url: string,
  leftover?: number,
): Promise<string | undefined> {
  const { hostname, port } = new URL(url);
  if (await isFree(hostname, Number(port))) return undefined;
  const pid = maybeListener(Number(port));
  if (leftover !== undefined && (pid === undefined || pid === leftover)) return undefined;
  const holder = pid === undefined ? '' : ` by process ${pid} (${describeProcess(pid)})`;
  const clusterId = await maybeClusterAt(url);
  const etcd = clusterId === undefined ? '' : `, an etcd of cluster ${clusterId.toString(16)}`;
  return `port ${port}, which ${memberName} needs, is in use${holder}${etcd}`;
}

/** Whether the port is free right now; another process may still take it afterwards. */
async function isFree(host: string, port: number): Promise<boolean> {
  if (!(await canListen(host, port))) return false;
  // macOS and BSD allow a listener on one address beside another listener on all addresses.
  return process.platform === 'linux' || !(await canConnect(host, port));
}

function canConnect(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(true)).on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}

function canListen(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Finds the process that listens on a TCP port. Other users' processes may be hidden. */
function maybeListener(port: number): number | undefined {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const sockets = ['/proc/net/tcp', '/proc/net/tcp6']
    .flatMap((file) => inProc(() => readFileSync(file, 'utf8').split('\n')))
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[1]?.endsWith(suffix) === true && fields[3] === LISTENING)
    .map((fields) => `socket:[${fields[9]}]`);
  if (sockets.length === 0) return undefined;
  const openFiles = (pid: number) =>
    inProc(() => readdirSync(`/proc/${pid}/fd`)).flatMap((fd) =>
      inProc(() => [readlinkSync(`/proc/${pid}/fd/${fd}`)]),
    );
  return inProc(() => readdirSync('/proc'))
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .find((pid) => openFiles(pid).some((file) => sockets.includes(file)));
}

/** Returns a short command line without directories: `etcd --name mine`. */
function describeProcess(pid: number): string {
  const words = inProc(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0'));
  const plain = words.map((word) => (word.startsWith('/') ? basename(word) : word)).join(' ');
  const printable = plain.replace(/[^\x20-\x7e]/g, '?').trim();
  return printable.length <= COMMAND_LENGTH_MAX
    ? printable
    : `${printable.slice(0, COMMAND_LENGTH_MAX)}…`;
}

/** Finds nothing on another system, without permission, or once the process has ended. */
function inProc(read: () => readonly string[]): readonly string[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/** Returns the id of the cluster at a client URL; undefined if the server is not etcd. */
async function maybeClusterAt(clientUrl: string): Promise<bigint | undefined> {
  const client = new MemberClient(clientUrl);
  const status = await client.status().catch(() => undefined);
  client.close();
  return status?.header?.clusterId;
}
