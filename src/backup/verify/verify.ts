import { plural } from '../../base/text/plural.ts';
import { Failure } from '../../command-support/failure.ts';
import type { Command } from '../../command-support/session/command.ts';
import { hashAndCount } from '../../etcd/db/inspect/bucket-stats.ts';
import { withLaterHistory } from '../../etcd/db/restore/later-history.ts';
import { DbRefusal, ExitCode } from '../../etcd/storage/data-dir/refusal.ts';
import type { BboltSource } from '../../etcd/storage/snap/bbolt-writer.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import {
  type Backup,
  DamagedBackup,
  damageIn,
  isIntact,
  snapshotFile,
} from '../destination/backups.ts';
import { identityFlags } from '../destination/encryption.ts';
import { type BackupMetadata, metadataSuffix, timeText } from '../destination/metadata.ts';
import { formatJson } from '../destination/record.ts';
import { endOf, joined } from '../destination/series.ts';
import { readAccessFile } from '../format/access-file.ts';
import { readChanges } from '../format/changes-file.ts';
import { readCatalog } from '../history/catalog.ts';
import { lossesOf, orphanText } from '../history/coverage.ts';
import { assertCanOpen, fetchHistory, fetchSnapshot, storedChunks } from '../history/fetch.ts';
import type { History } from '../history/histories.ts';
import { chainOf, filesOf, type RestorePlan, spansWith, spanText } from '../history/reach.ts';
import { select } from '../history/select.ts';
import { locationOf } from '../work/location.ts';
import { isSystemError } from '../work/scratch.ts';
import { doWork, type Work } from '../work/work.ts';

export const verify: Command = {
  name: 'verify',
  usage: '<destination or backup>',
  about: 'Proves with trial restores that all that "list" shows can be restored',
  details: `Restores every backup of a destination, or the named one, below TMPDIR, and
compares its hash, revision and number of keys with what the cluster said when it was saved. The
changes that "stream" has kept must follow each backup without a gap. Ends with 0 when all of that
holds, and with 2 when anything is damaged or missing.`,
  flags: [...identityFlags, ...cloudFlags],
  run: async (call) => {
    const { store, name } = await locationOf(call);
    await doWork(call, store, (work) => verifyDestination(work, name));
  },
};

/** Continues after the first damage, and at the end throws one error that lists all damage. */
export async function verifyDestination(work: Work, name: string | undefined): Promise<void> {
  const catalog = await readCatalog(work.store);
  const { histories: all, orphans } = catalog;
  const named = name && (await select(work, catalog, { point: { kind: 'snapshot' }, name }));
  const histories = named
    ? [from(named.history, named.revision)]
    : all.filter(({ end }) => end > 0);
  if (histories.length + orphans.length === 0) {
    throw new Error(`there is no intact backup in ${work.store.location}`);
  }
  for (const one of histories) {
    for (const backup of one.backups) assertCanOpen(work, { backup, files: filesOf(one) });
  }
  const problems = named ? [] : orphans.map((file) => `DAMAGED: ${orphanText(file)}`);
  for (const history of histories) {
    const lost = lossesOf(named ? [history] : all, history, { needsEnd: !named });
    problems.push(...(await verifyHistory(work, history)));
    problems.push(...lost.map((words) => `DAMAGED: history ${history.id}: ${words}`));
  }
  if (problems.length > 0) throw new Failure(ExitCode.damaged, [...new Set(problems)].join('\n'));
}

/** Leaves out the changes before a revision. */
function from(history: History, revision: number): History {
  const series = history.series
    .filter((one) => endOf(one).revision >= revision)
    .map((one) => ({ ...one, files: one.files.filter(({ last }) => last >= revision) }));
  return { ...history, series };
}

async function verifyHistory(work: Work, history: History): Promise<readonly string[]> {
  const problems: string[] = [];
  const attempt = async (run: () => Promise<unknown>): Promise<void> => {
    try {
      await run();
    } catch (error) {
      const isDamage = error instanceof Failure && error.exitCode === ExitCode.damaged;
      if (!isDamage && !(error instanceof DamagedBackup)) throw error;
      problems.push(isDamage ? error.message : `DAMAGED: ${error.message}`);
    } finally {
      work.scratch.clear();
    }
  };
  const files = filesOf(history);
  const unread = new Set(files);
  for (const backup of history.backups) {
    const plan = planToNextBackup(history, backup);
    for (const file of plan?.files ?? []) unread.delete(file);
    await attempt(() => verifyBackup(work, backup, { plan }));
  }
  // The remaining files are read too. A restore to a time needs them, and a restore to a revision
  // may use them to prove that a snapshot fits the changes.
  const reach = history.backups.filter(isIntact).map(spansWith(files));
  const isReachable = ({ first, last }: (typeof files)[number]): boolean =>
    reach.some((span) => first <= span.last && last >= span.first);
  for (const file of [...unread].filter(isReachable)) {
    work.stop.throwIfAborted();
    await attempt(() => readChanges(work, file));
  }
  for (const series of history.series) {
    for (const file of series.access) await attempt(() => readAccessFile(work, series, file));
  }
  for (const span of problems.length > 0 ? [] : joined(files.filter(isReachable))) {
    const toMs = Math.max(
      ...history.series
        .filter((one) => endOf(one).revision <= span.last)
        .map((one) => endOf(one).atMs),
    );
    const time = Number.isFinite(toMs) ? `, up to ${new Date(toMs).toISOString()}` : '';
    work.print(`verified changes: ${spanText(span)}${time}`);
  }
  return problems;
}

/**
 * The change files that lead from a backup to the next backup, or as far as they go. Undefined if
 * there are no changes.
 */
function planToNextBackup(history: History, backup: Backup): RestorePlan | undefined {
  const { revision } = backup.metadata;
  const next = history.backups.find((one) => isIntact(one) && one.metadata.revision > revision);
  const files = chainOf(filesOf(history), revision, next?.metadata.revision);
  const last = files.at(-1)?.last;
  if (last === undefined) return undefined;
  return { backup, files, toRevision: Math.min(last, next?.metadata.revision ?? last) };
}

type Extras = {
  /**
   * The unencrypted snapshot, if it is at hand. The stored file is then only compared with its
   * metadata.
   */
  readonly plainPath?: string | undefined;
  /** Changes that must fit the snapshot. */
  readonly plan?: RestorePlan | undefined;
};

/** Verifies a backup and records the result in its metadata. Throws if it is damaged. */
export async function verifyBackup(
  work: Work,
  backup: Backup,
  extras: Extras,
): Promise<BackupMetadata> {
  const { store, scratch, clock, progress, print } = work;
  const { name, metadata } = backup;
  const { verifiedAt: _, damage: __, ...saved } = metadata;
  const shown = store.location + snapshotFile(backup);
  const write = async (more: Partial<BackupMetadata>): Promise<BackupMetadata> => {
    const written = { ...saved, ...more };
    // A prune may have removed the backup meanwhile, and its metadata must not return.
    const isThere = (await store.readText(name + metadataSuffix)) !== undefined;
    if (isThere) await store.replace(name + metadataSuffix, formatJson(written));
    return written;
  };
  let path = extras.plainPath;
  try {
    if (path === undefined) path = await fetchSnapshot(work, backup);
    else for await (const _chunk of storedChunks(work, backup));
    await scratch.withRestored(path, progress, (source) => compare(source, metadata));
  } catch (error) {
    if (!(error instanceof DamagedBackup)) throw error;
    // A store that refuses the write must not hide the damage.
    await write({ damage: error.message }).catch(({ message }: Error) => {
      work.say(`Warning: cannot record the damage: ${message}`);
    });
    throw new Failure(ExitCode.damaged, `${shown} is DAMAGED: ${error.message}`);
  }
  const verified = await write({ verifiedAt: timeText(clock.wallMs()) });
  const figures = metadata.hasNoFigures
    ? 'no hash to compare'
    : `${plural(metadata.keys, 'key')}, hash ${metadata.hash}`;
  print(`verified ${shown}: revision ${metadata.revision}, ${figures}`);
  if (extras.plan !== undefined) await verifyPlan(work, path, extras.plan);
  return verified;
}

function compare(source: BboltSource, metadata: BackupMetadata): void {
  const { revision } = metadata;
  if (metadata.hasNoFigures) return;
  const { figures, keys } = hashAndCount(source, revision);
  const found = { hash: figures.hash, keys };
  const names = { hash: 'hash is', keys: 'keys are' } as const;
  for (const what of ['hash', 'keys'] as const) {
    if (found[what] === metadata[what]) continue;
    const values = `${found[what]}, and the cluster had ${metadata[what]}`;
    throw new DamagedBackup(`at revision ${revision} its ${names[what]} ${values}`);
  }
}

/** Joins snapshot and changes as a restore does, and keeps nothing. */
async function verifyPlan(work: Work, path: string, plan: RestorePlan): Promise<void> {
  const history = await fetchHistory(work, plan);
  if (history === undefined) return;
  try {
    await work.scratch.withSnapshot(path, (file) => {
      for (const _ of withLaterHistory(file.entries('key'), history));
    });
  } catch (error) {
    const damage = damageIn(error);
    if (damage || !(error instanceof DbRefusal) || isSystemError(error)) throw damage ?? error;
    throw new DamagedBackup(`the changes after ${snapshotFile(plan.backup)}: ${error.message}`);
  }
}
