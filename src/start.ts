/**
 * The entry point of an installed etcd-ts. An old Node.js gets a clear message instead of a syntax
 * error, so this file has no static imports and uses only syntax that Node.js 14 knows.
 */
const leastNode = [22, 13] as const;

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < leastNode[0] || (major === leastNode[0] && minor < leastNode[1])) {
  const needed = leastNode.join('.');
  process.stderr.write(`etcd-ts: needs Node.js ${needed} or newer, not ${process.version}\n`);
  process.exitCode = 1;
} else {
  silenceExperiments();
  await import('./cli.ts');
}

/** Hides older versions' warnings about features (SQLite) that are stable in Node.js 26. */
function silenceExperiments(): void {
  const emit = process.emitWarning.bind(process) as (...args: readonly unknown[]) => void;
  process.emitWarning = (...args: readonly unknown[]): void => {
    if (args[1] !== 'ExperimentalWarning') emit(...args);
  };
}
