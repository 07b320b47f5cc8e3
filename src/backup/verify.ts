import { join } from 'node:path';
import { systemClock } from '../base/clock.ts';
import { silentLog } from '../base/log.ts';
import type { Progress } from '../base/progress.ts';
import type { Command } from '../ctl/command.ts';
import { Failure } from '../ctl/failure.ts';
import { hashKvOfBuckets, keysAt } from '../etcd/db/bucket-figures.ts';
import { DbRefusal, ExitCode } from '../etcd/db/command.ts';
import { restoreCommand } from '../etcd/db/restore.ts';
import { withStoppedMember } from '../etcd/db/stopped-member.ts';
import { nodeDisk } from '../etcd/io/node-disk.ts';
import type { Backup } from './backups.ts';
import { DamagedBackup } from './backups.ts';
import { fetchSnapshot, scratchFolder } from './fetch-snapshot.ts';
import { locationOf } from './location.ts';
import { formatNote, type Note, noteSuffix, snapshotSuffix, timeText } from './note.ts';
import { wantedBackup } from './restore.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { s3Flags } from './s3-settings.ts';
import type { Store } from './store.ts';
import { verifyChanges } from './stream/verify-changes.ts';

export const verify: Command = {
  name: 'verify',
  usage: '<destination or backup>',
  about: 'Verifies a backup, by default the newest, with a trial restore',
  details: `Restores a backup into a folder below TMPDIR and compares its hash, revision and number
of keys with what the cluster said when it was saved. Ends with 0 when they are equal, and with 2
when the backup is damaged. The changes that "stream" has kept are read too: all of them, or those
after the named backup.`,
  flags: s3Flags,
  run: async (call) => {
    const { store, name } = await locationOf(call);
    await runUntilStopped(async (stop, progress) => {
      const backup = await wantedBackup({ store, name });
      const { words } = await verifyBackup(store, backup, stop, progress);
      call.session.output.lines([words]);
      const from = name === undefined ? 0 : backup.note.revision;
      const changes = { store, clusterId: backup.note.clusterId, from, stop, progress };
      const lines = await verifyChanges(changes).catch((error: Error) => {
        if (!(error instanceof DamagedBackup)) throw error;
        throw new Failure(ExitCode.damaged, `DAMAGED: ${error.message}`);
      });
      call.session.output.lines(lines);
    });
  },
};

export type Verified = { readonly note: Note /** What is to be said. */; readonly words: string };

/** Verifies a backup and records the result in its note. Throws if it is damaged. */
export async function verifyBackup(
  store: Store,
  backup: Backup,
  stop: AbortSignal,
  progress: Progress,
): Promise<Verified> {
  const { name, note } = backup;
  const { verifiedAt: _, damage: __, ...saved } = note;
  const path = store.location + name + snapshotSuffix;
  const write = async (more: Partial<Note>): Promise<Note> => {
    const written = { ...saved, ...more };
    await store.replace(name + noteSuffix, formatNote(written));
    return written;
  };
  try {
    await compare(await fetchSnapshot(store, backup, stop, progress), note, progress);
  } catch (error) {
    if (!(error instanceof DamagedBackup)) throw error;
    await write({ damage: error.message });
    throw new Failure(ExitCode.damaged, `${path} is DAMAGED: ${error.message}`);
  }
  const verified = await write({ verifiedAt: timeText(systemClock.wallMs()) });
  progress.hide();
  const words = `revision ${note.revision}, ${note.keys} keys, hash ${note.hash}`;
  return { note: verified, words: `verified ${path}: ${words}` };
}

async function compare(path: string, note: Note, progress: Progress): Promise<void> {
  const { revision } = note;
  const dataDir = join(scratchFolder(), 'data');
  const found = await restoreInto(dataDir, path, progress)
    .then(() =>
      withStoppedMember({ dataDir, walDir: '', disk: nodeDisk, log: silentLog }, (source) => {
        const { hash } = hashKvOfBuckets(source, revision);
        const keys = keysAt(source, revision);
        // A revision bump leaves a record with an empty key, which a member does not count.
        keys.note(new Uint8Array(0), { main: revision, sub: 0 }, true);
        return { hash, keys: keys.liveCount };
      }),
    )
    .catch((error: Error) => {
      // A full disk here says nothing about the backup.
      if (!(error instanceof DbRefusal) || isOfSystem(error)) throw error;
      throw new DamagedBackup(`it cannot be restored: ${error.message}`, { cause: error });
    });
  const names = { hash: 'hash is', keys: 'keys are' } as const;
  for (const what of ['hash', 'keys'] as const) {
    if (found[what] === note[what]) continue;
    const values = `${found[what]}, and the cluster had ${note[what]}`;
    throw new DamagedBackup(`at revision ${revision} its ${names[what]} ${values}`);
  }
}

async function restoreInto(dataDir: string, path: string, progress: Progress): Promise<void> {
  const defaults = restoreCommand.flags.map(
    ({ name, defaultText }) => [name, defaultText] as const,
  );
  const texts = new Map([...defaults, ['data-dir', dataDir] as const]);
  const text = (name: string): string => texts.get(name) ?? '';
  await restoreCommand.run({
    operands: [path],
    flags: { text, isOn: (name) => text(name) === 'true', count: (name) => Number(text(name)) },
    printResult: () => {},
    log: silentLog,
    progress,
  });
}

function isOfSystem(error: Error): boolean {
  for (let at: unknown = error; at instanceof Error; at = at.cause) {
    if ('errno' in at) return true;
  }
  return false;
}
