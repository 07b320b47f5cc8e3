import { emptyBytes, utf8Text } from '../../../base/bytes.ts';
import type { Applied } from '../../state/apply/applied-index.ts';
import { mainOf } from '../../state/mvcc/revision.ts';
import type { Store } from '../../storage/backend/checksums/checked-backend.ts';
import type { BboltFile } from '../../storage/snap/bbolt-reader.ts';

/** The last log entry applied to an etcd database. The term is 0 before etcd 3.5. */
export function positionOf(file: BboltFile): Applied {
  return { index: numberIn(file, 'consistent_index'), term: numberIn(file, 'term') };
}

/** 1 in an empty store. */
export function newestRevision(backend: Store): number {
  const last = backend.latest.range('history', emptyBytes, undefined, { reverse: true, limit: 1 });
  for (const [key] of last) return mainOf(key);
  return 1;
}

function numberIn(file: BboltFile, name: string): number {
  for (const [key, value] of file.entries('meta')) {
    if (utf8Text(key) !== name) continue;
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    const number = bytes.length === 8 ? Number(bytes.readBigUInt64BE()) : Number.NaN;
    if (!Number.isSafeInteger(number)) {
      throw new Error(`bucket meta, ${name}: ${bytes.toString('hex')} is not a log index`);
    }
    return number;
  }
  return 0;
}
