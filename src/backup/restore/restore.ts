import { type Log, silentLog } from '../../base/log.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../../ctl/failure.ts';
import type { Call, Command } from '../../ctl/session/command.ts';
import type { DbCall } from '../../etcd/db/command.ts';
import { formatResult } from '../../etcd/db/output.ts';
import { HistoryMismatchError, type LaterHistory } from '../../etcd/db/restore/later-history.ts';
import {
  restoreCommand,
  restoredIdentity,
  restoreSnapshot,
} from '../../etcd/db/restore/restore.ts';
import { formatId } from '../../etcd/proto/ids.ts';
import { servedEtcdVersion } from '../../version.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { type Backup, DamagedBackup, damageIn, snapshotFile } from '../destination/backups.ts';
import { identityFlags } from '../destination/encryption.ts';
import { locationOf } from '../destination/location.ts';
import { assertCanOpen, fetchHistory, fetchSnapshot } from '../fetch.ts';
import { readCatalog } from '../history/catalog.ts';
import type { RestorePlan } from '../history/reach.ts';
import { type Choice, EmptyDestination, select, type Wanted } from '../history/select.ts';
import { wantedFlags, wantedOf } from '../wanted-flags.ts';
import { doWork, type Work } from '../work.ts';
import { memberStartFlags, reasonToSkip, refusalFor, writeResult } from './member-start.ts';
import { explainNoSpace } from './no-space.ts';

export const restore: Command = {
  name: 'restore',
  usage: '<destination or backup>',
  about: 'Makes a data directory from a backup, by default the newest',
  details: `Makes a data directory for a member of a new cluster, from a destination's newest
backup or from the one that is named:

  etcd-ts backup restore /backups/main/ --data-dir=/var/lib/etcd

With the changes that "etcd-ts backup stream" has kept it is the state of any revision or moment:

  etcd-ts backup restore /backups/main/ --to-time=2026-12-23T13:00:00Z --data-dir=/var/lib/etcd
  etcd-ts backup restore /backups/main/ --latest --data-dir=/var/lib/etcd

It says what it has chosen before it writes. Where several histories fit, it refuses and lists them.
For several members do it once for each, with the same backup and the same --initial-cluster.`,
  flags: [
    ...wantedFlags,
    ...restoreCommand.flags.map(flagOf),
    ...memberStartFlags,
    ...identityFlags,
    ...cloudFlags,
  ],
  run: runRestore,
};

function flagOf(flag: Flag): Flag {
  return flag.type === 'unsigned' ? { ...flag, type: 'integer' } : flag;
}

async function runRestore(call: Call): Promise<void> {
  const { flags, session } = call;
  const { store, name } = await locationOf(call);
  // No person reads a warning before the member starts.
  const wanted = { ...wantedOf(flags, name), isUnattended: flags.isGiven('result-file') };
  const { form } = session;
  if (form === 'protobuf') throw new Failure(exitCodes.badFeature, `${form} is not supported`);
  const bump = flags.number('bump-revision');
  if (flags.isGiven('bump-from') && bump === 0)
    throw badArguments('--bump-from needs --bump-revision');
  for (const path of ['data-dir', 'root-password-file']) {
    if (flags.isGiven(path) && flags.text(path) === '') throw badArguments(`--${path} is empty`);
  }
  const reason = reasonToSkip(call);
  await doWork(call, store, async (work) => {
    const clusterId = formatId((await restoredIdentity(flags)).clusterId);
    if (reason !== undefined) {
      writeResult(call, { clusterId });
      return work.say(reason);
    }
    const restored = await restoreWanted(work, wanted, async (path, history, chosen) => {
      const { revision } = chosen;
      const total = bump > 0 ? bump + Math.max(0, flags.number('bump-from') - revision) : bump;
      const from = { historyId: chosen.history.id, revision, history };
      await restoreSnapshot(dbCall(call, work, path, total), from);
    }).catch((error: unknown) => {
      if (error instanceof EmptyDestination && flags.isOn('allow-empty')) return undefined;
      throw refusalFor(call, error);
    });
    if (restored === undefined) {
      writeResult(call, { clusterId, beganEmpty: true });
      return work.say(`nothing is restored: ${store.location} is empty, and that is allowed`);
    }
    const { choice, plan } = restored;
    const { savedAt, keys, hasNoFigures } = plan.backup.metadata;
    const { later } = choice;
    writeResult(call, {
      ...{ backup: store.location + snapshotFile(plan.backup), savedAt, clusterId },
      ...{ history: choice.history.id, revision: choice.revision },
      ...(wanted.point.kind === 'snapshot' && !hasNoFigures && { keys }),
      warning: choice.warnings.join('; ') || undefined,
      later: later && { history: later.id, clusterID: later.clusterId, revision: later.end },
    });
  });
}

/** Makes a data directory from a local snapshot file. It leaves nothing if it throws. */
export type MakeData = (
  path: string,
  history: LaterHistory | undefined,
  choice: Choice,
) => Promise<void>;

export async function restoreWanted(
  work: Work,
  wanted: Wanted,
  makeData: MakeData,
): Promise<{ readonly choice: Choice; readonly plan: RestorePlan }> {
  const { store, scratch, say } = work;
  const choice = await select(work, await readCatalog(store), wanted);
  const { history, revision, warnings } = choice;
  const plans = openable(work, choice.plans);
  say(`restoring revision ${revision} of history ${history.id}, cluster ${history.clusterId}`);
  for (const warning of warnings) say(`Warning: ${warning}`);
  let failure: Failure | undefined;
  for (const plan of plans) {
    const named = store.location + snapshotFile(plan.backup);
    if (failure !== undefined) say(`${failure.message}; trying another way to that revision`);
    try {
      assertVersion(named, plan.backup);
      const path = await fetchSnapshot(work, plan.backup);
      await makeData(path, await fetchHistory(work, plan), choice).catch(async (error: unknown) => {
        throw await explainNoSpace(error, work, plan, path);
      });
      const changes =
        wanted.point.kind === 'snapshot' ? '' : `, with the changes to revision ${revision}`;
      say(`restored ${named}, saved at ${plan.backup.metadata.savedAt}${changes}`);
      return { choice, plan };
    } catch (error) {
      const damage = error instanceof HistoryMismatchError ? error : damageIn(error);
      if (damage === undefined) throw error;
      const before = damage instanceof DamagedBackup ? damage.soundRevision : undefined;
      const advice = before === undefined ? '' : `; --to-revision=${before} ends before it`;
      failure = new Failure(
        exitCodes.error,
        `${named} is not restored: ${damage.message}${advice}`,
      );
    } finally {
      scratch.clear();
    }
  }
  throw failure ?? new Error('there is no intact backup');
}

/** Throws, naming the key that the best restore plan needs, if the given keys open none. */
function openable(work: Work, plans: readonly RestorePlan[]): readonly RestorePlan[] {
  const open = plans.filter(({ backup, files }) => {
    return [backup.metadata, ...files].every((one) =>
      work.encryption.canOpen(one.recipients ?? []),
    );
  });
  if (open.length === 0) for (const plan of plans) assertCanOpen(work, plan);
  return open;
}

function assertVersion(named: string, { metadata }: Backup): void {
  const major = (version: string): string => version.split('.')[0] ?? '';
  if (major(metadata.version) === major(servedEtcdVersion)) return;
  const versions = `it is of etcd ${metadata.version}, and this is ${servedEtcdVersion}`;
  throw new Failure(exitCodes.error, `${named} is not restored: ${versions}`);
}

function dbCall({ flags, session }: Call, work: Work, path: string, bump: number): DbCall {
  const { progress, say } = work;
  const { output, form } = session;
  const warn = (message: string): void => say(`Warning: ${message}`);
  const log: Log = { ...silentLog, warn, error: warn, child: () => log };
  return {
    operands: [path],
    flags: {
      text: (name) => flags.text(name),
      isOn: (name) => flags.isOn(name),
      number: (name) => (name === 'bump-revision' ? bump : flags.number(name)),
    },
    printResult: (result) => {
      progress.hide();
      const text = result.columns.map(([heading, value]) => `${heading} ${value}`).join(', ');
      output.lines([formatResult({ text, ...result }, form === 'protobuf' ? 'simple' : form)]);
    },
    log,
    progress,
  };
}
