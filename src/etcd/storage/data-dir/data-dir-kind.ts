import type { Log } from '../../../base/log.ts';
import { newerFormatExitCode } from '../../../version.ts';
import type { Disk } from '../file-system/disk.ts';
import { beforeRecoveryName, etcdBackupName, stagingName } from './data-dir.ts';
import { formatRefusal } from './format-file.ts';

/** A refusal to start, with its exit code: etcd's, where etcd has that refusal. */
export class StartRefusal extends Error {
  override readonly name = 'StartRefusal';
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}

/**
 * Checks a data directory before anything is written to it. A v2 proxy's directory is refused,
 * because the user cannot have meant to start a member on it.
 */
export async function checkDataDirKind(disk: Disk, root: string, log: Log): Promise<void> {
  if (!(await disk.exists(root))) return;
  const refusal = await formatRefusal(disk, root);
  if (refusal !== undefined) throw new StartRefusal(refusal, newerFormatExitCode);
  const names = (await disk.list(root)).toSorted();
  const isMember = names.includes('member');
  const isProxy = names.includes('proxy');
  for (const name of names) {
    if (name === 'member' || name === 'proxy' || isOurs(name)) continue;
    log.warn('found invalid file under data directory', { filename: name, 'data-dir': root });
  }
  if (isMember && isProxy) {
    throw new StartRefusal('invalid datadir; both member and proxy directories exist', 1);
  }
  if (isProxy) throw new StartRefusal('v2 http proxy has already been deprecated in 3.6', 2);
}

function isOurs(name: string): boolean {
  return [stagingName, etcdBackupName, beforeRecoveryName].some((ours) => name.startsWith(ours));
}
