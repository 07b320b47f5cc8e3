import { readdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { MemberData } from '../../../base/reports/member-data.ts';
import { decodeMetadata } from '../../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../../proto/ids.ts';
import { readTail } from '../../bootstrap/conversion/replay-log.ts';
import { readApplied } from '../../state/apply/applied-index.ts';
import { Membership } from '../../state/membership/membership.ts';
import { readRevisionMarks } from '../../state/mvcc/compaction.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { segmentsAmong } from '../../storage/wal/segment.ts';
import { type DbCall, type DbCommand, operand, textFlag } from '../command.ts';
import { locateData, walDirFlag } from '../database.ts';
import type { Result } from '../output.ts';
import { withStoppedMember } from '../stopped-member.ts';

export const identifyCommand: DbCommand = {
  name: 'identify',
  operands: 'DIR',
  summary: 'cluster ID, member ID, revision and last write of a stopped member',
  operandCount: 1,
  flags: [
    walDirFlag,
    textFlag('result-file', 'also write the result as JSON; {} if DIR has no member'),
  ],
  run: async (call) => {
    const resultFile = call.flags.text('result-file');
    const isEmpty = !(await nodeDisk.exists(join(operand(call, 0), 'member')));
    // Written in place, because kubelet mounts the termination message as a single file.
    if (isEmpty && resultFile !== '') return await writeFile(resultFile, '{}\n');
    const data = await identify(call);
    if (resultFile !== '') await writeFile(resultFile, `${JSON.stringify(data)}\n`);
    call.printResult(resultOf(data));
  },
};

async function identify(call: DbCall): Promise<MemberData> {
  const place = await locateData(operand(call, 0));
  if (place.kind !== 'member')
    throw new DbRefusal(`${operand(call, 0)} is not a data directory of etcd-ts`);
  const [{ dataDir }, walDir] = [place, call.flags.text(walDirFlag.name)];
  const { wal } = new DataDir(dataDir, walDir);
  return await withStoppedMember(
    { dataDir, walDir, disk: nodeDisk, log: call.log },
    async (_, txn) => {
      const { term, index } = readApplied(txn);
      const { metadata } = await readTail(wal, { term, index }, nodeDisk);
      const { ClusterID, NodeID } = decodeMetadata(metadata);
      const { voters, learners } = Membership.load(txn).confState();
      const { last, scheduled, finished } = readRevisionMarks(txn);
      const lastSegment = segmentsAmong(await readdir(wal)).at(-1)?.name ?? '';
      return {
        clusterID: formatId(ClusterID),
        memberID: formatId(NodeID),
        voters: voters.map(formatId),
        learners: learners.map(formatId),
        term,
        index,
        revision: Math.max(1, last, scheduled, finished),
        writtenAt: (await stat(join(wal, lastSegment))).mtime.toISOString(),
      };
    },
  );
}

function resultOf(data: MemberData): Result {
  const { clusterID, memberID, revision, writtenAt, voters } = data;
  return {
    columns: [
      ['cluster', clusterID],
      ['member', memberID],
      ['revision', String(revision)],
      ['last write', writtenAt],
      ['voters', voters.join(' ')],
    ],
    fields: [
      ['ClusterID', clusterID],
      ['MemberID', memberID],
      ['Revision', revision],
      ['WrittenAt', writtenAt],
      ['Voters', voters.join(' ')],
    ],
    json: data,
  };
}
