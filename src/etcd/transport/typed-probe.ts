/**
 * Images without curl send their probes with `echo -e`, whose lines may end in a bare line feed.
 * Go's server accepts that, and Node's parser does not. A lenient parser would let requests be
 * smuggled past a proxy. So the line ends are repaired only if the probe is all that the connection
 * has sent, and the connection is closed after the answer.
 */
const probeLine = /^(GET|HEAD) \/(health|livez|readyz|metrics|version)\b\S* HTTP\/1\.[01]\r?\n/;
const probeBytesMax = 1_024;

/**
 * Returns a connection's first bytes, repaired if needed, or undefined if a probe is incomplete.
 */
export function mendTypedProbe(bytes: Buffer): Buffer | undefined {
  if (bytes.length > probeBytesMax) return bytes;
  const text = bytes.toString('latin1');
  if (!probeLine.test(text)) return bytes;
  const end = /\r?\n\r?\n/.exec(text);
  if (end === null) return undefined;
  const head = text.slice(0, end.index);
  const isAlone = /^[\r\n]*$/.test(text.slice(end.index));
  if (!isAlone || !/[^\r]\n/.test(head + end[0])) return bytes;
  return Buffer.from([...head.split(/\r?\n/), 'Connection: close', '', ''].join('\r\n'), 'latin1');
}
