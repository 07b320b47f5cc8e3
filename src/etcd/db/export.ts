import { stat } from 'node:fs/promises';
import type { Progress } from '../../base/progress.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { DbRefusal } from '../storage/data-dir/refusal.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { type BboltSource, planBbolt, streamBbolt } from '../storage/snap/bbolt-writer.ts';
import { withTrailer, writeChunks } from '../storage/snap/snapshot-file.ts';
import { type DbCommand, operand } from './command.ts';
import { type OpenDatabase, walDirFlag, withDatabase } from './database.ts';

/** Writes the file that `etcdctl snapshot save` would get if the member were running. */
export const exportCommand: DbCommand = {
  name: 'export',
  operands: 'DIR FILE',
  summary: "a snapshot file from a stopped member's data directory",
  operandCount: 2,
  flags: [walDirFlag],
  run: async (call) => {
    const path = operand(call, 1);
    await refuseFolder(path);
    const { progress } = call;
    const write = async ({ source }: OpenDatabase): Promise<number> => {
      progress.begin('scanning the entries', undefined, 'entries');
      const plan = planBbolt(counted(source, progress));
      progress.begin('writing the snapshot', plan.sizeBytes, 'bytes');
      const chunks = countedChunks(streamBbolt(source, plan), progress);
      return await writeChunks(nodeDisk, path, withTrailer(chunks));
    };
    const totalSize = await withDatabase(call, write, { needsAll: true });
    call.printResult({
      columns: [
        ['file', path],
        ['total size', humanBytes(totalSize)],
      ],
      fields: [
        ['File', path],
        ['Size', totalSize],
      ],
      json: { file: path, totalSize },
    });
  },
};

function counted({ buckets }: BboltSource, progress: Progress): BboltSource {
  function* entries(bucket: BboltSource['buckets'][number]): ReturnType<typeof bucket.entries> {
    for (const entry of bucket.entries()) {
      progress.advance(1);
      yield entry;
    }
  }
  return { buckets: buckets.map((one) => ({ name: one.name, entries: () => entries(one) })) };
}

function* countedChunks(chunks: Iterable<Uint8Array>, progress: Progress): Iterable<Uint8Array> {
  for (const chunk of chunks) {
    yield chunk;
    progress.advance(chunk.length);
  }
}

/** Rejects an unusable target before the slow work starts. */
async function refuseFolder(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (path === '' || found?.isDirectory() === true) {
    throw new DbRefusal(`${JSON.stringify(path)} is not a file name`);
  }
}
