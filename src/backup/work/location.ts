/** Parses a destination, the folder or bucket that holds backups, as users type it. */
import { existsSync, lstatSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { badArguments } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import { cloudUrlOf, locationKinds, refuseMistypedUrl, storeAt } from '../cloud/cloud-url.ts';
import { refuseOtherFlags } from '../cloud/clouds.ts';
import { FolderStore } from '../destination/folder-store.ts';
import { encryptedSuffix, metadataSuffix, snapshotSuffix } from '../destination/metadata.ts';
import type { Store } from '../destination/store.ts';

export type Location = {
  readonly store: Store;
  /** The name of one backup; undefined means the newest. */
  readonly name: string | undefined;
};

type Split = { readonly folder: string; readonly name: string | undefined };

/** A backup may be named by any of its files. */
const suffixes = [snapshotSuffix, snapshotSuffix + encryptedSuffix, metadataSuffix];

/** Parses the command's only argument as a destination. */
export async function destinationOf(call: Call): Promise<Location> {
  const location = await locationOf(call);
  if (location.name === undefined) return location;
  throw badArguments(`${call.args[0]} is one backup: give the folder that it is in`);
}

/** Parses the command's only argument as a destination, or as one backup in it. */
export async function locationOf({ args, flags, session }: Call): Promise<Location> {
  const { environment } = session;
  const [typed = '', ...more] = args;
  const text = typed.trim();
  if (text === '' || more.length > 0) throw badArguments('give exactly one destination');
  const url = cloudUrlOf(text);
  if (url !== undefined) {
    const { folder, name } = split(`/${url.key}`);
    return { store: await storeAt({ ...url, key: folder.slice(1) }, flags, environment), name };
  }
  refuseOtherUrls(text);
  // If a folder has exactly this name, with surrounding spaces or a leading tilde, it is taken
  // literally.
  const isLiteral = existsSync(split(typed).folder) && split(typed).folder !== './';
  const { folder, name } = onDisk(isLiteral ? typed : pathOf(text, environment['HOME']));
  refuseOtherFlags(flags, `${folder} is a folder`);
  return { store: new FolderStore(folder), name };
}

/** The backup that `--backup` names, by its name or by one of its files. */
export function backupNameIn(text: string): string {
  const { name } = split(text.trim());
  if (name !== undefined) return name;
  throw badArguments(`--backup ${text || '""'} is not a backup's name, as "list" shows them`);
}

function refuseOtherUrls(text: string): void {
  refuseMistypedUrl(text, 'folder');
  const scheme = /^(\w[\w+.-]+):\//.exec(text)?.[1];
  if (scheme === undefined || scheme.toLowerCase() === 'file') return;
  throw badArguments(`backups are kept in ${locationKinds}, not ${scheme}://`);
}

/** Expands a tilde, because no shell does that in quotes, a unit file or a manifest. */
function pathOf(text: string, home: string | undefined): string {
  if (text === '-') throw badArguments(`backups are kept in ${locationKinds}, not in a pipe`);
  if (/^~(?:\/|$)/.test(text)) return (home || homedir()) + text.slice(1);
  if (/^~[^/]+\//.test(text)) throw badArguments(`${text}: write that user's home folder in full`);
  if (!/^file:\//i.test(text)) return text;
  const url = URL.parse(text);
  if (url?.host === '' && !/[?#]|%2f|%(?![\da-f]{2})/i.test(text)) return fileURLToPath(url);
  throw badArguments(`${text} is not a local path: write file:///PATH, or the path alone`);
}

function onDisk(path: string): Split {
  const named = split(path);
  const found = existsSync(path) ? statSync(path) : undefined;
  if (found?.isDirectory() === true) return { folder: path, name: undefined };
  if (found === undefined) {
    refuseObstacles(named.folder);
    return named;
  }
  if (named.name !== undefined && existsSync(named.folder + named.name + metadataSuffix))
    return named;
  // A link such as `latest.snapshot` stands for the backup that it points to.
  const target = lstatSync(path).isSymbolicLink() && found.isFile() ? realpathSync(path) : path;
  const backup = [split(target), named].find(({ name }) => name !== undefined);
  if (backup !== undefined) return backup;
  const hint = found.isFile() ? '; "etcd-ts db restore" takes a snapshot file' : '';
  throw badArguments(`${path} is a file, not a folder of backups${hint}`);
}

/** Throws if a folder cannot be made, because a parent path blocks it. */
function refuseObstacles(folder: string): void {
  for (let path = resolve(folder); ; path = dirname(path)) {
    if (existsSync(path)) {
      if (statSync(path).isDirectory()) return;
      throw badArguments(`${path} is a file, not a folder of backups`);
    }
    const target = maybeTarget(path);
    if (target !== undefined) throw badArguments(`${path} is a broken link to ${target}`);
  }
}

function maybeTarget(link: string): string | undefined {
  try {
    return readlinkSync(link);
  } catch {
    return undefined;
  }
}

function split(text: string): Split {
  const at = text.lastIndexOf('/') + 1;
  const suffix = suffixes.find((one) => text.endsWith(one) && text.length - one.length > at);
  const name = text.slice(at, text.length - (suffix?.length ?? 0));
  // `list` shows names without a suffix.
  const isName = suffix !== undefined || /^\d{4}-\d\d-\d\dT\d{6}Z-rev-\d+$/.test(name);
  return isName ? { folder: text.slice(0, at) || './', name } : { folder: text, name: undefined };
}
