/**
 * The errors by which `etcd-ts db` refuses to work on a stopped member's files. The conversion of
 * Go etcd's data at a start uses them too.
 */

/** etcdutl's exit codes, and one of ours: `check` found damage. */
export const ExitCode = { failed: 1, damaged: 2, badFormat: 4, badArguments: 128 } as const;

/** Ends a command with exactly this message. Other errors are prefixed with the file name. */
export class DbRefusal extends Error {
  override readonly name = 'DbRefusal';
  readonly exitCode: number;

  constructor(message: string, options: ErrorOptions & { readonly exitCode?: number } = {}) {
    super(message, options);
    this.exitCode = options.exitCode ?? ExitCode.failed;
  }
}

/** Another process holds the data's lock, so the same command may succeed later. */
export class DbInUse extends DbRefusal {}
