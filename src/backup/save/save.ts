import { humanBytes } from '../../base/text/human-bytes.ts';
import { plural } from '../../base/text/plural.ts';
import { Failure } from '../../command-support/failure.ts';
import type { Command } from '../../command-support/session/command.ts';
import { ExitCode } from '../../etcd/storage/data-dir/refusal.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { type Backup, isIntact, snapshotFile } from '../destination/backups.ts';
import { recipientFlags } from '../destination/encryption.ts';
import {
  KeyMissing,
  mayLackKey,
  refuseIfEncrypted,
  unencryptedFlag,
} from '../destination/unencrypted.ts';
import { readCatalog } from '../history/catalog.ts';
import { summariesOf } from '../history/coverage.ts';
import { familyOfCluster } from '../history/families.ts';
import { type Keep, keepFlags, maybeKeep, planRemoval, remove } from '../history/retention.ts';
import { type Source, sourceOf } from '../source/source.ts';
import { verifyBackup } from '../verify/verify.ts';
import { destinationOf } from '../work/location.ts';
import { doWork, type Work } from '../work/work.ts';
import { ReportFile } from './report-file.ts';
import { type Saved, saveBackup } from './save-snapshot.ts';

const remedyInManifest =
  'make an EtcdBackup with spec.encryption, or else with the annotation etcd-ts.dev/unencrypted=true';

export const save: Command = {
  name: 'save',
  usage: '<destination>',
  about: 'Saves all data of a cluster',
  details: `Saves all data of a cluster, from a healthy follower if there is one:

  etcd-ts backup save --endpoints=127.0.0.1:2379 /backups/main/

The destination is a folder, s3://BUCKET/PREFIX/, azblob://CONTAINER/PREFIX/ or gs://BUCKET/PREFIX/.
The backup counts only once it is whole. No earlier one is ever changed. With --keep or
--keep-within old ones are removed when the new one is good, as "prune" does.`,
  flags: [
    {
      name: 'verify',
      type: 'bool',
      about: 'Verify the backup with a trial restore, as "verify" does',
    },
    ...keepFlags,
    {
      name: 'once',
      type: 'text',
      about: 'Request id: successive attempts with the same id produce one backup',
    },
    { name: 'report', type: 'text', about: 'File that receives the outcome as JSON' },
    ...recipientFlags,
    unencryptedFlag,
    ...cloudFlags,
  ],
  run: async (call) => {
    const report = new ReportFile(call.flags.text('report'));
    try {
      const { flags } = call;
      const wanted = { verifies: flags.isOn('verify'), keep: maybeKeep(flags), report };
      const { store } = await destinationOf(call);
      await doWork(call, store, async (work) => {
        const source = sourceOf(call);
        if (mayLackKey(call, work.encryption)) {
          report.stage = 'destination';
          await refuseIfEncrypted(store, work.site === undefined ? undefined : remedyInManifest);
        }
        await runSave(work, source, { ...wanted, request: flags.text('once') });
      });
    } catch (error) {
      if (error instanceof KeyMissing) report.stage = 'settings';
      report.failed((error as Error).message);
      throw error;
    }
  },
};

export type SaveRequest = {
  readonly verifies: boolean;
  readonly keep: Keep | undefined;
  /** The value of `--once`, a token that all attempts at one backup share; empty if not given. */
  readonly request: string;
  readonly report: ReportFile;
};

export async function runSave(work: Work, source: Source, wanted: SaveRequest): Promise<Backup> {
  const { store, encryption, clock, print } = work;
  const { verifies, keep, report } = wanted;
  const keepsPlain = verifies && encryption.recipients.length > 0;
  const { plainPath, histories, ...saved } =
    (await savedBefore(work, wanted)) ??
    (await saveBackup(work, source, { ...wanted, keepsPlain }));
  print(savedText(store.location, saved));
  const family = familyOfCluster(histories, saved.metadata.clusterId);
  const summaries = summariesOf(family, { site: work.site, nowMs: clock.wallMs() });
  report.saved(saved.name, saved.metadata, summaries);
  if (verifies && saved.metadata.verifiedAt === undefined) {
    report.stage = 'verify';
    const metadata = await verifyBackup(work, saved, { plainPath }).catch((error: Error) => {
      if (error instanceof Failure && error.exitCode === ExitCode.damaged) report.stage = 'damaged';
      throw error;
    });
    report.saved(saved.name, metadata, summaries);
  }
  if (keep === undefined) return saved;
  report.stage = 'prune';
  const catalog = await readCatalog(store);
  const { clusterId } = saved.metadata;
  const rules = { ...keep, clusterId, nowMs: clock.wallMs(), made: saved.name };
  for await (const old of remove(work, catalog, await planRemoval(work, catalog, rules))) {
    print(`removed ${old}`);
  }
  return saved;
}

/** Finds an intact backup from an earlier attempt with the same `--once`. */
async function savedBefore(
  work: Work,
  { request, verifies, report }: SaveRequest,
): Promise<Saved | undefined> {
  if (request === '') return undefined;
  report.stage = 'destination';
  const { histories } = await readCatalog(work.store);
  // Without the private key, an encrypted backup can be verified only by the attempt that made it.
  const isUsable = ({ metadata }: Backup): boolean =>
    !verifies || metadata.verifiedAt !== undefined || metadata.recipients === undefined;
  const found = histories
    .flatMap(({ backups }) => backups)
    .findLast(
      (backup) => backup.metadata.request === request && isIntact(backup) && isUsable(backup),
    );
  return found && { ...found, histories };
}

function savedText(location: string, backup: Backup): string {
  const { revision, keys, bytes, member, hasNoFigures } = backup.metadata;
  const count = hasNoFigures ? [] : [plural(keys, 'key')];
  const facts = [`revision ${revision}`, ...count, humanBytes(bytes), `from ${member}`];
  return `saved ${location}${snapshotFile(backup)}: ${facts.join(', ')}`;
}
