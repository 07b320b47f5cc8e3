import { type Clock, systemClock } from '../../base/clock.ts';
import type { Progress } from '../../base/progress.ts';
import { maybeSite, siteVariable } from '../../base/reports/backup-site.ts';
import { maybeProtections, protectionsVariable } from '../../base/reports/protections.ts';
import type { Call } from '../../command-support/session/command.ts';
import { removeAbandonedScratch } from '../../etcd/storage/file-system/scratch-folder.ts';
import { machine } from '../destination/claim.ts';
import { type Encryption, encryptionOf } from '../destination/encryption.ts';
import type { Store } from '../destination/store.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { DiskScratch, type Scratch } from './scratch.ts';

/**
 * Everything that a backup command takes from outside, except the etcd cluster. The simulation in
 * test/sim/backup replaces it with fakes.
 */
export type Work = {
  readonly store: Store;
  readonly encryption: Encryption;
  readonly scratch: Scratch;
  readonly clock: Clock;
  /** Identifies the machine, that is, the set of processes whose ids this process can see. */
  readonly machine: string;
  /** The cluster's namespace and name (base/reports/backup-site.ts). */
  readonly site?: string | undefined;
  /** The defaults that the cluster started with (base/reports/protections.ts). */
  readonly protections?: string | undefined;
  readonly stop: AbortSignal;
  readonly progress: Progress;
  /** Prints a line of the result. */
  readonly print: (line: string) => void;
  /** Prints a remark or warning, on standard error. */
  readonly say: (line: string) => void;
};

/** Reads and checks the encryption keys, then calls `run`, until that ends or a signal stops it. */
export async function doWork<S extends Store | undefined>(
  call: Call,
  store: S,
  run: (work: Omit<Work, 'store'> & { readonly store: S }) => Promise<void>,
): Promise<void> {
  const { output } = call.session;
  await removeAbandonedScratch();
  const encryption = await encryptionOf(call);
  await runUntilStopped(async (stop, progress) => {
    const hiding = (write: (line: string) => void) => (line: string) => {
      progress.hide();
      write(line);
    };
    const scratch = new DiskScratch();
    await run({
      store,
      encryption,
      scratch,
      clock: systemClock,
      machine: machine(),
      stop,
      progress,
      site: maybeSite(call.session.environment[siteVariable]),
      protections: maybeProtections(call.session.environment[protectionsVariable]),
      print: hiding((line) => output.lines([line])),
      say: hiding((line) => output.complaint(line)),
    });
  });
}
