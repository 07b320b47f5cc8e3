import { relative, resolve } from 'node:path';
import { invocationCommand } from '../../base/system/invocation-command.ts';
import { inShell } from '../../base/text/in-shell.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { readOnlyFlags } from '../../command-line/read-flags.ts';

export const upUsage = `usage: etcd-ts up -f FILE [flags]

Runs the EtcdCluster of a manifest on this machine: every member is a process on loopback.
The same reconcile and failover code as in Kubernetes keeps it at its wanted state.

  -f FILE         the manifest, - for standard input; while this runs, a changed spec.size in the
                  file scales the cluster
  -d, --detach    in the background: answers when the cluster serves; "etcd-ts down" stops it
  --name NAME     which EtcdCluster, when the file has several
  --dir DIR       where data, logs and status.json go (default: .etcd-ts)
  --port PORT     client port of the first member (default: 2379); the next members use PORT+10, …
  --no-failover   no fast failover: a dead leader costs an election timeout

A manifest for three members:

  apiVersion: etcd-ts.dev/v1alpha1
  kind: EtcdCluster
  metadata: { name: main }
  spec: { size: 3 }
`;

export type UpOptions = {
  readonly file: string;
  /** Selects one EtcdCluster if the file has several. */
  readonly name: string | undefined;
  readonly dir: string;
  readonly basePort: number;
  readonly failover: boolean;
  readonly isDetached: boolean;
};

type Parsed =
  | { readonly kind: 'options'; readonly options: UpOptions }
  | { readonly kind: 'help' }
  | { readonly kind: 'refused'; readonly message: string };

const defaultDir = '.etcd-ts';
const defaultPort = 2379;
/** Leaves room for the ports of a hundred members. */
const BASE_PORT_MAX = 64_000;

export const dirFlag: Flag = { name: 'dir', type: 'text', initial: defaultDir };
const flags: readonly Flag[] = [
  dirFlag,
  { name: 'file', short: 'f', type: 'text' },
  { name: 'detach', short: 'd', type: 'bool' },
  { name: 'name', type: 'text' },
  { name: 'port', type: 'text', initial: String(defaultPort) },
  { name: 'no-failover', type: 'bool' },
];

export function parseUpArguments(argv: readonly string[]): Parsed {
  const read = readOnlyFlags(flags, argv);
  if ('kind' in read) return read;
  if (!read.isGiven('file'))
    return { kind: 'refused', message: 'a manifest is required: name it with -f' };
  const basePort = Number(read.text('port'));
  if (!Number.isInteger(basePort) || basePort < 1 || basePort > BASE_PORT_MAX) {
    return { kind: 'refused', message: `--port must be a number from 1 to ${BASE_PORT_MAX}` };
  }
  const options = {
    file: read.text('file'),
    name: read.typed('name').at(-1),
    dir: resolve(read.text('dir')),
    basePort,
    failover: !read.isOn('no-failover'),
    isDetached: read.isOn('detach'),
  };
  return { kind: 'options', options };
}

/** The shell command that repeats this `etcd-ts up` from the folder `from`. */
export function upCommand(options: UpOptions, from: string): string {
  return typed(upArguments(options, from), from);
}

/** The shell command that stops the `etcd-ts up` that runs in `dir`. */
export function downCommand(dir: string, from: string): string {
  return typed(['down', ...dirArguments(dir, from)], from);
}

function typed(words: readonly string[], from: string): string {
  return [...invocationCommand(process, from), ...words].map(inShell).join(' ');
}

/** Converts the options back into `etcd-ts` arguments. */
export function upArguments(options: UpOptions, from: string): readonly string[] {
  const { file, name, dir, basePort, failover, isDetached } = options;
  return [
    'up',
    ...(isDetached ? ['-d'] : []),
    '-f',
    file,
    ...(name === undefined ? [] : ['--name', name]),
    ...dirArguments(dir, from),
    ...(basePort === defaultPort ? [] : ['--port', String(basePort)]),
    ...(failover ? [] : ['--no-failover']),
  ];
}

/** `--dir DIR`, where it is needed. */
function dirArguments(dir: string, from: string): readonly string[] {
  if (dir === resolve(from, defaultDir)) return [];
  const near = relative(from, dir);
  return ['--dir', near === '' || near.startsWith('..') ? dir : near];
}
