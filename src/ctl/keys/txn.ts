import { bytesOf, parseInteger, quoted, unquote } from '../../base/text/go-text.ts';
import { readCommandLine } from '../../command-line/command-line.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, Command, CommandBody } from '../../command-support/session/command.ts';
import type { Session } from '../../command-support/session/session.ts';
import { headerFields, type Line } from '../../command-support/terminal/answer.ts';
import { goJson } from '../../command-support/terminal/go-json.ts';
import { wordsOf } from '../../command-support/terminal/input.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  type CompareInit,
  encodeTxnResponse,
  type RequestOpInit,
  type ResponseOp,
  Compare_CompareResult as result,
  type TxnResponse,
  Compare_CompareTarget as target,
} from '../../proto/generated/etcdserverpb.ts';
import { del, deletedFields, deletedLines, deleteRequest } from './del.ts';
import { get, getRequest, rangeFields } from './get.ts';
import { simpleLines } from './key-values.ts';
import { put, putFields, putLines, putRequest } from './put.ts';

export const txn: CommandBody = {
  usage: '[options]',
  details: `Reads one transaction from standard input: comparisons, what to do if all are true, and
what to do otherwise. Each of the three parts ends with an empty line:

  value("key") = "old"
  mod("other") > "0"

  put key new
  get other

  get key

Compared are value, version (ver), create (c), mod (m) and lease, by =, !=, < and >.`,
  flags: [{ name: 'interactive', short: 'i', type: 'bool', about: 'Prompt for each part' }],
  run: runTxn,
};

async function runTxn({ args, flags, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('txn command does not accept argument');
  const connection = await session.connect();
  const say = (title: string): void => {
    if (flags.isOn('interactive')) session.output.lines([title]);
  };
  say('compares:');
  const compare = linesOfPart(session).map(compareOf);
  say('success requests (get, put, del):');
  const success = await operationsOf(session);
  say('failure requests (get, put, del):');
  const failure = await operationsOf(session);
  // Time spent typing must not count against the timeout.
  const deadline = session.deadlineFromNow();
  const answer = await connection.call(methods.KV.Txn, { compare, success, failure }, deadline);
  session.show({
    simple: () => txnLines(answer, session.isHex),
    fields: () => txnFields(answer, session.isHex),
    json: { value: txnJson(answer) },
    protobuf: () => encodeTxnResponse(answer),
  });
}

function linesOfPart(session: Session): string[] {
  const lines: string[] = [];
  for (;;) {
    const line = session.input.line()?.trim();
    if (line === undefined) throw new Failure(exitCodes.invalidInput, 'EOF');
    if (line === '') return lines;
    lines.push(line);
  }
}

async function operationsOf(session: Session): Promise<RequestOpInit[]> {
  const operations: RequestOpInit[] = [];
  for (const line of linesOfPart(session)) operations.push(await operationOf(line, session));
  return operations;
}

const operations: Command = {
  name: '',
  about: '',
  commands: [
    { name: 'get', about: '', ...get },
    { name: 'put', about: '', ...put },
    { name: 'del', about: '', ...del },
  ],
};

async function operationOf(line: string, { input, output }: Session): Promise<RequestOpInit> {
  const words = wordsOf(line);
  const refused = (what: string): Failure =>
    new Failure(exitCodes.invalidInput, `invalid txn ${what}: ${line}`);
  if (words.length < 2) throw refused('compare request');
  const read = readCommandLine(operations, words);
  if (read.kind === 'parse-error') throw refused('request');
  const { args, flags } = read;
  switch (read.path[1]?.name ?? '') {
    case 'get':
      return { requestRange: getRequest(args, flags) };
    case 'put':
      return { requestPut: putRequest(args, flags, input) };
    case 'del':
      return { requestDeleteRange: await deleteRequest(args, flags, output) };
  }
  throw refused('request');
}

const results: Readonly<Record<string, number>> = {
  '=': result.EQUAL,
  '!=': result.NOT_EQUAL,
  '>': result.GREATER,
  '<': result.LESS,
};

/** Parses a comparison such as `mod("key") > "0"`. */
function compareOf(line: string): CompareInit {
  const malformed = (more: string): Failure =>
    new Failure(exitCodes.invalidInput, `malformed comparison: ${line}${more}`);
  const at = line.indexOf('(');
  if (at === -1) throw malformed('');
  const name = line.slice(0, at);
  const key = unquote(line.slice(at + 1));
  const behindKey = line.slice(at + 1 + (key?.length ?? 0));
  const [operatorText = '', operator = ''] =
    key === undefined ? [] : (/^\) *(\S+) */.exec(behindKey) ?? []);
  const value = operator === '' ? undefined : unquote(behindKey.slice(operatorText.length));
  if (key === undefined || value === undefined) {
    const found = `${name}(${quoted(key?.value ?? '')}) ${operator} ${quoted('')}`;
    throw malformed(`; got ${found}`);
  }
  const compared = comparedValue(name, value.value);
  if (compared === undefined) throw malformed(` (unknown target ${name})`);
  if (compared === 'no number') {
    throw new Failure(exitCodes.invalidInput, `invalid txn compare request: ${line}`);
  }
  const found = results[operator];
  if (found === undefined) throw malformed(` (unknown operator ${operator})`);
  return { key: bytesOf(key.value), result: found, ...compared };
}

function comparedValue(name: string, text: string): CompareInit | 'no number' | undefined {
  const number = parseInteger(text, name === 'lease' ? 16 : 10, 'Int');
  const value = 'value' in number ? number.value : undefined;
  const numeric = (make: (value: bigint) => CompareInit): CompareInit | 'no number' =>
    value === undefined ? 'no number' : make(value);
  switch (name) {
    case 'ver':
    case 'version':
      return numeric((version) => ({ target: target.VERSION, version: Number(version) }));
    case 'c':
    case 'create':
      return numeric((rev) => ({ target: target.CREATE, createRevision: Number(rev) }));
    case 'm':
    case 'mod':
      return numeric((rev) => ({ target: target.MOD, modRevision: Number(rev) }));
    case 'val':
    case 'value':
      return { target: target.VALUE, value: bytesOf(text) };
    case 'lease':
      return numeric((lease) => ({ target: target.LEASE, lease }));
  }
  return undefined;
}

function txnLines({ succeeded, responses }: TxnResponse, isHex: boolean): Line[] {
  const linesOf = (response: ResponseOp): Iterable<Line> => {
    const { responseDeleteRange, responsePut, responseRange } = response;
    if (responseDeleteRange !== undefined) return deletedLines(responseDeleteRange, isHex);
    if (responsePut !== undefined) return putLines(responsePut, isHex);
    return simpleLines(responseRange?.kvs ?? [], isHex);
  };
  return [
    succeeded ? 'SUCCESS' : 'FAILURE',
    ...responses.flatMap((response) => ['', ...linesOf(response)]),
  ];
}

function txnFields({ header, succeeded, responses }: TxnResponse, isHex: boolean): string[] {
  const fieldsOf = (response: ResponseOp): string[] => {
    const { responseDeleteRange, responsePut, responseRange } = response;
    if (responseDeleteRange !== undefined) return deletedFields(responseDeleteRange, isHex);
    if (responsePut !== undefined) return putFields(responsePut, isHex);
    return responseRange === undefined ? [] : rangeFields(responseRange, isHex);
  };
  return [
    ...headerFields(header, isHex),
    `"Succeeded" : ${succeeded}`,
    ...responses.flatMap(fieldsOf),
  ];
}

/** Go wraps each response in an extra object for the oneof. */
function txnJson(answer: TxnResponse): Readonly<Record<string, unknown>> {
  const shown = goJson('etcdserverpb.TxnResponse', { ...answer, responses: [] });
  if (answer.responses.length === 0) return shown;
  const responses = answer.responses.map((one) => ({
    Response: goJson('etcdserverpb.ResponseOp', one),
  }));
  return { ...shown, responses };
}
