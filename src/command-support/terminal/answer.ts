/**
 * Prints a response in the format chosen with `-w`. As in etcdctl, an unsupported format is
 * rejected only after the request has run.
 */
import { encodePutResponse, type ResponseHeader } from '../../proto/generated/etcdserverpb.ts';
import { formatId, stringifyBigJson } from '../../proto/ids.ts';
import { exitCodes, Failure } from '../failure.ts';
import { goJsonChunks } from './go-json.ts';
import type { Output } from './output.ts';

export const outputFormats = ['fields', 'json', 'protobuf', 'simple', 'table'] as const;
export type OutputFormat = (typeof outputFormats)[number];

export type Line = string | Uint8Array;

export type Answer = {
  readonly simple: () => Iterable<Line>;
  /** The lines for `-w fields`. */
  readonly fields?: () => Iterable<Line>;
  readonly table?: () => string;
  /** A protobuf message and its full type name, printed like the Go struct, or a custom value. */
  readonly json: { readonly type: string; readonly message: object } | { readonly value: unknown };
  readonly protobuf?: () => Uint8Array;
};

export function showAnswer(output: Output, form: OutputFormat, answer: Answer): void {
  switch (form) {
    case 'simple':
      return output.lines(answer.simple());
    case 'fields':
      return output.lines((answer.fields ?? unsupported(form))());
    case 'table':
      return output.lines([(answer.table ?? unsupported(form))()]);
    case 'protobuf':
      return output.raw((answer.protobuf ?? unsupported(form))());
    case 'json': {
      const { json } = answer;
      if ('value' in json) return output.lines([stringifyBigJson(json.value)]);
      for (const chunk of goJsonChunks(json.type, json.message)) output.raw(chunk);
      return;
    }
  }
}

function unsupported(form: OutputFormat): () => never {
  return () => {
    throw new Failure(exitCodes.badFeature, `${form} not supported as output format`);
  };
}

/** The first lines of every answer with `-w fields`. */
export function headerFields(header: ResponseHeader | undefined, isHex: boolean): string[] {
  const { clusterId = 0n, memberId = 0n, revision = 0, raftTerm = 0 } = header ?? {};
  const id = (value: bigint): string => (isHex ? formatId(value) : String(unsigned(value)));
  return [
    `"ClusterID" : ${id(clusterId)}`,
    `"MemberID" : ${id(memberId)}`,
    ...(revision > 0 ? [`"Revision" : ${revision}`] : []),
    `"RaftTerm" : ${raftTerm}`,
  ];
}

/** The output for a change whose response contains only a header. */
export function doneAnswer(
  { header }: { readonly header: ResponseHeader | undefined },
  simple: readonly Line[],
  isHex: boolean,
): Answer {
  return {
    simple: () => simple,
    fields: () => headerFields(header, isHex),
    json: { type: 'etcdserverpb.PutResponse', message: { header } },
    protobuf: () => encodePutResponse({ header }),
  };
}

export function unsigned(id: bigint): bigint {
  return BigInt.asUintN(64, id);
}

/** Formats a lease id: signed as in Go, or as sixteen hexadecimal digits. */
export function leaseText(id: bigint, isHex: boolean): string {
  return isHex ? leaseHex(id) : String(BigInt.asIntN(64, id));
}

export function leaseHex(id: bigint): string {
  const signed = BigInt.asIntN(64, id);
  const digits = (signed < 0n ? -signed : signed).toString(16);
  return signed < 0n ? `-${digits.padStart(15, '0')}` : digits.padStart(16, '0');
}
