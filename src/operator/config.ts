import type { LogLevel } from '../base/log.ts';
import { readOnlyFlags } from '../command-line/read-flags.ts';
import { quantityComplaint, quantityValue } from './api/quantity.ts';

/** The settings of `etcd-ts operator`; frozen once parsed. */
export type OperatorConfig = {
  /** Namespaces whose EtcdClusters are managed; empty means all of them. */
  readonly watchNamespaces: readonly string[];
  /** `repository:tag` for members of clusters that name no image of their own. */
  readonly defaultImage: string;
  readonly fastFailover: boolean;
  readonly assignedUserIds: boolean;
  /** The requests of new clusters' members, by resource. */
  readonly defaultRequests: Readonly<Record<string, string>>;
  readonly copiesMax: number;
  readonly leaderElect: boolean;
  /** Where the Lease lives; '' means the operator's own namespace. */
  readonly leaderElectionNamespace: string;
  readonly leaderElectionName: string;
  /** The namespace of the Lease that cluster-wide installations share; '' disables that Lease. */
  readonly sharedLeaseNamespace: string;
  /** undefined: not served. The two may be the same address. */
  readonly metricsAddress: ListenAddress | undefined;
  readonly healthAddress: ListenAddress | undefined;
  /** '' means: KUBECONFIG, ~/.kube/config, or the pod's own account, in this order. */
  readonly kubeconfig: string;
  readonly logLevel: LogLevel;
};

/** `host` '' is every address of the machine. */
export type ListenAddress = { readonly host: string; readonly port: number };

export type ParsedOperatorConfig =
  | { readonly kind: 'config'; readonly config: OperatorConfig }
  | { readonly kind: 'help' }
  | { readonly kind: 'refused'; readonly message: string };

type Environment = Readonly<Record<string, string | undefined>>;

/** `value` names the value in the usage text. */
function textFlag(name: string, value: string, initial: string, about: string) {
  return { name, value, type: 'text', initial, about } as const;
}

/** Unlike pflag's booleans, it may have its value as the next argument. */
function boolFlag(name: string, initial: string, about: string) {
  return { ...textFlag(name, 'BOOL', initial, about), whenAlone: 'true' };
}

const flags = [
  {
    ...textFlag(
      'watch-namespace',
      'NAMES',
      '',
      'namespaces to manage, separated by commas (default: all); also --namespace',
    ),
    alias: 'namespace',
  },
  textFlag('default-image', 'IMAGE', '', 'image of members whose cluster names none; required'),
  textFlag('default-cpu-request', 'CPU', '', 'for members of new clusters (default: none)'),
  textFlag('default-memory-request', 'BYTES', '', 'for members of new clusters (default: none)'),
  textFlag('max-concurrent-copies', 'N', '20', 'clusters that add a member at once (default: 20)'),
  boolFlag(
    'fast-failover',
    'true',
    'call ForgetLeader on the survivors of a dead leader (default: true)',
  ),
  boolFlag(
    'assigned-user-ids',
    'false',
    'pods of new clusters name no user or group ID, as OpenShift requires',
  ),
  boolFlag(
    'leader-elect',
    'false',
    'act only while holding the Lease; needed for more than one replica',
  ),
  textFlag(
    'leader-election-namespace',
    'NAME',
    '',
    "namespace of the Lease (default: the operator's own)",
  ),
  textFlag(
    'leader-election-name',
    'NAME',
    'etcd-ts-operator',
    'name of the Lease (default: etcd-ts-operator)',
  ),
  textFlag(
    'shared-lease-namespace',
    'NAME',
    '',
    'namespace of a Lease that all operators for all namespaces share (default: none)',
  ),
  textFlag(
    'metrics-address',
    'HOST:PORT',
    ':8080',
    'where /metrics is served (default: :8080); 0 serves none',
  ),
  textFlag(
    'health-address',
    'HOST:PORT',
    ':8081',
    'where /healthz and /readyz are served (default: :8081); 0 serves none',
  ),
  textFlag(
    'kubeconfig',
    'FILE',
    '',
    "default: KUBECONFIG, ~/.kube/config, or the pod's own account",
  ),
  textFlag('log-level', 'LEVEL', 'info', 'debug, info, warn or error (default: info)'),
];

const prefix = 'ETCD_TS_OPERATOR_';

export const operatorUsage = `usage: etcd-ts operator [flags]

Looks after the EtcdClusters of a Kubernetes cluster: the current kubeconfig's, or the one whose pod
this is. Every flag can be given as a variable, too: --default-image as ${prefix}DEFAULT_IMAGE.

${flags.map(({ name, value, about }) => `  --${`${name} ${value}`.padEnd(32)} ${about}`).join('\n')}
`;

/** A flag overrides its environment variable, which overrides the default. */
export function parseOperatorConfig(
  argv: readonly string[],
  environment: Environment,
): ParsedOperatorConfig {
  const read = readOnlyFlags(flags, argv);
  if ('kind' in read) return read;
  return validated(
    (name) => read.typed(name).at(-1) ?? environment[variableOf(name)] ?? read.text(name),
  );
}

function validated(text: (name: string) => string): ParsedOperatorConfig {
  const problems: string[] = [];
  const boolean = (name: string): boolean => {
    const value = text(name);
    if (value !== 'true' && value !== 'false') problems.push(`--${name} must be true or false`);
    return value === 'true';
  };
  const address = (name: string): ListenAddress | undefined => {
    const value = text(name);
    if (value === '0') return undefined;
    const parsed = parseAddress(value);
    if (parsed === undefined) problems.push(`--${name} must be HOST:PORT, :PORT or 0`);
    return parsed;
  };
  const requests = ['cpu', 'memory'].flatMap((resource) => {
    const name = `default-${resource}-request`;
    const value = text(name);
    if (value === '') return [];
    if (quantityValue(value) === undefined) problems.push(`--${name} ${quantityComplaint(value)}`);
    return [[resource, value] as const];
  });
  if (!/^[1-9]\d*$/.test(text('max-concurrent-copies')))
    problems.push('--max-concurrent-copies must be a whole number, at least 1');
  const logLevel = text('log-level');
  if (!isLogLevel(logLevel)) problems.push('--log-level must be debug, info, warn or error');
  if (text('default-image') === '') {
    problems.push('--default-image is required: which image do members run?');
  }
  const config: OperatorConfig = {
    watchNamespaces: text('watch-namespace').split(',').map(trimmed).filter(isNotEmpty),
    defaultImage: text('default-image'),
    fastFailover: boolean('fast-failover'),
    assignedUserIds: boolean('assigned-user-ids'),
    defaultRequests: Object.fromEntries(requests),
    copiesMax: Number(text('max-concurrent-copies')),
    leaderElect: boolean('leader-elect'),
    leaderElectionNamespace: text('leader-election-namespace'),
    leaderElectionName: text('leader-election-name'),
    sharedLeaseNamespace: text('shared-lease-namespace'),
    metricsAddress: address('metrics-address'),
    healthAddress: address('health-address'),
    kubeconfig: text('kubeconfig'),
    logLevel: isLogLevel(logLevel) ? logLevel : 'info',
  };
  if (problems.length > 0) return { kind: 'refused', message: problems.join('; ') };
  return { kind: 'config', config: Object.freeze(config) };
}

/** `host:port`, `[v6]:port`, or `:port`. */
function parseAddress(text: string): ListenAddress | undefined {
  const found = /^(?:\[([0-9a-fA-F:.]+)\]|([^:[\]]*)):(\d{1,5})$/.exec(text);
  if (found === null) return undefined;
  const port = Number(found[3]);
  return port > 65_535 ? undefined : { host: found[1] ?? found[2] ?? '', port };
}

function variableOf(name: string): string {
  return `${prefix}${name.toUpperCase().replaceAll('-', '_')}`;
}

function isLogLevel(text: string): text is LogLevel {
  return ['debug', 'info', 'warn', 'error'].includes(text);
}

function trimmed(text: string): string {
  return text.trim();
}

function isNotEmpty(text: string): boolean {
  return text !== '';
}
