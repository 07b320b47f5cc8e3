import { quoted } from '../../base/text/go-text.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { headerFields, type Line } from '../../command-support/terminal/answer.ts';
import type { Output } from '../../command-support/terminal/output.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  type DeleteRangeRequestInit,
  type DeleteRangeResponse,
  encodeDeleteRangeResponse,
} from '../../proto/generated/etcdserverpb.ts';
import { rangeOf } from './get.ts';
import { fieldLines, simpleLines } from './key-values.ts';

export const del: CommandBody = {
  usage: '[options] <key> [range_end]',
  details: `Deletes a key, or all keys from <key> up to but excluding [range_end]. A range is
easy to give by mistake, so the command waits two seconds unless --range is set.`,
  flags: [
    { name: 'from-key', type: 'bool', about: 'All keys from this one on' },
    { name: 'prefix', type: 'bool', about: 'All keys with this prefix' },
    { name: 'prev-kv', type: 'bool', about: 'Print what was deleted' },
    { name: 'range', type: 'bool', about: 'Confirm a range delete and skip the delay' },
  ],
  run: runDel,
};

async function runDel({ args, flags, session }: Call): Promise<void> {
  const request = await deleteRequest(args, flags, session.output);
  const connection = await session.connect();
  const answer = await connection.call(methods.KV.DeleteRange, request, session.deadline);
  session.show({
    simple: () => deletedLines(answer, session.isHex),
    fields: () => deletedFields(answer, session.isHex),
    json: { type: 'etcdserverpb.DeleteRangeResponse', message: answer },
    protobuf: () => encodeDeleteRangeResponse(answer),
  });
}

export function deletedLines({ deleted, prevKvs }: DeleteRangeResponse, isHex: boolean): Line[] {
  return [String(deleted), ...simpleLines(prevKvs, isHex)];
}

export function deletedFields(answer: DeleteRangeResponse, isHex: boolean): string[] {
  const { header, deleted, prevKvs } = answer;
  const before = prevKvs.flatMap((kv) => fieldLines(kv, isHex, 'Prev'));
  return [...headerFields(header, isHex), `"Deleted" : ${deleted}`, ...before];
}

const regretMs = 2_000;

/** Builds the request from `del`'s arguments, on the command line or within a transaction. */
export async function deleteRequest(
  args: readonly string[],
  flags: FlagValues,
  output: Output,
): Promise<DeleteRangeRequestInit> {
  if (args.length === 0 || args.length > 2) {
    const words = 'needs one argument as key and an optional argument as range_end';
    throw badArguments(`del command ${words}`);
  }
  const keys = rangeOf(args, flags);
  const [first = '', end] = args;
  if (end !== undefined && !flags.isOn('range')) {
    output.complaint(
      `Warning: Keys between ${quoted(first)} and ${quoted(end)} will be deleted. Please interrupt ` +
        'the command within next 2 seconds to cancel. You can provide `--range` flag to avoid the ' +
        'delay.',
    );
    await new Promise((resolve) => setTimeout(resolve, regretMs));
  }
  return { ...keys, prevKv: flags.isOn('prev-kv') };
}
