import type { Call } from '../ctl/command.ts';
import { badArguments } from '../ctl/failure.ts';
import { FolderStore } from './folder-store.ts';
import { noteSuffix, snapshotSuffix } from './note.ts';
import { parseS3Place, readS3Settings } from './s3-settings.ts';
import type { Store } from './store.ts';

export type Location = {
  readonly store: Store;
  /** The name of one backup; undefined means the newest. */
  readonly name: string | undefined;
};

/** Parses the command's only argument as a destination. */
export async function destinationOf(call: Call): Promise<Location> {
  const location = await locationOf(call);
  if (location.name === undefined) return location;
  throw badArguments(`${call.args[0]} is one backup: give the folder that it is in`);
}

/** Parses the command's only argument as a destination, or as one backup in it. */
export async function locationOf({ args, flags, session }: Call): Promise<Location> {
  const [text = '', ...more] = args;
  if (text === '' || more.length > 0) throw badArguments('give one place for backups');
  const scheme = /^(\w+):\/\//.exec(text)?.[1];
  const { folder, name } = split(text);
  if (scheme === undefined) return { store: new FolderStore(folder), name };
  if (scheme !== 's3')
    throw badArguments(`backups are kept in folders and s3://, not ${scheme}://`);
  const place = parseS3Place(folder);
  const settings = readS3Settings(flags, session.environment);
  const { S3Store } = await import('./s3-store.ts');
  return { store: new S3Store(place, settings, session.environment), name };
}

/** A backup may be named by either of its files. */
function split(text: string): { readonly folder: string; readonly name: string | undefined } {
  const suffix = [snapshotSuffix, noteSuffix].find((one) => text.endsWith(one));
  if (suffix === undefined) return { folder: text, name: undefined };
  const at = text.lastIndexOf('/') + 1;
  return { folder: text.slice(0, at) || './', name: text.slice(at, -suffix.length) };
}
