/// <reference lib="esnext.disposable" />
/**
 * The public API of `import … from 'etcd-ts'`. This file is copied into the package as the type
 * declarations for both `import` and `require`, so it contains only types and imports nothing.
 */

export interface MemberOptions {
  /**
   * The data directory, as a path or a file URL. It is written as durably as a server's. By default
   * it is a temporary directory that is never synced and is removed when the member ends.
   */
  readonly dataDir?: string | { readonly href: string; readonly protocol: string } | undefined;
  /** The port for clients on loopback. Without it, or with 0, the system chooses a free one. */
  readonly port?: number | undefined;
  /** Any of etcd's flags by its name, such as `{ 'max-txn-ops': 1024 }`. */
  readonly flags?:
    | Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>
    | undefined;
  /** Receives the member's log, one JSON line at a time. By default nothing is logged. */
  readonly log?: ((line: string) => void) | undefined;
}

export interface RunningMember {
  /** The client URLs, such as `['http://127.0.0.1:40123']`. */
  readonly endpoints: [string, ...string[]];
  /**
   * Resolves when the member has ended: with `undefined` after `stop()`, otherwise with the error.
   * Never rejects.
   */
  readonly ended: Promise<Error | undefined>;
  /** Stops the member and everything it started. It is safe to call more than once. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts an etcd member and resolves when it serves; rejects when it cannot start. It runs on a
 * thread of its own: it keeps the program alive until it is stopped, but its failure does not end
 * the program.
 */
export declare function startMember(options?: MemberOptions): Promise<RunningMember>;
