import { isIP } from 'node:net';

/** Whether the host is an IP address rather than a name. */
export function isAddress(host: string): boolean {
  return isIP(host) !== 0;
}

const mappedPrefix = Buffer.from('00000000000000000000ffff', 'hex');

/** Encodes an address for a certificate: 4 bytes for IPv4 (even if IPv6-mapped), otherwise 16. */
export function ipBytes(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split('.').map(Number));
  const bytes = ipv6Bytes(address);
  return bytes.subarray(0, 12).equals(mappedPrefix) ? bytes.subarray(12) : bytes;
}

export function ipText(bytes: Buffer): string {
  if (bytes.length === 16 && bytes.subarray(0, 12).equals(mappedPrefix)) {
    return bytes.subarray(12).join('.');
  }
  if (bytes.length !== 16) return bytes.join('.');
  const groups = bytes.toString('hex').match(/.{4}/g) ?? [];
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1);
}

function ipv6Bytes(address: string): Buffer {
  // The URL parser writes addresses in one form: hex groups, at most one "::".
  const text = new URL(`http://[${address}]`).hostname.slice(1, -1);
  const [head = '', tail] = text.split('::');
  const groups = (part: string | undefined): number[] =>
    part === undefined || part === '' ? [] : part.split(':').map((group) => parseInt(group, 16));
  const front = groups(head);
  const back = groups(tail);
  const zeros = Array.from({ length: 8 - front.length - back.length }, () => 0);
  return Buffer.from([...front, ...zeros, ...back].flatMap((group) => [group >>> 8, group & 0xff]));
}
