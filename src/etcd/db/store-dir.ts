import type { Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../base/text/error-text.ts';
import { readCheckpoint } from '../storage/backend/lmdb/checkpoint-file.ts';
import { checkpointName, dataName } from '../storage/backend/lmdb/prepare-file.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { DbRefusal } from '../storage/data-dir/refusal.ts';
import type { DiskLock } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { textFlag } from './command.ts';
import type { Findings } from './damage/findings.ts';
import { LmdbFile } from './damage/lmdb-file.ts';
import { loadedStatePath, lockMember, refuseOutline } from './stopped-member.ts';

/**
 * A data directory that no member is using, or just its state folder (the one with the lmdb file).
 */
export type StoreDir = {
  /** The path as the user gave it. */
  readonly path: string;
  /** The folder of the state that the next start would open. */
  readonly state: string;
  /** Undefined if the path is a state folder. */
  readonly member: DataDir | undefined;
  release(): Promise<void>;
};

/**
 * Which lmdb meta pages to read: those in the file, or those saved by the last checkpoint (the last
 * state known to be on disk). `auto` picks those that the next start would use.
 */
export const metaChoices = ['auto', 'file', 'checkpoint'] as const;
export const metaFlag = textFlag(
  'meta',
  'which meta pages to use: auto (as for the next start), file, checkpoint',
  'auto',
);
export type MetaChoice = (typeof metaChoices)[number];

/**
 * Opens a data directory or a state folder. Holds the data directory's lock so that no member can
 * start in it, and throws if one is running.
 */
export async function openStoreDir(path: string, walDir: string): Promise<StoreDir> {
  if ((await maybeStat(path))?.isFile() === true) {
    throw new DbRefusal(
      `${path} is a file, and this command takes the data directory of a stopped member; ` +
        'etcd-ts db status reads a snapshot',
    );
  }
  if (await isThere(join(path, dataName))) {
    refuseOutline(resolve(path));
    const lock = await maybeLock(memberOf(path));
    return { path, state: path, member: undefined, release: async () => await lock?.release() };
  }
  const member = new DataDir(path, walDir);
  if (!(await isThere(member.state))) {
    if (await isThere(member.etcdDatabase)) {
      throw new DbRefusal(
        `${path} is a data directory of Go etcd, and this command takes one of etcd-ts; ` +
          'etcd-ts db status reads it, etcd-ts db import makes one of etcd-ts from it',
      );
    }
    const why = `it has no member/state${await nearbyDataDir(path)}`;
    throw new DbRefusal(`${path} is not a data directory of etcd-ts: ${why}`);
  }
  const lock = await maybeLock(path);
  try {
    const state = await loadedStatePath(member, nodeDisk);
    if (!(await isThere(join(state, dataName)))) {
      throw new DbRefusal(`${member.state} has no ${dataName} in any of its folders`);
    }
    return { path, state, member, release: async () => await lock?.release() };
  } catch (error) {
    await lock?.release();
    throw error;
  }
}

/** Assumes that the state is in its usual place, DATA_DIR/member/state/INDEX. */
function memberOf(state: string): string {
  return dirname(dirname(dirname(resolve(state))));
}

/** A copied data directory may have no lock file. */
async function maybeLock(dataDir: string): Promise<DiskLock | undefined> {
  if (!(await isThere(join(dataDir, 'member', 'lock')))) return undefined;
  return await lockMember(dataDir, nodeDisk);
}

type StateFile = {
  readonly file: LmdbFile;
  readonly metasFrom: 'file' | 'checkpoint';
  /** True before the first checkpoint: the next start discards the file and replays the log. */
  readonly isDiscarded: boolean;
};

/**
 * Opens the state's file with the chosen meta pages: by default the checkpoint's, which the
 * member's next start would use.
 */
export async function openStateFile(
  state: string,
  choice: MetaChoice,
  findings: Findings,
): Promise<StateFile> {
  const path = join(state, dataName);
  const checkpointPath = join(state, checkpointName);
  let metaPages: Uint8Array | undefined;
  let isDiscarded = false;
  let hasChecksums = false;
  try {
    const checkpoint = await readCheckpoint(nodeDisk, checkpointPath);
    hasChecksums = checkpoint?.hasChecksums === true;
    if (checkpoint === undefined) {
      const message = 'it is missing: a member does not start without it';
      findings.damage('checkpoint', { file: checkpointPath }, message);
    } else if (choice !== 'file') {
      metaPages = checkpoint.metaPages;
      isDiscarded = metaPages === undefined;
    }
  } catch (error) {
    const cause = error instanceof Error ? (error.cause ?? error) : error;
    const message = messageOf(cause);
    findings.damage('checkpoint', { file: checkpointPath }, message);
  }
  if (choice === 'checkpoint' && metaPages === undefined) {
    throw new DbRefusal(`${checkpointPath} has no meta pages`);
  }
  const metasFrom = metaPages === undefined ? 'file' : 'checkpoint';
  return { file: new LmdbFile(path, metaPages, hasChecksums), metasFrom, isDiscarded };
}

export function parseMetaChoice(text: string): MetaChoice {
  const choice = metaChoices.find((known) => known === text);
  if (choice !== undefined) return choice;
  throw new DbRefusal(`--meta is one of ${metaChoices.join(', ')}`);
}

async function isThere(path: string): Promise<boolean> {
  return (await maybeStat(path)) !== undefined;
}

async function maybeStat(path: string): Promise<Stats | undefined> {
  try {
    return await stat(path);
  } catch (error) {
    if ((error as { code?: unknown }).code === 'ENOENT') return undefined;
    throw error;
  }
}

/**
 * A hint for a path that is not a data directory: `etcd-ts up` and the operator keep a member's
 * data one folder further down.
 */
export async function nearbyDataDir(path: string): Promise<string> {
  const dir = join(path, 'data');
  const member = await stat(join(dir, 'member')).catch(() => undefined);
  return member?.isDirectory() === true ? `, but ${dir} is one` : '';
}
