/** lmdb's list of free pages, when it is long and scattered. A fault here can end the process. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { rounds } from '../../../test/support/rounds.ts';
import { testSeed } from '../../../test/support/seed.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { seededRandom } from '../../base/random.ts';
import { Findings } from '../db/findings.ts';
import { LmdbFile } from '../db/lmdb-file.ts';
import { checkStructure } from '../db/lmdb-structure.ts';
import { nodeDisk } from '../io/node-disk.ts';
import { decodeCheckpoint } from './checkpoint-file.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { checkpointName, dataName } from './prepare-file.ts';

/** Two of these values fill a page. */
const [keys, valueBytes] = [8_000, 1_500];

const openAt = (dir: string) =>
  LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });

function put(backend: LmdbBackend, count: number, pick: (at: number) => number, bytes: number) {
  backend.write((txn) => {
    for (let at = 0; at < count; at += 1)
      txn.put('index', utf8Bytes(String(1e6 + pick(at))), new Uint8Array(bytes));
  });
}

/** Checks the state of the last checkpoint, which later commits must leave alone. */
function assertSound(dir: string): void {
  const { metaPages } = decodeCheckpoint(readFileSync(`${dir}/${checkpointName}`));
  const file = new LmdbFile(`${dir}/${dataName}`, metaPages);
  const findings = new Findings();
  checkStructure(file, file.metas[0] ?? assert.fail('no meta page'), findings);
  file.close();
  assert.deepEqual(findings.described, []);
}

/** Mixes small and scattered writes with checkpoints, restarts and defragmentations. */
async function churn(t: TestContext, seed: number, steps: number): Promise<void> {
  const base = mkdtempSync(`${tmpdir()}/etcdts-free-list-`);
  t.after(() => rmSync(base, { recursive: true, force: true }));
  const random = seededRandom(seed);
  const anyKey = () => random.below(keys);
  let dir = `${base}/first`;
  let backend = await openAt(dir);
  put(backend, keys, (at) => at, valueBytes);
  await backend.checkpoint();
  for (let step = 0; step < steps; step += 1) {
    const draw = random.below(20);
    if (draw < 7) put(backend, 1 + random.below(10), anyKey, valueBytes);
    else if (draw < 10) put(backend, 1_500, anyKey, valueBytes);
    // No run of free pages is long enough for this value.
    else if (draw < 13) put(backend, 1, () => keys, 200_000 + random.below(200_000));
    else if (draw < 17) {
      assertSound(dir);
      await backend.checkpoint();
    } else {
      const next = draw < 19 ? dir : `${base}/${step}`;
      if (next !== dir) await backend.copyTo(next);
      await backend.close();
      if (next !== dir) rmSync(dir, { recursive: true });
      dir = next;
      backend = await openAt(dir);
    }
  }
  await backend.close();
}

// With the binding's default of `maxFreeSpaceToRetain`, this seed aborts in `mdb_freelist_save`.
test('a commit survives a search that reaches the oldest free page', (t) => churn(t, 6, 60));

const seed = testSeed();
test(`every page stays either used or free (seed ${seed})`, (t) => churn(t, seed, rounds(40)));
