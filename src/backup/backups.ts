import { maybeParseNote, type Note, noteSuffix, snapshotSuffix } from './note.ts';
import type { Store } from './store.ts';

export type Backup = {
  /** The file name without its suffix. */
  readonly name: string;
  readonly note: Note;
  /** False if the snapshot is missing or its size differs from the note's. */
  readonly isWhole: boolean;
};

/** Lists backups, oldest first. A save writes its note last, so unfinished saves are not listed. */
export async function backupsIn(store: Store): Promise<readonly Backup[]> {
  const files = await store.list();
  const sizes = new Map(files.map(({ name, bytes }) => [name, bytes]));
  const names = files
    .filter(({ name }) => name.endsWith(noteSuffix))
    .map(({ name }) => name.slice(0, -noteSuffix.length))
    .toSorted();
  const backups: Backup[] = [];
  for (const name of names) {
    const note = maybeParseNote((await store.readText(name + noteSuffix)) ?? '');
    if (note === undefined) continue;
    backups.push({ name, note, isWhole: sizes.get(name + snapshotSuffix) === note.bytes });
  }
  return backups;
}

/** The backup itself is damaged, as opposed to being unreachable. */
export class DamagedBackup extends Error {
  override readonly name = 'DamagedBackup';
}
