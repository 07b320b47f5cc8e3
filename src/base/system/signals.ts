/** Handles signals as a Go program does. By default Node.js would exit, or open its debugger. */
const unheeded = [
  'SIGUSR1',
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGXCPU',
  ...(process.platform === 'linux' ? ['SIGIO', 'SIGPWR'] : []),
];

/** Node.js forgets that it was started with SIGHUP ignored, as by nohup. bin/etcd-ts tells us. */
const ignoresHangUp = process.env['ETCDTS_IGNORE_SIGHUP'] !== undefined;

/** The signals that end the process unless it handles them. */
export const endSignals: readonly NodeJS.Signals[] = ignoresHangUp
  ? ['SIGINT', 'SIGTERM']
  : ['SIGINT', 'SIGTERM', 'SIGHUP'];

export function handleSignalsLikeEtcd(): void {
  if (process.platform === 'win32') return;
  for (const name of [...unheeded, ...(ignoresHangUp ? ['SIGHUP'] : [])])
    process.on(name, () => {});
  // By default this signal writes a core file, with all keys and values that are in memory.
  process.on('SIGQUIT', () => {
    process.stderr.write('SIGQUIT: quit\n');
    process.exit(2);
  });
}
