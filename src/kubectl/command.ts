/** The type of a `kubectl etcd` command, and the dependencies that it is given. */
import type { Clock } from '../base/clock.ts';
import { printable } from '../base/text/printable.ts';
import type { CommandSyntax } from '../command-line/command-line.ts';
import type { Flag, FlagValues } from '../command-line/flag-values.ts';
import type { Surroundings } from '../command-support/session/session.ts';
import type { ApiVerbs } from '../operator/kubernetes-client/kubernetes-client.ts';

export type Kubernetes = {
  readonly context: string;
  readonly namespace: string;
  readonly api: ApiVerbs<'get' | 'list' | 'create' | 'mergePatch' | 'jsonPatch' | 'delete' | 'log'>;
  /** Resolves to a `unix:PATH` that leads to a pod's port for as long as the program runs. */
  readonly forward: (
    pod: string,
    port: number,
    onError: (why: string) => void,
    namespace?: string,
  ) => Promise<string>;
  /**
   * Runs a command, by default in a member's container. Resolves to its output, or rejects with its
   * error.
   */
  readonly exec: (
    pod: string,
    command: readonly string[],
    input: string,
    options?: { readonly container: string; readonly timeoutMs: number },
  ) => Promise<string>;
  /**
   * Runs a command whose output is too large to hold, and throws if it fails. Absent if kubectl is
   * not installed.
   */
  readonly execStream?: (
    pod: string,
    command: readonly string[],
    options: StreamOptions & { readonly container: string },
  ) => AsyncIterable<Uint8Array>;
  /** Runs `kubectl apply` as a server-side dry run. Absent if kubectl is not installed. */
  readonly dryRun?: (args: readonly string[], input: Uint8Array | string) => Promise<DryRunResult>;
};

export type StreamOptions = {
  readonly stop: AbortSignal;
  /** Gets each line of standard error. */
  readonly onLine: (line: string) => void;
};

/** `json` has the objects that were admitted, even if others were refused. */
export type DryRunResult = {
  readonly json: string;
  readonly warnings?: string;
  readonly error?: string;
};

export type Terminal = Surroundings & {
  readonly clock: Clock;
  /** Whether a person can answer a question. */
  readonly isInteractive: boolean;
  /** Resolves on the next Ctrl-C or SIGTERM, which then does not end the program. */
  readonly stopAsked?: () => Promise<unknown>;
};

export type CommandContext = Kubernetes &
  Terminal & {
    /** The CLUSTER argument, if there is one. */
    readonly clusterName: string | undefined;
    /** The arguments after it. */
    readonly args: readonly string[];
    readonly flags: FlagValues;
  };

export interface Command extends CommandSyntax<Command> {
  /**
   * How many arguments follow CLUSTER. With `passed`, all arguments that the plugin does not know
   * are passed on to `ctl` or `top`.
   */
  readonly takes?: number | 'passed';
  /** The exit code after an error, if it is not 1. */
  readonly errorCode?: number;
  /** May resolve to an exit code. The message of an error is printed. */
  readonly run?: (call: CommandContext) => Promise<number | void>;
}

/** Escapes control characters, because names and messages come from the cluster. */
export function printLine({ output }: Terminal, ...lines: readonly string[]): void {
  output.lines(lines.map(printable));
}

export const yesFlag: Flag = { name: 'yes', short: 'y', type: 'bool', about: 'Do not ask' };

/**
 * Says what will be lost, and throws unless the user types `name`. It does not ask with `--yes` or
 * `isConfirmed`.
 */
export function confirm(
  call: CommandContext,
  name: string,
  loss: string,
  { isConfirmed = false } = {},
): void {
  const { output, input, flags, context, namespace } = call;
  output.complaint(printable(`In namespace ${namespace} of ${context}: ${loss}`));
  if (isConfirmed || flags.isOn('yes')) return;
  if (!call.isInteractive)
    throw new Error(
      'nothing was changed: there is no terminal for a prompt, so confirm with --yes',
    );
  output.complaint(`Type "${name}" to continue:`);
  if (input.line()?.trim() !== name) throw new Error('nothing was changed');
}
