import { EtcdError } from '../../proto/errors.ts';
import type { Client } from '../telemetry/calls/client.ts';

/** The client that background and shared work is charged to. */
export const internalClient: Client = { user: '', address: '(member)', name: '(member)' };

/** One piece of costly work on behalf of a client. It waits in one queue at a time. */
export class Job {
  readonly client: Client;
  /** Names the request for the log, without the values that it writes. */
  readonly describe: () => string;
  /**
   * False once the job must not fail with "too many requests", because that would waste finished
   * work, or deny a write that has already happened.
   */
  isRefusable = true;
  /** Takes the job out of the queue that it waits in. */
  leave: ((reason: Error) => void) | undefined;
  #ended: Error | undefined;

  constructor(client: Client, describe: () => string) {
    this.client = client;
    this.describe = describe;
  }

  get hasLeft(): boolean {
    return this.#ended !== undefined;
  }

  /** Ends the job because its caller has gone. */
  cancel(): void {
    this.end(new EtcdError('Canceled'));
  }

  end(reason: Error): void {
    this.#ended ??= reason;
    this.leave?.(reason);
  }

  throwIfEnded(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }

  /** Cancels the job when `signal` aborts. */
  until(signal: AbortSignal | undefined): this {
    if (signal?.aborted === true) this.cancel();
    signal?.addEventListener('abort', () => this.cancel(), { once: true });
    return this;
  }
}

/** Creates a job that no queue refuses. The caller must bound the number of such jobs. */
export function unrefusableJob(what: string, client = internalClient): Job {
  const job = new Job(client, () => what);
  job.isRefusable = false;
  return job;
}
