import { quoted } from '../../base/text/go-text.ts';
import { received } from '../../client/call-error.ts';
import type { Deadline } from '../../client/channel.ts';
import type { Connection } from '../../client/connection.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { type Answer, headerFields } from '../../command-support/terminal/answer.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  encodeRangeResponse,
  RangeRequest_SortOrder as order,
  type RangeRequestInit,
  type RangeResponse,
  RangeRequest_SortTarget as target,
} from '../../proto/generated/etcdserverpb.ts';
import { fromKeyRange, type KeyRange, plainRange, prefixRange } from './key-range.ts';
import { fieldLines, simpleLines } from './key-values.ts';

export const get: CommandBody = {
  usage: '[options] <key> [range_end]',
  flags: [
    {
      name: 'consistency',
      type: 'text',
      initial: 'l',
      about: 'l: linearizable; s: serializable (local, possibly stale)',
    },
    { name: 'count-only', type: 'bool', about: 'Print only the number of keys' },
    { name: 'from-key', type: 'bool', about: 'All keys from this one on' },
    { name: 'keys-only', type: 'bool', about: 'Keys without values' },
    { name: 'limit', type: 'integer', about: 'Maximum number of keys' },
    { name: 'max-create-rev', type: 'integer', about: 'Keys created at or before this revision' },
    { name: 'max-mod-rev', type: 'integer', about: 'Keys last written at this revision or before' },
    { name: 'min-create-rev', type: 'integer', about: 'Keys created at or after this revision' },
    { name: 'min-mod-rev', type: 'integer', about: 'Keys last written at this revision or later' },
    { name: 'order', type: 'text', about: 'ASCEND or DESCEND' },
    { name: 'prefix', type: 'bool', about: 'All keys with this prefix' },
    { name: 'print-value-only', type: 'bool', about: 'Values without keys' },
    { name: 'rev', type: 'integer', about: 'Read at this revision' },
    { name: 'sort-by', type: 'text', about: 'CREATE, KEY, MODIFY, VALUE or VERSION' },
    { name: 'stream', type: 'bool', about: 'Stream a large range in chunks' },
  ],
  run: runGet,
};

async function runGet({ args, flags, session }: Call): Promise<void> {
  const request = getRequest(args, flags);
  const connection = await session.connect();
  const answer = flags.isOn('stream')
    ? await streamed(connection, request, session.deadline)
    : await connection.call(methods.KV.Range, request, session.deadline);
  if (flags.isOn('count-only') && session.form !== 'fields') {
    throw badArguments('--count-only is only for `--write-out=fields`');
  }
  const isValueOnly = flags.isOn('print-value-only');
  if (isValueOnly && session.form !== 'simple') {
    throw badArguments('print-value-only is only for `--write-out=simple`');
  }
  session.show(rangeAnswer(answer, session.isHex, isValueOnly));
}

export function rangeAnswer(answer: RangeResponse, isHex: boolean, isValueOnly = false): Answer {
  return {
    simple: () => simpleLines(answer.kvs, isHex, isValueOnly),
    fields: () => rangeFields(answer, isHex),
    json: { type: 'etcdserverpb.RangeResponse', message: answer },
    protobuf: () => encodeRangeResponse(answer),
  };
}

export function rangeFields({ header, kvs, more, count }: RangeResponse, isHex: boolean): string[] {
  return [
    ...headerFields(header, isHex),
    ...kvs.flatMap((kv) => fieldLines(kv, isHex)),
    `"More" : ${more}`,
    `"Count" : ${count}`,
  ];
}

/** Builds the request from `get`'s arguments, on the command line or within a transaction. */
export function getRequest(args: readonly string[], flags: FlagValues): RangeRequestInit {
  if (args.length === 0) {
    const words = 'needs one argument as key and an optional argument as range_end';
    throw badArguments(`get command ${words}`);
  }
  const isCountOnly = flags.isOn('count-only');
  const keysOnly = flags.isOn('keys-only');
  const keys = rangeOf(args, flags, () => {
    if (keysOnly && isCountOnly) throw together('--keys-only', '--count-only');
  });
  const bound = (name: string): number => Math.max(0, flags.number(name));
  const request = {
    ...keys,
    serializable: isSerializable(flags.text('consistency')),
    limit: flags.number('limit'),
    revision: bound('rev'),
    ...sorting(flags),
    keysOnly,
    countOnly: isCountOnly,
    minCreateRevision: bound('min-create-rev'),
    maxCreateRevision: bound('max-create-rev'),
    minModRevision: bound('min-mod-rev'),
    maxModRevision: bound('max-mod-rev'),
  };
  checkBounds('CreateRev', request.minCreateRevision, request.maxCreateRevision);
  checkBounds('ModRev', request.minModRevision, request.maxModRevision);
  return request;
}

/**
 * The key range of `get` or `del`. `check` is the caller's own check of its flags. It runs after
 * `--prefix` and `--from-key` are checked, and before the arguments are.
 */
export function rangeOf(
  args: readonly string[],
  flags: FlagValues,
  check: () => void = () => {},
): KeyRange {
  const [key = '', end] = args;
  const isPrefix = flags.isOn('prefix');
  const isFromKey = flags.isOn('from-key');
  if (isPrefix && isFromKey) throw together('--prefix', '--from-key');
  check();
  if (!isPrefix && !isFromKey) return plainRange(key, end);
  if (end === undefined) return isPrefix ? prefixRange(key) : fromKeyRange(key);
  const words = 'only accept one argument when `--prefix` or `--from-key` is set';
  throw badArguments(`too many arguments, ${words}`);
}

function together(one: string, other: string): Failure {
  return badArguments(`\`${one}\` and \`${other}\` cannot be set at the same time, choose one`);
}

export function isSerializable(consistency: string): boolean {
  if (consistency === 's') return true;
  if (consistency === 'l') return false;
  throw new Failure(exitCodes.badFeature, `unknown consistency flag ${quoted(consistency)}`);
}

const sortTargets: Readonly<Record<string, number>> = {
  '': target.KEY,
  CREATE: target.CREATE,
  KEY: target.KEY,
  MODIFY: target.MOD,
  VALUE: target.VALUE,
  VERSION: target.VERSION,
};
const sortOrders: Readonly<Record<string, number>> = {
  '': order.NONE,
  ASCEND: order.ASCEND,
  DESCEND: order.DESCEND,
};

function sorting(flags: FlagValues): Pick<RangeRequestInit, 'sortOrder' | 'sortTarget'> {
  const sortOrder = sortOrders[flags.text('order').toUpperCase()];
  if (sortOrder === undefined) {
    throw new Failure(exitCodes.badFeature, `bad sort order ${flags.text('order')}`);
  }
  const sortTarget = sortTargets[flags.text('sort-by').toUpperCase()];
  if (sortTarget === undefined) {
    throw new Failure(exitCodes.badFeature, `bad sort target ${flags.text('sort-by')}`);
  }
  // Keys are already stored in this order; an explicit sort would make the server read them all.
  const isNatural = sortTarget === target.KEY && sortOrder === order.ASCEND;
  return { sortOrder: isNatural ? order.NONE : sortOrder, sortTarget };
}

function checkBounds(name: string, min: number, max: number): void {
  if (max === 0 || min <= max) return;
  const words = `getMin${name}(=${min}) > getMax${name}(=${max})`;
  throw new Failure(exitCodes.badFeature, words);
}

/** Merges a streamed response: lists are concatenated, and other fields take their last value. */
async function streamed(
  connection: Connection,
  request: RangeRequestInit,
  deadline: Deadline,
): Promise<RangeResponse> {
  let whole: RangeResponse = { header: undefined, kvs: [], more: false, count: 0 };
  const kvs: RangeResponse['kvs'][number][] = [];
  for await (const { rangeResponse: part } of received(
    await connection.serverStream(methods.KV.RangeStream, request, deadline),
  )) {
    if (part === undefined) continue;
    for (const kv of part.kvs) kvs.push(kv);
    const { header = whole.header, more, count } = part;
    whole = { header, kvs, more: more || whole.more, count: count || whole.count };
  }
  return whole;
}
