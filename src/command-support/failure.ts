/** Command failures: the message after `Error:` and etcdctl's exit codes. */

export const exitCodes = {
  error: 1,
  badConnection: 2,
  /** Invalid interactive input to `txn` or `watch`. */
  invalidInput: 3,
  /** A known flag with an unsupported value. */
  badFeature: 4,
  interrupted: 5,
  badArguments: 128,
} as const;
export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

export class Failure extends Error {
  override readonly name = 'Failure';
  readonly exitCode: number;
  /** False if the command has already printed the error. */
  readonly isShown: boolean;

  /** If `cause` is a CallError, its hint is printed too. */
  constructor(exitCode: number, message: string, isShown = true, cause?: unknown) {
    super(message, { cause });
    this.exitCode = exitCode;
    this.isShown = isShown;
  }
}

export function badArguments(message: string): Failure {
  return new Failure(exitCodes.badArguments, message);
}
