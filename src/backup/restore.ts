import { type Log, silentLog } from '../base/log.ts';
import type { Progress } from '../base/progress.ts';
import type { Call, Command, Flag } from '../ctl/command.ts';
import { exitCodes, Failure } from '../ctl/failure.ts';
import type { DbCall, DbFlag } from '../etcd/db/command.ts';
import { type LaterHistory, OtherHistory } from '../etcd/db/later-history.ts';
import { formatResult } from '../etcd/db/output.ts';
import { restoreCommand, restoredIdentity, restoreSnapshot } from '../etcd/db/restore.ts';
import { formatId } from '../etcd/proto/ids.ts';
import { servedEtcdVersion } from '../version.ts';
import { type Backup, backupsIn } from './backups.ts';
import { fetchSnapshot } from './fetch-snapshot.ts';
import { type Location, locationOf } from './location.ts';
import { memberStartFlags, reasonToLeave, writeResult } from './member-start.ts';
import { snapshotSuffix } from './note.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { s3Flags } from './s3-settings.ts';
import type { Store } from './store.ts';
import { changesFrom } from './stream/coverage.ts';
import { laterHistoryOf } from './stream/later-changes.ts';
import { seriesIn } from './stream/series.ts';
import { type Target, targetFlags, targetOf } from './stream/target.ts';

export const restore: Command = {
  name: 'restore',
  usage: '<destination or backup>',
  about: 'Makes a data directory from a backup, by default the newest',
  details: `Makes a data directory for a member of a new cluster, from the newest backup of a place
or from the one that is named:

  etcd-ts backup restore /backups/main/ --data-dir=/var/lib/etcd

With the changes that "etcd-ts backup stream" has kept it is the state of any revision or moment:

  etcd-ts backup restore /backups/main/ --to-time=2026-12-23T13:00:00Z --data-dir=/var/lib/etcd
  etcd-ts backup restore /backups/main/ --latest --data-dir=/var/lib/etcd

For several members do it once for each, with the same backup and the same --initial-cluster.`,
  flags: [...targetFlags, ...restoreCommand.flags.map(flagOf), ...memberStartFlags, ...s3Flags],
  run: runRestore,
};

function flagOf({ name, kind, defaultText, summary }: DbFlag): Flag {
  const type = kind === 'count' ? 'integer' : kind;
  return { name, type, initial: defaultText, about: summary };
}

async function runRestore(call: Call): Promise<void> {
  const location = await locationOf(call);
  const { form, output } = call.session;
  if (form === 'protobuf') throw new Failure(exitCodes.badFeature, `${form} is not supported`);
  const reason = reasonToLeave(call);
  const clusterId = formatId((await restoredIdentity(call.flags)).clusterId);
  const resultOf = (backup: Backup) => {
    return {
      backup: locationOfBackup(location.store, backup),
      savedAt: backup.note.savedAt,
      clusterId,
    };
  };
  if (reason !== undefined) {
    writeResult(call, { clusterId });
    output.complaint(reason);
    return;
  }
  await runUntilStopped(async (stop, progress) => {
    const target = await targetOf(call, location);
    if (target === undefined) {
      const backup = await wantedBackup(location);
      const changes = changesFrom(await seriesIn(location.store), backup);
      if (changes !== undefined && location.name === undefined) {
        const { toRevision, toTime } = changes;
        const what = `changes up to revision ${toRevision}, ${toTime}, were kept too`;
        output.complaint(`${what}: --latest restores them`);
      }
      await restoreBackup(call, { store: location.store, stop, progress }, backup);
      const { revision, keys } = backup.note;
      writeResult(call, { ...resultOf(backup), revision, keys });
      output.complaint(restoredText(location.store, backup));
      return;
    }
    const backup = await restoreTarget(call, { store: location.store, stop, progress }, target);
    writeResult(call, { ...resultOf(backup), revision: target.revision, warning: target.warning });
    const to = `to revision ${target.revision}`;
    output.complaint(`${restoredText(location.store, backup)}, with the changes ${to}`);
    if (target.warning !== undefined) output.complaint(`Warning: ${target.warning}`);
  });
}

type Surroundings = {
  readonly store: Store;
  readonly stop: AbortSignal;
  readonly progress: Progress;
};

/** Tries each route, and returns the backup that was used. */
async function restoreTarget(
  call: Call,
  around: Surroundings,
  { revision, routes }: Target,
): Promise<Backup> {
  const { store, stop, progress } = around;
  let other: OtherHistory | undefined;
  for (const route of routes) {
    try {
      const history = await laterHistoryOf(store, route, revision, stop, progress);
      await restoreBackup(call, around, route.backup, history);
      return route.backup;
    } catch (error) {
      if (!(error instanceof OtherHistory)) throw error;
      other = error;
    }
  }
  throw other ?? new Error('there is no sound backup');
}

async function restoreBackup(
  call: Call,
  { store, stop, progress }: Surroundings,
  backup: Backup,
  history?: LaterHistory,
): Promise<void> {
  const named = store.location + backup.name + snapshotSuffix;
  assertVersion(named, backup);
  const path = await fetchSnapshot(store, backup, stop, progress).catch((error: Error) => {
    stop.throwIfAborted();
    throw new Failure(exitCodes.error, `${named} is not restored: ${error.message}`);
  });
  const bump = call.flags.number('bump-revision');
  const behind = call.flags.number('bump-from') - (history?.toRevision ?? backup.note.revision);
  const totalBump = bump > 0 ? bump + Math.max(0, behind) : bump;
  await restoreSnapshot(dbCall(call, path, progress, totalBump), history);
  progress.hide();
}

function locationOfBackup({ location }: Store, { name }: Backup): string {
  return location + name + snapshotSuffix;
}

function restoredText(store: Store, backup: Backup): string {
  return `restored ${locationOfBackup(store, backup)}, saved at ${backup.note.savedAt}`;
}

/** Returns the named backup, or else the newest intact one. */
export async function wantedBackup({ store, name }: Location): Promise<Backup> {
  const backups = await backupsIn(store);
  const found =
    name === undefined
      ? backups.findLast(({ isWhole, note }) => isWhole && note.damage === undefined)
      : backups.find((backup) => backup.name === name);
  if (found !== undefined) return found;
  if (name === undefined) throw new Error(`there is no sound backup in ${store.location}`);
  const file = store.location + name + snapshotSuffix;
  throw new Error(
    `${file} is not a backup of "etcd-ts backup save", or has lost its note: ` +
      '"etcd-ts db restore" takes any snapshot of etcd',
  );
}

function assertVersion(named: string, { note }: Backup): void {
  const major = (version: string): string => version.split('.')[0] ?? '';
  if (major(note.version) === major(servedEtcdVersion)) return;
  const versions = `it is of etcd ${note.version}, and this is ${servedEtcdVersion}`;
  throw new Failure(exitCodes.error, `${named} is not restored: ${versions}`);
}

function dbCall({ flags, session }: Call, path: string, progress: Progress, bump: number): DbCall {
  const { output, form } = session;
  const warn = (message: string): void => {
    progress.hide();
    output.complaint(`Warning: ${message}`);
  };
  const log: Log = { ...silentLog, warn, error: warn, child: () => log };
  return {
    operands: [path],
    flags: {
      text: (name) => flags.text(name),
      isOn: (name) => flags.isOn(name),
      count: (name) => (name === 'bump-revision' ? bump : flags.number(name)),
    },
    printResult: (result) => {
      progress.hide();
      output.lines([formatResult(result, form === 'protobuf' ? 'simple' : form)]);
    },
    log,
    progress,
  };
}
