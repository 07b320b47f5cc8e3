/**
 * The files of a rewind, which gives the keys under a prefix their earlier values again. Only their
 * owner can read the files, and they are on disk before the first key is written. PATH is the value
 * of `--undo-file`. A run is one invocation of the command; an interrupted rewind is finished by a
 * second run.
 *
 * - PATH, the undo file: an export of the keys before the rewind. It is never replaced.
 * - PATH.target: an export of the earlier keys, in case a compaction removes them from etcd.
 * - PATH.unfinished, the mark: says that the rewind has not ended.
 * - PATH.REVISION: an export of the keys before a later run that overwrites other clients' changes.
 */
import { createHash } from 'node:crypto';
import { constants, createReadStream, existsSync, lstatSync } from 'node:fs';
import { access, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { plural } from '../../base/text/plural.ts';
import { badArguments } from '../../command-support/failure.ts';
import { nodeDisk } from '../../etcd/storage/file-system/node-disk.ts';
import { writeChunks } from '../../etcd/storage/snap/snapshot-file.ts';
import { encryptionWith } from '../destination/encryption.ts';
import { refuseEncryptedPlace, refusePlainAge } from './export-output.ts';
import { type ImportInput, importInput } from './import-input.ts';
import type { KeysHeader } from './keys-file.ts';
import type { KeysWork } from './old-state.ts';
import { isWritten, type RewindPlan } from './rewind-plan.ts';

/**
 * The content of PATH.unfinished. It holds no key or value from the store, so it is never
 * encrypted.
 */
type Mark = {
  /** The cluster and the prefix. */
  readonly subject: string;
  /** The revision and the checksum of the undo file. */
  readonly revision: number;
  readonly sha256: string;
  /**
   * What the user asked to go back to, for which PATH.target was read, and the revision of that
   * file.
   */
  readonly request: string | undefined;
  readonly oldRevision: number;
  readonly recipients: readonly string[];
};

/**
 * The earlier and the present keys of the prefix. Both are copied below TMPDIR, so that a
 * compaction during the rewind cannot remove either.
 */
export type States = {
  readonly plan: RewindPlan;
  readonly old: ImportInput;
  readonly oldRevision: number;
  readonly present: ImportInput;
  /** The header of the present state. */
  readonly header: KeysHeader;
};

export class UndoFile {
  readonly path: string;
  /** Set once PATH.REVISION is written. */
  secondPath: string | undefined;
  readonly #request: string | undefined;
  readonly #work: KeysWork;
  /** The mark of an earlier run. */
  readonly #first: Mark | undefined;

  private constructor(path: string, request: string | undefined, work: KeysWork, first?: Mark) {
    this.path = path;
    this.#request = request;
    this.#work = work;
    this.#first = first;
  }

  /**
   * `request` identifies the prefix and the old state. It is undefined if the old state must be
   * read again on each run.
   */
  static async at(path: string, request: string | undefined, work: KeysWork): Promise<UndoFile> {
    if (/^-?$|\/$|^[a-z][a-z\d+.-]+:\//i.test(path)) {
      throw badArguments(`--undo-file ${path || '""'} is not the name of a local file`);
    }
    await access(dirname(path), constants.W_OK).catch((cause: unknown) => {
      throw new Error(`the undo file cannot be written in ${dirname(path)}`, { cause });
    });
    return new UndoFile(path, request, work, await markOf(path));
  }

  get #isRepeated(): boolean {
    return this.#request !== undefined && this.#request === this.#first?.request;
  }

  /** The old state that an interrupted run of the same request saved, if it can be opened. */
  async savedOldState(): Promise<ImportInput | undefined> {
    const { encryption, stop } = this.#work;
    const target = `${this.path}.target`;
    const canOpen = encryption.canOpen(this.#first?.recipients ?? []);
    if (!this.#isRepeated || !canOpen || !existsSync(target)) return undefined;
    return await importInput(target, encryption, stop);
  }

  /**
   * Refuses to continue towards another revision. By now, the newest backup may hold the
   * half-rewound keys of the first run.
   */
  assertSameTarget(oldRevision: number): void {
    const first = this.#first?.oldRevision;
    if (!this.#isRepeated || first === oldRevision) return;
    const began = `the rewind of ${this.path} began towards revision ${first}, not ${oldRevision}`;
    throw new Error(`${began}: give --to-revision=${first}, or a key for ${this.path}.target`);
  }

  /** Refuses a path that cannot be used, and returns a function that saves the files. */
  async prepare(states: States, isUnencrypted = false): Promise<() => Promise<void>> {
    const { header, plan, old, oldRevision, present } = states;
    const [first, { say, encryption }] = [this.#first, this.#work];
    const implied = isUnencrypted ? [] : [first?.recipients, old.recipients];
    const recipients = [encryption.recipients, ...implied].find((one) => one?.length) ?? [];
    const target = { request: this.#request, oldRevision, recipients };
    if (first === undefined) {
      assertFree(this.path);
      if (recipients.length === 0) refusePlainAge(this.path);
      if (recipients.length === 0 && !isUnencrypted) await refuseEncryptedPlace(this.path);
      return async () => {
        // Check again, because the user may have taken a long time to confirm.
        assertFree(this.path);
        await this.#write(`${this.path}.target`, old, recipients);
        // The mark is written before the undo file gets its name, so a crash never leaves an undo
        // file without its mark.
        await this.#write(this.path, present, recipients, (sha256) =>
          this.#mark({ subject: subjectOf(header), revision: header.revision, sha256, ...target }),
        );
      };
    }
    if (first.subject !== subjectOf(header) || first.revision > header.revision) {
      const whose = 'belongs to an unfinished rewind of another prefix or cluster';
      throw new Error(`${this.path} ${whose}: give another --undo-file`);
    }
    say(`continuing a rewind: ${this.path} keeps the keys of revision ${first.revision}`);
    // Count the keys that would be overwritten although they changed after the first run began. The
    // first run's own writes are not among them, because they are not written again. So these come
    // from other clients.
    const newer = plan.count((one) => isWritten(one) && one.modRevision > first.revision);
    const second = `${this.path}.${header.revision}`;
    const changed = `${plural(newer, 'key has', 'keys have')} changed since`;
    if (newer > 0) say(`Warning: ${changed}, so the present keys go to ${second}`);
    return async () => {
      if (newer > 0) {
        await this.#write(second, present, recipients);
        this.secondPath = second;
      }
      if (this.#isRepeated) return;
      // Clear the request first, so that a crash cannot leave the new target marked with the first
      // request.
      await this.#mark({ ...first, request: undefined });
      await this.#write(`${this.path}.target`, old, recipients);
      await this.#mark({ ...first, ...target });
    };
  }

  /**
   * Removes the files after a run that wrote no key. Returns false and keeps them if there was an
   * earlier run, which may have written keys.
   */
  async withdraw(): Promise<boolean> {
    if (this.#first !== undefined) return false;
    await nodeDisk.remove(this.path);
    await removeMark(this.path);
    return true;
  }

  async #mark(mark: Mark): Promise<void> {
    const line = Buffer.from(`${JSON.stringify(mark)}\n`);
    await writeChunks(nodeDisk, `${this.path}.unfinished`, [line]);
  }

  async #write(
    path: string,
    input: ImportInput,
    recipients: readonly string[],
    written?: (sha256: string) => Promise<void>,
  ): Promise<void> {
    const { stop, progress } = this.#work;
    const plain = input.read();
    const chunks = recipients.length > 0 ? encryptionWith(recipients, []).encrypt(plain) : plain;
    progress.begin(`saving ${path}`, undefined, 'bytes');
    const hashed = async function* (): AsyncGenerator<Uint8Array> {
      const hash = createHash('sha256');
      for await (const chunk of chunks) {
        stop.throwIfAborted();
        if (written !== undefined) hash.update(chunk);
        progress.advance(chunk.length);
        yield chunk;
      }
      await written?.(hash.digest('hex'));
    };
    await writeChunks(nodeDisk, path, hashed());
  }
}

/** Ends the rewind whose undo file is at the path. False if there is none for these keys. */
export async function finishRewindOf(path: string, header: KeysHeader): Promise<boolean> {
  if ((await markOf(path))?.subject !== subjectOf(header)) return false;
  await removeMark(path);
  return true;
}

async function removeMark(path: string): Promise<void> {
  await nodeDisk.remove(`${path}.unfinished`);
  await nodeDisk.remove(`${path}.target`);
  await nodeDisk.syncDir(dirname(path));
}

/** Returns the mark only if its checksum matches the file that is at the path now. */
async function markOf(path: string): Promise<Mark | undefined> {
  const markPath = `${path}.unfinished`;
  if (!existsSync(markPath) || !existsSync(path)) return undefined;
  try {
    const mark = JSON.parse(await readFile(markPath, 'utf8')) as Mark;
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
    return hash.digest('hex') === mark.sha256 ? mark : undefined;
  } catch (cause) {
    throw new Error(`${markPath} cannot be checked against ${path}`, { cause });
  }
}

function assertFree(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  const why = 'exists, and belongs to no unfinished rewind';
  throw new Error(`${path} ${why}: give another --undo-file; nothing was written`);
}

function subjectOf({ clusterId, prefix }: KeysHeader): string {
  return `${clusterId} ${Buffer.from(prefix).toString('hex')}`;
}
