import { existsSync } from 'node:fs';
import { rm, rmdir, stat } from 'node:fs/promises';
import type { ListenOptions, Server } from 'node:net';
import { dirname } from 'node:path';
import type { ListenAddress } from '../config/urls.ts';

/**
 * Resolves when the server listens, or rejects with etcd's message. An existing file at a socket's
 * path is replaced, because a killed server leaves its socket behind. Closing the server removes
 * the file.
 *
 * As in etcd, `0.0.0.0` includes the IPv6 addresses; otherwise an IPv6-only pod would be
 * unreachable.
 */
export async function listenOn(server: Server, address: ListenAddress): Promise<void> {
  if (address.kind === 'unix') {
    await removeStale(address.path);
    return bind(server, address, { path: address.path });
  }
  const { host, port } = address;
  const shared = { port, reusePort: address.isShared === true };
  if (host !== '0.0.0.0') return bind(server, address, { ...shared, host });
  try {
    await bind(server, address, { ...shared, host: '::' });
  } catch (error) {
    if (!hasNoIpv6(error)) throw error;
    await bind(server, address, { ...shared, host });
  }
}

/** The kernel has no IPv6, or it is switched off. */
function hasNoIpv6(error: unknown): boolean {
  const code = ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code ?? '';
  return code === 'EAFNOSUPPORT' || code === 'EADDRNOTAVAIL';
}

async function bind(server: Server, address: ListenAddress, options: ListenOptions): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const failed = (cause: NodeJS.ErrnoException): void => {
      const reason = bindReasons[bindCode(cause, address)] ?? cause.message;
      reject(new Error(`listen ${addressText(address)}: bind: ${reason}`, { cause }));
    };
    server.once('error', failed);
    server.listen(options, () => {
      server.off('error', failed);
      // A failed accept, for example for lack of descriptors, also emits `error`.
      server.on('error', () => {});
      resolve();
    });
  });
}

export function addressText(address: ListenAddress): string {
  if (address.kind === 'unix') return `unix ${address.path}`;
  const { host, port } = address;
  return `tcp ${host.includes(':') ? `[${host}]` : host}:${port}`;
}

async function removeStale(path: string): Promise<void> {
  try {
    if ((await stat(path).catch(() => undefined))?.isDirectory()) await rmdir(path);
    else await rm(path, { force: true });
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? '';
    const reason = bindReasons[code] ?? (cause as Error).message;
    throw new Error(`remove ${path}: ${reason}`, { cause });
  }
}

/** libuv reports EACCES when a socket's directory is missing. */
function bindCode({ code = '' }: NodeJS.ErrnoException, address: ListenAddress): string {
  if (code !== 'EACCES' || address.kind !== 'unix') return code;
  return existsSync(dirname(address.path)) ? code : 'ENOENT';
}

const bindReasons: Readonly<Record<string, string>> = {
  EADDRINUSE: 'address already in use',
  EADDRNOTAVAIL: 'cannot assign requested address',
  EACCES: 'permission denied',
  EINVAL: 'invalid argument',
  ENOENT: 'no such file or directory',
  ENOTDIR: 'not a directory',
  ENOTEMPTY: 'directory not empty',
  EPERM: 'operation not permitted',
  EROFS: 'read-only file system',
};
