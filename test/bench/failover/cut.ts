/** Cuts a process off from a loopback network that belongs to this run alone. */
import { execFileSync } from 'node:child_process';

/** Call it first, in a new network namespace. Loopback's own rule moves behind those of a cut. */
export function prepareNetwork(): void {
  ip(['link set lo up', 'rule add pref 100 lookup local', 'rule del pref 0']);
}

/**
 * Prepares rules that drop every packet from or to the process's ports. No connection is closed or
 * refused, as after a power loss. Another rule skips them all, so that the cut is one step.
 */
export function prepareCut(pid: number): { cut(): void; heal(): void } {
  const sockets = execFileSync('ss', ['-Htanp'], { encoding: 'utf8' }).split('\n');
  const own = sockets.filter((line) => line.includes(`pid=${pid},`));
  const ports = new Set(own.map((line) => /:(\d+) /.exec(line)?.[1]));
  if (ports.size === 0) throw new Error(`process ${pid} has no sockets`);
  const rules = [...ports].flatMap((port) =>
    ['sport', 'dport'].map((end) => `pref 2 ${end} ${port} blackhole`),
  );
  ip(['pref 1 lookup local', ...rules].map((rule) => `rule add ${rule}`));
  return {
    cut: () => ip(['rule del pref 1']),
    heal: () => ip(rules.map((rule) => `rule del ${rule}`)),
  };
}

function ip(commands: readonly string[]): void {
  execFileSync('ip', ['-batch', '-'], { input: `${commands.join('\n')}\n` });
}
