import { createHash } from 'node:crypto';
import { systemClock } from '../base/clock.ts';
import { humanBytes } from '../base/human-bytes.ts';
import type { Progress } from '../base/progress.ts';
import type { ClusterView } from '../ctl/cluster-view.ts';
import type { Call, Command } from '../ctl/command.ts';
import { exitCodes, Failure } from '../ctl/failure.ts';
import { lookAtCluster } from '../ctl/look-at-cluster.ts';
import type { Session } from '../ctl/session.ts';
import { ExitCode } from '../etcd/db/command.ts';
import { formatId } from '../etcd/proto/ids.ts';
import { type Backup, backupsIn } from './backups.ts';
import { membersToAsk } from './choose-member.ts';
import { Claim, removeLeftovers } from './claim.ts';
import { destinationOf } from './location.ts';
import { type MemberSnapshot, openSnapshot } from './member-snapshot.ts';
import { backupName, formatNote, type Note, noteSuffix, snapshotSuffix, timeText } from './note.ts';
import { ReportFile } from './report-file.ts';
import { keepFlags, maybeKeep, removeOld } from './retention.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { s3Flags } from './s3-settings.ts';
import type { Store } from './store.ts';
import { removeOldChanges } from './stream/old-changes.ts';
import { verifyBackup } from './verify.ts';

export const save: Command = {
  name: 'save',
  usage: '<destination>',
  about: 'Saves all data of a cluster',
  details: `Saves all data of a cluster, from a healthy follower if there is one:

  etcd-ts backup save --endpoints=127.0.0.1:2379 /backups/main/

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
    ...s3Flags,
  ],
  run: async (call) => {
    const report = new ReportFile(call.flags.text('report'));
    try {
      await runSave(call, report);
    } catch (error) {
      report.failed((error as Error).message);
      throw error;
    }
  },
};

async function runSave(call: Call, report: ReportFile): Promise<void> {
  const { flags, session } = call;
  const keep = maybeKeep(flags);
  const { store } = await destinationOf(call);
  await runUntilStopped(async (stop, progress) => {
    const saved =
      (await savedBefore(store, flags.text('once'), report)) ??
      (await saveBackup({ store, session, request: flags.text('once'), report, stop, progress }));
    const path = store.location + saved.name + snapshotSuffix;
    session.output.lines([savedText(path, saved.note)]);
    report.saved(saved.name, saved.note);
    if (flags.isOn('verify') && saved.note.verifiedAt === undefined) {
      report.stage = 'verify';
      const { note, words } = await verifyBackup(store, saved, stop, progress).catch((error) => {
        if (error instanceof Failure && error.exitCode === ExitCode.damaged)
          report.stage = 'damaged';
        throw error;
      });
      report.saved(saved.name, note);
      session.output.lines([words]);
    }
    if (keep === undefined) return;
    report.stage = 'prune';
    const all = await backupsIn(store);
    const ofCluster = all.filter(({ note }) => note.clusterId === saved.note.clusterId);
    const gone = new Set<string>();
    for await (const old of removeOld(store, ofCluster, keep, { isDry: false, stop })) {
      session.output.lines([`removed ${old}`]);
      gone.add(old);
    }
    const kept = ofCluster.filter(({ name }) => !gone.has(store.location + name + snapshotSuffix));
    await removeOldChanges(store, saved.note.clusterId, kept, { isDry: false, stop });
  });
}

/** Finds an intact backup from an earlier attempt with the same `--once`. */
async function savedBefore(
  store: Store,
  once: string,
  report: ReportFile,
): Promise<Backup | undefined> {
  if (once === '') return undefined;
  report.stage = 'destination';
  return (await backupsIn(store)).findLast(
    ({ note, isWhole }) => note.request === once && isWhole && note.damage === undefined,
  );
}

/** Saves the cluster at the session's endpoints, from its most suitable member. */
export async function saveBackup(wanted: Omit<Saving, 'snapshot' | 'clusterId'>): Promise<Backup> {
  const { session, report, stop, progress } = wanted;
  report.stage = 'cluster';
  const { endpoints } = await session.settings();
  const view = await lookAtCluster(session, endpoints).catch((error: Error) => {
    throw new Failure(exitCodes.badConnection, `no member answers: ${error.message}`);
  });
  const snapshot = await firstSnapshot(session, view, stop);
  try {
    report.stage = 'destination';
    const clusterId = formatId(view.clusterId);
    return { ...(await saveSnapshot({ ...wanted, snapshot, clusterId })), isWhole: true };
  } finally {
    progress.hide();
    snapshot.close();
  }
}

/** Opens a snapshot on the best member that supplies one. */
async function firstSnapshot(
  session: Session,
  view: ClusterView,
  stop: AbortSignal,
): Promise<MemberSnapshot> {
  const reasons: string[] = [];
  for (const member of membersToAsk(view)) {
    try {
      return await openSnapshot(session, member, stop);
    } catch (error) {
      stop.throwIfAborted();
      reasons.push(`${member.name}: ${(error as Error).message}`);
    }
  }
  const why = reasons.length === 0 ? 'no healthy voting member answers' : reasons.join('\n');
  throw new Failure(exitCodes.interrupted, `no member gives a snapshot: ${why}`);
}

type Saving = {
  readonly store: Store;
  readonly snapshot: MemberSnapshot;
  readonly clusterId: string;
  /** The value of `--once`; empty if not given. */
  readonly request: string;
  readonly progress: Progress;
  readonly session: Session;
  readonly stop: AbortSignal;
  readonly report: ReportFile;
};

/**
 * Takes the claim, writes the snapshot, writes the note, releases the claim. A kill before the note
 * leaves files that the next save removes; a kill after it leaves a complete backup.
 */
async function saveSnapshot(
  saving: Saving,
): Promise<{ readonly name: string; readonly note: Note }> {
  const { store, snapshot, clusterId, request, progress, session, stop, report } = saving;
  const { figures, member, version, bytes } = snapshot;
  const { savedAtMs, name, claim } = await takeName(saving, figures.revision);
  try {
    for (const left of await removeLeftovers(store, name, request)) {
      session.output.complaint(`removed what a killed save has left: ${left}`);
    }
    progress.begin('saving', bytes, 'bytes');
    const hash = createHash('sha256');
    const counted = async function* (): AsyncGenerator<Uint8Array> {
      // A failure while waiting for a chunk is the member's.
      report.stage = 'cluster';
      for await (const chunk of snapshot.chunks) {
        report.stage = 'destination';
        hash.update(chunk);
        yield chunk;
        progress.advance(chunk.length);
        report.stage = 'cluster';
      }
      report.stage = 'destination';
    };
    const savedAt = timeText(savedAtMs);
    const known = { savedAt, clusterId, member: member.name, version, ...figures, bytes };
    const about = Object.fromEntries(
      Object.entries(known).map(([key, value]) => [key, `${value}`]),
    );
    await store.write(name + snapshotSuffix, counted(), { bytes, about, stop });
    const sha256 = hash.digest('hex');
    const note: Note = { format: 1, ...known, sha256, ...(request !== '' && { request }) };
    await addNote(store, name, note, claim);
    return { name, note };
  } finally {
    await claim.release();
  }
}

const namesMax = 10;

/** Claims a name. This second's name may belong to another backup or a killed save. */
async function takeName({ store, request, stop }: Saving, revision: number) {
  for (let tried = 1; ; tried += 1) {
    const savedAtMs = systemClock.wallMs();
    const name = backupName(savedAtMs, revision);
    const claim = await Claim.take(store, name, systemClock, request);
    if (claim !== undefined) return { savedAtMs, name, claim };
    if (tried === namesMax) throw new Error(`${store.location}${name} exists`);
    await systemClock.after(1_000, stop);
  }
}

/** Completes the backup with its note; removes the snapshot if that fails. */
async function addNote(store: Store, name: string, note: Note, claim: Claim): Promise<void> {
  try {
    await claim.assertHeld();
    if (await store.create(name + noteSuffix, formatNote(note))) return;
    throw new Error(`${store.location}${name}${noteSuffix} exists`);
  } catch (error) {
    await store.remove(name + snapshotSuffix);
    throw error;
  }
}

function savedText(path: string, { revision, keys, bytes, member }: Note): string {
  const count = `${keys} ${keys === 1 ? 'key' : 'keys'}`;
  return `saved ${path}: revision ${revision}, ${count}, ${humanBytes(bytes)}, from ${member}`;
}
