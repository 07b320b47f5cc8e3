import { bytesOf, parseInteger } from '../../base/text/go-text.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { type Answer, headerFields, type Line } from '../../command-support/terminal/answer.ts';
import type { Input } from '../../command-support/terminal/input.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  encodePutResponse,
  type PutRequestInit,
  type PutResponse,
} from '../../proto/generated/etcdserverpb.ts';
import { fieldLines, simpleLines } from './key-values.ts';

export const put: CommandBody = {
  usage: '[options] <key> <value>',
  details: `Writes a key. Without <value> it is read from standard input:

  etcdctl put <key> < file

Put -- before a value that begins with a dash:

  etcdctl put <key> -- -1`,
  flags: [
    { name: 'ignore-lease', type: 'bool', about: "Keep the key's current lease" },
    { name: 'ignore-value', type: 'bool', about: "Keep the key's current value" },
    { name: 'lease', type: 'text', initial: '0', about: 'Lease to attach, in hexadecimal' },
    { name: 'prev-kv', type: 'bool', about: 'Print the previous key and value' },
  ],
  run: runPut,
};

async function runPut({ args, flags, session }: Call): Promise<void> {
  const request = putRequest(args, flags, session.input);
  const connection = await session.connect();
  const answer = await connection.call(methods.KV.Put, request, session.deadline);
  session.show(putAnswer(answer, session.isHex));
}

function putAnswer(answer: PutResponse, isHex: boolean): Answer {
  return {
    simple: () => putLines(answer, isHex),
    fields: () => putFields(answer, isHex),
    json: { type: 'etcdserverpb.PutResponse', message: answer },
    protobuf: () => encodePutResponse(answer),
  };
}

export function putLines({ prevKv }: PutResponse, isHex: boolean): Line[] {
  return ['OK', ...simpleLines(prevKv === undefined ? [] : [prevKv], isHex)];
}

export function putFields({ header, prevKv }: PutResponse, isHex: boolean): string[] {
  const before = prevKv === undefined ? [] : fieldLines(prevKv, isHex, 'Prev');
  return [...headerFields(header, isHex), ...before];
}

/** Builds the request from `put`'s arguments, on the command line or within a transaction. */
export function putRequest(
  args: readonly string[],
  flags: FlagValues,
  input: Input,
): PutRequestInit {
  const needs = 'put command needs 1 argument and input from stdin or 2 arguments';
  const [key, given] = args;
  if (key === undefined) throw badArguments(needs);
  const ignoreValue = flags.isOn('ignore-value');
  if (ignoreValue && given !== undefined) {
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  let value: Uint8Array = Buffer.alloc(0);
  if (given !== undefined) value = bytesOf(given);
  else if (!ignoreValue) {
    value = input.all();
    if (value.length === 0) throw badArguments(needs);
  }
  const lease = parseInteger(flags.text('lease'), 16, 'Int');
  if ('error' in lease) throw badArguments(`bad lease ID (${lease.error}), expecting ID in Hex`);
  return {
    key: bytesOf(key),
    value,
    lease: lease.value,
    prevKv: flags.isOn('prev-kv'),
    ignoreValue,
    ignoreLease: flags.isOn('ignore-lease'),
  };
}
