/** The flags that every command accepts, and their `ETCDCTL_` variables. */
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { exitCodes, Failure } from '../failure.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

export const globalFlags: readonly Flag[] = [
  {
    name: 'auth-jwt-token',
    type: 'text',
    about: 'JWT to use instead of a user and password',
  },
  { name: 'cacert', type: 'text', about: 'CA file for verifying server certificates' },
  { name: 'cert', type: 'text', about: 'Client certificate file' },
  {
    name: 'command-timeout',
    type: 'duration',
    initial: '5s',
    about: 'Timeout for short-running commands',
  },
  { name: 'debug', type: 'bool', about: 'Print the effective settings' },
  { name: 'dial-timeout', type: 'duration', initial: '2s', about: 'Timeout for logging in' },
  {
    name: 'discovery-srv',
    short: 'd',
    type: 'text',
    about: 'Domain whose SRV records name the endpoints',
  },
  {
    name: 'discovery-srv-name',
    type: 'text',
    about: 'Suffix of the service name in SRV records',
  },
  {
    name: 'endpoints',
    type: 'list',
    initial: '127.0.0.1:2379',
    about: 'Comma-separated member endpoints',
  },
  { name: 'hex', type: 'bool', about: 'Print keys, values and ids in hexadecimal' },
  {
    name: 'insecure-discovery',
    type: 'bool',
    initial: 'true',
    about: 'Use endpoints without TLS from SRV records too',
  },
  {
    name: 'insecure-skip-tls-verify',
    type: 'bool',
    about: 'Skip server certificate verification (for tests only)',
  },
  {
    name: 'insecure-transport',
    type: 'bool',
    initial: 'true',
    about: 'Use plaintext unless another setting requires TLS',
  },
  {
    name: 'keepalive-time',
    type: 'duration',
    initial: '2s',
    about: 'Interval between pings on an idle connection',
  },
  {
    name: 'keepalive-timeout',
    type: 'duration',
    initial: '6s',
    about: 'Timeout for a ping',
  },
  { name: 'key', type: 'text', about: 'File with the private key of --cert' },
  {
    name: 'max-recv-bytes',
    type: 'integer',
    about: 'Maximum response size (0: unlimited)',
  },
  {
    name: 'max-request-bytes',
    type: 'integer',
    about: 'Maximum request size (0: 2 MiB)',
  },
  { name: 'password', type: 'text', about: 'Password of --user' },
  { name: 'user', type: 'text', about: 'Name, or name:password, to log in with' },
  {
    name: 'write-out',
    short: 'w',
    type: 'text',
    initial: 'simple',
    about: 'Output format (fields, json, protobuf, simple, table)',
  },
];

/** `ETCDCTL_` variables that have no matching flag. */
const otherVariables: ReadonlySet<string> = new Set([
  'ETCDCTL_WATCH_KEY',
  'ETCDCTL_WATCH_RANGE_END',
]);

/**
 * Applies environment variables and returns warnings. As in etcdctl, a setting given both as a flag
 * and as a variable is rejected as ambiguous.
 */
export function applyEnvironment(
  flags: FlagValues,
  known: readonly Flag[],
  environment: Environment,
): readonly string[] {
  const warnings: string[] = [];
  const variables = new Map(known.map((flag) => [variableOf(flag), flag]));
  for (const [variable, text = ''] of Object.entries(environment)) {
    if (!variable.startsWith('ETCDCTL_') || otherVariables.has(variable)) continue;
    const flag = variables.get(variable);
    if (flag === undefined) {
      // ETCDCTL_API=3 is common in runbooks and harmless, so it gets no warning.
      if (variable !== 'ETCDCTL_API' || text !== '3') warnings.push(`${variable}: no such option`);
    } else if (flags.isGiven(flag.name)) {
      const words = `--${flag.name} and ${variable} are both given: unset one of them`;
      throw new Failure(exitCodes.error, words);
    } else if (text !== '') {
      const error = flags.set(flag, text);
      if (error !== undefined) warnings.push(`${variable} is not used: ${error}`);
    }
  }
  return warnings;
}

export function variableOf({ name }: Flag): string {
  return `ETCDCTL_${name.toUpperCase().replaceAll('-', '_')}`;
}
