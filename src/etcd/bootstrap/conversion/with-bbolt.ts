import { DbInUse, DbRefusal } from '../../storage/data-dir/refusal.ts';
import { isLockedByAnother } from '../../storage/file-system/file-locks.ts';
import { type BboltFile, openBbolt } from '../../storage/snap/bbolt-reader.ts';

/** Opens the file while `use` runs, and adds its name to errors. */
export async function withBbolt<T>(
  path: string,
  use: (file: BboltFile) => T | Promise<T>,
): Promise<T> {
  if (isLockedByAnother(path)) {
    throw new DbInUse(`another process, probably a running etcd, is using ${path}`);
  }
  let file: BboltFile | undefined;
  try {
    file = openBbolt(path);
    return await use(file);
  } catch (cause) {
    if (cause instanceof DbRefusal) throw cause;
    throw new DbRefusal(path, { cause });
  } finally {
    file?.close();
  }
}
