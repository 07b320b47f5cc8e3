/**
 * A rewind gives the keys under a prefix their earlier values again. This file gets those values:
 * from an old revision of the running cluster, from an exported file, or from backups.
 */
import { hasEtcdError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import type { Wanted } from '../history/select.ts';
import type { Work } from '../work/work.ts';
import { backupPages } from './backup-pages.ts';
import { type ImportInput, importInput, privateCopy } from './import-input.ts';
import { exportLines, type KeyPage, livePages } from './key-pages.ts';
import type { CloudFile } from './path-argument.ts';

export type OldState = {
  /**
   * Identifies the request. If an interrupted rewind is repeated with the same name, it uses the
   * keys that the first run saved, and `open` is not called. Without a name, `open` is called each
   * time.
   */
  readonly name?: string;
  /**
   * Set for a local file. That may be the undo file of an unfinished rewind, which has the keys as
   * they were before that rewind.
   */
  readonly path?: string;
  /**
   * Opens the old keys as an export. If the result has `recipients`, the undo file is encrypted to
   * them by default.
   */
  readonly open: () => Promise<ImportInput>;
};

export type KeysWork = Pick<Work, 'encryption' | 'stop' | 'progress' | 'print' | 'say'>;

export function stateAtRevision(
  work: KeysWork,
  connection: Connection,
  prefix: Uint8Array,
  revision: number,
): OldState {
  const explain = (error: unknown): never => {
    if (!hasEtcdError(error, 'Compacted')) throw error;
    throw new Error(`revision ${revision} is compacted: rewind from backups or from an export`);
  };
  const open = () => copyOfPages(work, livePages(connection, prefix, revision)).catch(explain);
  return { name: `revision ${revision}`, open };
}

/** `path` may be `-`. */
export function stateInFile({ encryption, stop }: KeysWork, path: string | CloudFile): OldState {
  return {
    ...(typeof path === 'string' && { path }),
    open: () => importInput(path, encryption, stop),
  };
}

export function stateInBackups(work: Work, wanted: Wanted, prefix: Uint8Array): OldState {
  const open = async (): Promise<ImportInput> => {
    const { pages, recipients } = await backupPages(work, wanted, prefix);
    return { ...(await copyOfPages(work, pages)), recipients };
  };
  return { name: `${work.store.location} ${JSON.stringify(wanted)}`, open };
}

export async function copyOfPages(
  { stop, progress }: KeysWork,
  pages: AsyncIterable<KeyPage>,
  seen?: (page: KeyPage) => void,
): Promise<ImportInput> {
  progress.begin('reading', undefined, 'entries');
  const lines = exportLines(pages, (page) => {
    seen?.(page);
    progress.advance(page.kvs.length);
  });
  return await privateCopy(lines, stop);
}
