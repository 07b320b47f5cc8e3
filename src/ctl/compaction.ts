import {
  decodeCompactionResponse,
  encodeCompactionRequest,
} from '../etcd/proto/generated/etcdserverpb.ts';
import type { CommandBody } from './command.ts';
import { method } from './connection.ts';
import { badArguments, exitCodes, Failure } from './failure.ts';
import { parseInteger } from './go-text.ts';

const compact = method('KV/Compact', encodeCompactionRequest, decodeCompactionResponse);

export const compaction: CommandBody = {
  usage: '[options] <revision>',
  flags: [
    { name: 'physical', type: 'bool', about: 'Wait until old revisions are removed from disk' },
  ],
  async run({ args, flags, session }) {
    const [text, ...more] = args;
    if (text === undefined || more.length > 0) {
      throw badArguments('compaction command needs 1 argument');
    }
    const revision = parseInteger(text, 10, 'Int');
    if ('error' in revision) throw new Failure(exitCodes.error, revision.error);
    const connection = await session.connect();
    const request = { revision: Number(revision.value), physical: flags.isOn('physical') };
    await connection.call(compact, request, session.deadline);
    session.output.lines([`compacted revision ${revision.value}`]);
  },
};
