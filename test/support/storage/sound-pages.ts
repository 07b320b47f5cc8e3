import assert from 'node:assert/strict';
import { Findings } from '../../../src/etcd/db/damage/findings.ts';
import { LmdbFile } from '../../../src/etcd/db/damage/lmdb-file.ts';
import { checkStructure } from '../../../src/etcd/db/damage/lmdb-structure.ts';
import { dataName } from '../../../src/etcd/storage/backend/lmdb/prepare-file.ts';

/**
 * Asserts that a store's trees are intact, and that each page is used once or free once. It checks
 * the last commit, or the one that `metaPages` describe.
 */
export function assertSoundPages(dir: string, metaPages?: Uint8Array): void {
  const file = new LmdbFile(`${dir}/${dataName}`, metaPages);
  const findings = new Findings();
  try {
    checkStructure(file, file.metas[0] ?? assert.fail('no meta page'), findings);
  } finally {
    file.close();
  }
  // lmdb does not write pages at the end of the file that it has taken and freed again.
  assert.deepEqual(
    findings.described.filter(({ kind }) => kind !== 'file-cut'),
    [],
  );
}
