import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename } from 'node:path';
import { MemberClient } from '../member-client/member-client.ts';

/** The LISTEN state in /proc/net/tcp. */
const LISTENING = '0A';
const COMMAND_LENGTH_MAX = 100;

/** Whether the port is free right now; another process may still take it afterwards. */
export function canListen(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Finds the process that listens on a TCP port. Other users' processes may be hidden. */
export function maybeListener(port: number): number | undefined {
  const inodes = ['/proc/net/tcp', '/proc/net/tcp6'].flatMap((file) => listeningInodes(file, port));
  if (inodes.length === 0) return undefined;
  const sockets = new Set(inodes.map((inode) => `socket:[${inode}]`));
  return listed('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .find((pid) => listed(`/proc/${pid}/fd`).some((fd) => sockets.has(linkOf(pid, fd))));
}

/** Returns a short command line without directories: `etcd --name mine`. */
export function describeProcess(pid: number): string {
  const words = textOf(`/proc/${pid}/cmdline`).split('\0');
  const plain = words.map((word) => (word.startsWith('/') ? basename(word) : word)).join(' ');
  const printable = plain.replace(/[^\x20-\x7e]/g, '?').trim();
  return printable.length <= COMMAND_LENGTH_MAX
    ? printable
    : `${printable.slice(0, COMMAND_LENGTH_MAX)}…`;
}

/** Returns the id of the cluster at a client URL; undefined if the server is not etcd. */
export async function maybeClusterAt(clientUrl: string): Promise<bigint | undefined> {
  const client = new MemberClient(clientUrl);
  try {
    return (await client.status()).header?.clusterId;
  } catch {
    return undefined;
  } finally {
    client.close();
  }
}

function listeningInodes(file: string, port: number): readonly string[] {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return textOf(file)
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[1]?.endsWith(suffix) === true && fields[3] === LISTENING)
    .flatMap((fields) => fields[9] ?? []);
}

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return ''; // Another system, or a process that has ended.
  }
}

function listed(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return []; // No permission to inspect it.
  }
}

function linkOf(pid: number, fd: string): string {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`);
  } catch {
    return '';
  }
}
