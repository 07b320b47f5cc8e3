import { silentLog } from '../../base/log.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { SimpleTokens } from '../state/auth/simple-token.ts';
import { LiveState } from '../state/live-state.ts';
import { systemMachine } from '../state/machine.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { DbRefusal } from '../storage/data-dir/refusal.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { type DbCommand, operand } from './command.ts';
import { locateData } from './database.ts';
import { loadedStatePath, lockMember } from './stopped-member.ts';

/** docs/adr/0012-defragmentation.md describes the steps, and what a kill during each one leaves. */
export const defragCommand: DbCommand = {
  name: 'defrag',
  operands: 'DIR',
  summary: "reclaims the free space in a stopped member's store",
  operandCount: 1,
  flags: [],
  run: async (call) => {
    const place = await locateData(operand(call, 0));
    if (place.kind !== 'member') {
      throw new DbRefusal(`${operand(call, 0)} is not a data directory of etcd-ts`);
    }
    const lock = await lockMember(place.dataDir, nodeDisk);
    try {
      const { before, after } = await defragment(place.dataDir);
      call.printResult({
        columns: [
          ['size before', humanBytes(before)],
          ['size after', humanBytes(after)],
        ],
        fields: [
          ['SizeBefore', before],
          ['SizeAfter', after],
        ],
        json: { sizeBefore: before, sizeAfter: after },
        text: `defragmented ${place.dataDir} from ${humanBytes(before)} to ${humanBytes(after)}`,
      });
    } finally {
      await lock.release();
    }
  },
};

/** The log is not touched, so the next start replays the same entries as before. */
async function defragment(dataDir: string): Promise<{ before: number; after: number }> {
  const dir = new DataDir(dataDir, '');
  await loadedStatePath(dir, nodeDisk);
  const state = await LiveState.open({
    ...systemMachine,
    dir,
    log: silentLog,
    leaseTtlSecondsMin: 1,
    quotaBytes: undefined,
    learnersMax: Number.POSITIVE_INFINITY,
    tokens: new SimpleTokens({ ttlMs: 1, tokensMax: 1 }),
  });
  try {
    const before = state.current.backend.sizeBytes();
    await state.defragment();
    return { before, after: state.current.backend.sizeBytes() };
  } finally {
    await state.close();
  }
}
