import * as z from 'zod';
import { durationMs } from '../base/text/duration.ts';
import { quantityComplaint, quantityValue } from '../base/text/quantity.ts';
import { readOnlyFlags } from '../command-line/read-flags.ts';
import { omitUndefined } from './api/schema.ts';
import { defaultWaits } from './core/limits.ts';

/** The settings of `etcd-ts operator`; frozen once parsed. */
export type OperatorConfig = ReturnType<typeof configOf>;

/** An empty `host` means every address of the machine. */
export type ListenAddress = { readonly host: string; readonly port: number };

export type ParsedOperatorConfig =
  | { readonly kind: 'config'; readonly config: OperatorConfig }
  | { readonly kind: 'help' }
  | { readonly kind: 'refused'; readonly message: string };

/** `usage` has the flag's name and a name for its value. `read` parses the flag's text. */
function flag<T>(usage: string, initial: string, read: z.ZodType<T>, about: string) {
  const [name = '', value] = usage.split(' ');
  // Unlike pflag's booleans, these flags may have their value as the next argument.
  const alone = value === 'BOOL' && { whenAlone: 'true' };
  return { name, usage, type: 'text', initial, read, about, ...alone } as const;
}

/**
 * Declares a flag for a waiting time. The wait must end well before the deadline of the change that
 * waits (`phaseMsMax`), and before the shortest certificate expires.
 */
function waitFlag(name: string, initialMs: number, about: string) {
  const refusal = 'must be a duration from 1s to 5m';
  const read = text
    .transform(durationMs)
    .pipe(z.number(refusal).min(1_000, refusal).max(300_000, refusal));
  const initial = `${initialMs / 1_000}s`;
  return flag(`${name} DURATION`, initial, read, `${about} (default: ${initial})`);
}

const text = z.string();
const boolean = z.enum(['true', 'false'], 'must be true or false').transform((is) => is === 'true');
const names = text.transform((all) => all.split(',').flatMap((name) => name.trim() || []));
const count = text.regex(/^[1-9]\d*$/, 'must be a whole number, at least 1').transform(Number);
const level = z.enum(['debug', 'info', 'warn', 'error'], 'must be debug, info, warn or error');
const image = text.min(1, 'is required: it names the default image of members');
const quantity = text
  .refine((one) => one === '' || quantityValue(one) !== undefined, {
    error: quantityComplaint,
  })
  .transform((one) => one || undefined);
/** The address `0` parses to undefined, which means that nothing is served. */
const address = text
  .refine((one) => one === '0' || parseAddress(one), 'must be HOST:PORT, :PORT or 0')
  .transform(parseAddress);

const flags = {
  watchNamespaces: {
    ...flag(
      'watch-namespace NAMES',
      '',
      names,
      'namespaces to manage, separated by commas (default: all); also --namespace',
    ),
    alias: 'namespace',
  },
  defaultImage: flag(
    'default-image IMAGE',
    '',
    image,
    'image of members whose cluster names none; required',
  ),
  cpu: flag('default-cpu-request CPU', '', quantity, 'for members of new clusters (default: none)'),
  memory: flag(
    'default-memory-request BYTES',
    '',
    quantity,
    'for members of new clusters (default: none)',
  ),
  copiesMax: flag(
    'max-concurrent-copies N',
    '20',
    count,
    'clusters that add a member at once (default: 20)',
  ),
  endpointSyncMs: waitFlag(
    'endpoint-sync-wait',
    defaultWaits.endpointSyncMs,
    'time for clients to learn of a new voter',
  ),
  secretSyncMs: waitFlag(
    'secret-sync-wait',
    defaultWaits.secretSyncMs,
    'time for kubelets to refresh a mounted Secret',
  ),
  fastFailover: flag(
    'fast-failover BOOL',
    'true',
    boolean,
    'call ForgetLeader on the survivors of a dead leader (default: true)',
  ),
  assignedUserIds: flag(
    'assigned-user-ids BOOL',
    'false',
    boolean,
    'pods of new clusters name no user or group ID, as OpenShift requires',
  ),
  leaderElect: flag(
    'leader-elect BOOL',
    'false',
    boolean,
    'act only while holding the Lease; needed for more than one operator pod',
  ),
  leaderElectionNamespace: flag(
    'leader-election-namespace NAME',
    '',
    text,
    "namespace of the Lease (default: the operator's own)",
  ),
  leaderElectionName: flag(
    'leader-election-name NAME',
    'etcd-ts-operator',
    text,
    'name of the Lease (default: etcd-ts-operator)',
  ),
  sharedLeaseNamespace: flag(
    'shared-lease-namespace NAME',
    '',
    text,
    'namespace of a Lease that all operators for all namespaces share (default: none)',
  ),
  metricsAddress: flag(
    'metrics-address HOST:PORT',
    ':8080',
    address,
    'where /metrics is served, and the page on loopback (default: :8080); 0 serves none',
  ),
  healthAddress: flag(
    'health-address HOST:PORT',
    ':8081',
    address,
    'where /healthz and /readyz are served (default: :8081); 0 serves none',
  ),
  kubeconfig: flag(
    'kubeconfig FILE',
    '',
    text,
    "default: KUBECONFIG, ~/.kube/config, or the pod's service account",
  ),
  logLevel: flag('log-level LEVEL', 'info', level, 'debug, info, warn or error (default: info)'),
};

type Settings = { [Key in keyof typeof flags]: z.output<(typeof flags)[Key]['read']> };

const prefix = 'ETCD_TS_OPERATOR_';

export const operatorUsage = `usage: etcd-ts operator [flags]

Looks after the EtcdClusters of a Kubernetes cluster: the current kubeconfig's, or the one whose pod
this is. Every flag can be given as a variable, too: --default-image as ${prefix}DEFAULT_IMAGE.

${Object.values(flags)
  .map(({ usage, about }) => `  --${usage.padEnd(32)} ${about}`)
  .join('\n')}
`;

/** A flag overrides its environment variable, which overrides the default. */
export function parseOperatorConfig(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ParsedOperatorConfig {
  const typed = readOnlyFlags(Object.values(flags), argv);
  if ('kind' in typed) return typed;
  const problems: string[] = [];
  const settings = Object.entries(flags).map(([key, { name, initial, read }]) => {
    const variable = environment[`${prefix}${name.toUpperCase().replaceAll('-', '_')}`];
    const { data, error } = read.safeParse(typed.typed(name).at(-1) ?? variable ?? initial);
    if (error) problems.push(`--${name} ${error.issues[0]?.message}`);
    return [key, data];
  });
  if (problems.length > 0) return { kind: 'refused', message: problems.join('; ') };
  return { kind: 'config', config: configOf(Object.fromEntries(settings) as Settings) };
}

function configOf({ cpu, memory, ...settings }: Settings) {
  const defaultRequests = omitUndefined({ cpu, memory }) as Readonly<Record<string, string>>;
  return Object.freeze({ ...settings, defaultRequests });
}

/** `host:port`, `[v6]:port`, or `:port`. */
function parseAddress(text: string): ListenAddress | undefined {
  const found = /^(?:\[([0-9a-fA-F:.]+)\]|([^:[\]]*)):(\d{1,5})$/.exec(text);
  if (found === null) return undefined;
  const port = Number(found[3]);
  return port > 65_535 ? undefined : { host: found[1] ?? found[2] ?? '', port };
}
