/**
 * Sends datagrams to a Unix socket through the C library, because Node has no API for it. Every
 * failure returns `false` instead of throwing: the caller has a fallback.
 */
import { endianness } from 'node:os';
import { cFunction } from '../../../base/system/c-library.ts';

// Linux's numbers.
const AF_UNIX = 1;
const SOCK_DGRAM = 0x2;
const SOCK_CLOEXEC = 0x80000;
/** A full receiver must not block the event loop, and a closed one must not raise a signal. */
const MSG_DONTWAIT_NOSIGNAL = 0x4040;
const ADDRESS_BYTES_MAX = 108;

/**
 * Sends `text` from this process to a path or an abstract address (`@name`). Returns false if
 * Node.js cannot call the C library or the system call fails.
 */
export function sendDatagram(to: string, text: string): boolean {
  const address = socketAddress(to);
  if (address === undefined) return false;
  const [open, sendto, close] = [cFunction('socket'), cFunction('sendto'), cFunction('close')];
  if (open === undefined || sendto === undefined || close === undefined) return false;
  const socket = open(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return false;
  const message = Buffer.from(text);
  const { length } = message;
  const flags = MSG_DONTWAIT_NOSIGNAL;
  const sent = sendto(socket, message, BigInt(length), flags, address, address.length);
  close(socket);
  return Number(sent) === length;
}

/** `struct sockaddr_un`: a path ends in a zero, an abstract address begins with one. */
function socketAddress(to: string): Buffer | undefined {
  if (!to.startsWith('/') && !to.startsWith('@')) return undefined;
  const path = Buffer.from(to.startsWith('@') ? `\0${to.slice(1)}` : `${to}\0`);
  if (path.length > ADDRESS_BYTES_MAX) return undefined;
  const family = endianness() === 'LE' ? [AF_UNIX, 0] : [0, AF_UNIX];
  return Buffer.concat([Buffer.from(family), path]);
}
