/** The selected program and its arguments. */
export type CommandChoice = {
  readonly command: string | undefined;
  readonly args: readonly string[];
};

/** Maps the names of etcd's programs to our equivalent commands. */
const namesakes: Readonly<Record<string, string>> = {
  etcd: 'server',
  etcdctl: 'ctl',
  etcdutl: 'etcdutl',
};
const ownFlags: readonly string[] = ['--help', '-h', '--version'];

/**
 * `calledAs` is the name that the program was started by. Manifests and compose files that were
 * written for etcd pass either `etcd` or `/usr/local/bin/etcd` as the first argument, or only
 * flags. Each of these starts the server.
 */
export function chooseCommand(
  calledAs: string | undefined,
  argv: readonly string[],
): CommandChoice {
  const namesake = namesakes[baseName(calledAs ?? '')];
  if (namesake !== undefined) return { command: namesake, args: argv };
  const [first, ...args] = argv;
  if (first === undefined || ownFlags.includes(first)) return { command: first, args };
  if (first.startsWith('-')) return { command: 'server', args: argv };
  const name = baseName(first);
  if (name === 'etcd-ts') return chooseCommand(undefined, args);
  return { command: namesakes[name] ?? first, args };
}

function baseName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
