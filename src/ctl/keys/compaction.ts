import { parseInteger } from '../../base/text/go-text.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { CommandBody } from '../../command-support/session/command.ts';
import { methods } from '../../proto/generated/descriptors.ts';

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
    await connection.call(methods.KV.Compact, request, session.deadline);
    session.output.lines([`compacted revision ${revision.value}`]);
  },
};
