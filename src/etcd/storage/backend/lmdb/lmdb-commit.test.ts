import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes } from '../../../../base/bytes.ts';
import { ChunkPool, PendingWrites } from '../write-behind/pending-writes.ts';
import { CommitInstructions } from './lmdb-commit.ts';

test('an empty commit never reaches the binding, which would write out of bounds', async () => {
  let startCount = 0;
  const commits = new CommitInstructions({
    addressOf: () => 0,
    start: (_address, ended) => {
      startCount += 1;
      ended(0);
    },
    databaseOf: () => 1,
  });
  assert.equal(await commits.run(new PendingWrites(new ChunkPool(0))), 0);
  assert.equal(startCount, 0);
  const writes = new PendingWrites(new ChunkPool(0));
  writes.set('index', utf8Bytes('k'), utf8Bytes('v'));
  assert.equal(await commits.run(writes), 0);
  assert.equal(startCount, 1);
});
