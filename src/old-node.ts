/**
 * This file must run on the old Node.js that it rejects, so it uses only syntax that Node.js 14
 * knows.
 */
const leastNode = [22, 13] as const;

/** What to tell the user if this Node.js is too old. */
export function oldNodeMessage(): string | undefined {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  if (major < leastNode[0] || (major === leastNode[0] && minor < leastNode[1]))
    return `etcd-ts: needs Node.js ${leastNode.join('.')} or newer, not ${process.version}`;
  // The first releases of Node.js 23 came out before 22.13, and lack node:sqlite. A build or a flag
  // can also leave it out.
  if (process.getBuiltinModule('node:module').isBuiltin('node:sqlite')) return undefined;
  const advice = 'use Node.js 22.13, 24 or newer, with SQLite enabled';
  return `etcd-ts: needs node:sqlite, which this Node.js ${process.version} lacks: ${advice}`;
}
