/** Says how much room a restore needs, once its data directory has run out of it. */
import { statSync } from 'node:fs';
import { constants } from 'node:os';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import type { LaterHistory } from '../../etcd/db/restore/later-history.ts';

/**
 * What the store keeps beside a change's key and value: its revisions, and its place in the tree.
 */
const changeOverheadBytes = 100;

export class NoSpace extends Failure {
  readonly storeBytes: number;

  constructor(storeBytes: number) {
    const needed = `the restored store needs about ${humanBytes(storeBytes)}`;
    super(exitCodes.error, `no space left on device: ${needed}`);
    this.storeBytes = storeBytes;
  }
}

/**
 * Turns a full disk into `NoSpace`, with an estimate of the size. Returns other errors unchanged.
 */
export function explainNoSpace(
  error: unknown,
  snapshotPath: string,
  history: LaterHistory | undefined,
): unknown {
  if (!isNoSpace(error)) return error;
  let bytes = statSync(snapshotPath).size;
  for (const { key, value } of history?.changes ?? []) {
    bytes += key.length + value.length + changeOverheadBytes;
  }
  return new NoSpace(bytes);
}

/** Node.js gives the name of the code, and lmdb its number. */
export function isNoSpace(error: unknown): boolean {
  const codes: readonly unknown[] = [
    'ENOSPC',
    'EDQUOT',
    constants.errno.ENOSPC,
    constants.errno.EDQUOT,
  ];
  for (let at = error; at instanceof Error; at = at.cause) {
    if ('code' in at && codes.includes(at.code)) return true;
  }
  return false;
}
