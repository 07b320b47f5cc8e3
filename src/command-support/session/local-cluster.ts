/** Finds the cluster that `etcd-ts up` runs in this folder, using its status.json. */
import { readFileSync } from 'node:fs';
import { invocationCommand } from '../../base/system/invocation-command.ts';
import { isRunning, type ProcessIdentity } from '../../base/system/process-identity.ts';
import { inShell } from '../../base/text/in-shell.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { globalFlags } from './global-flags.ts';

const localStatusFile = '.etcd-ts/status.json';

export type RunningCluster = {
  readonly kind: 'running';
  /** Empty while there are no members, as in the middle of a restore. */
  readonly endpoints: readonly string[];
  /** What `up` is doing to the members, or why that has stalled. */
  readonly progress?: string;
  /** Why the manifest, or a part of it, is not in effect. */
  readonly unapplied?: readonly string[];
  /**
   * The credential files and a client command that uses them; undefined if the cluster needs no
   * credentials.
   */
  readonly client?: {
    readonly cacert?: string;
    readonly cert?: string;
    readonly key?: string;
    readonly user?: string;
    readonly passwordFile?: string;
    readonly command?: string;
  };
};

/** `start` is the shell command that restarts the cluster from this folder. */
type StoppedCluster = {
  readonly kind: 'stopped';
  readonly name: string;
  readonly start: string;
};

type Recorded = Partial<ProcessIdentity> & {
  readonly phase?: string;
  readonly cluster?: string;
  readonly folder?: string;
  readonly command?: string;
} & Partial<Omit<RunningCluster, 'kind'>>;

/** Returns undefined if there is no status file or its format is unknown. */
export function maybeLocalCluster(): RunningCluster | StoppedCluster | undefined {
  const recorded = maybeRecorded();
  if (!Array.isArray(recorded?.endpoints)) return undefined;
  const { phase, endpoints, client, unapplied, progress, pid, startTime = '' } = recorded;
  // A killed `up` cannot update the file. Its members exit soon after it.
  const isKilled = typeof pid === 'number' && isRunning({ pid, startTime }) === false;
  if (phase === 'Stopped' || isKilled) {
    return { kind: 'stopped', name: recorded.cluster ?? '', start: startOf(recorded) };
  }
  return {
    kind: 'running',
    endpoints,
    ...(client && { client }),
    ...(typeof progress === 'string' && { progress }),
    ...(Array.isArray(unapplied) && { unapplied }),
  };
}

function maybeRecorded(): Recorded | null {
  try {
    return JSON.parse(readFileSync(localStatusFile, 'utf8')) as Recorded | null;
  } catch {
    return null;
  }
}

function startOf({ command, folder }: Recorded): string {
  const here = process.cwd();
  if (command === undefined) return `${invocationCommand(process, here).join(' ')} up -f FILE`;
  return folder === undefined || folder === here ? command : `cd ${inShell(folder)} && ${command}`;
}

/** The warning that the local cluster is stopped, so a different cluster may respond. */
export function stoppedWarning({ name, start }: StoppedCluster): string {
  return `the cluster ${name} of this folder is stopped; to start it: ${start}`;
}

/** Whether a flag or a variable says which cluster is meant. */
export function isClusterSpecified(flags: FlagValues): boolean {
  return flags.isGiven('endpoints') || flags.isGiven('discovery-srv');
}

const securing = ['cacert', 'cert', 'key', 'insecure-skip-tls-verify'];
const logins = ['user', 'password', 'auth-jwt-token'];

/**
 * Defaults the flags to this folder's cluster. Explicit endpoints and credentials take precedence.
 * Returns a warning if the cluster is stopped, because the default address may then reach a
 * different cluster.
 */
export function useLocalCluster(flags: FlagValues): string | undefined {
  if (isClusterSpecified(flags)) return undefined;
  const found = maybeLocalCluster();
  if (found === undefined) return undefined;
  if (found.kind === 'stopped') return stoppedWarning(found);
  if (found.endpoints.length === 0) return undefined;
  const { cacert, cert, key, user, passwordFile } = found.client ?? {};
  const assume = (name: string, text: string | undefined): void => {
    const flag = globalFlags.find((one) => one.name === name);
    if (flag !== undefined && text !== undefined) flags.assume(flag, text);
  };
  assume('endpoints', found.endpoints.join(','));
  if (!securing.some((name) => flags.isGiven(name))) {
    assume('cacert', cacert);
    assume('cert', cert);
    assume('key', key);
  }
  if (passwordFile !== undefined && !logins.some((name) => flags.isGiven(name))) {
    assume('user', user);
    assume('password', textOf(passwordFile));
  }
  return undefined;
}

function textOf(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return undefined; // The user is prompted instead.
  }
}
