/** Compares proto/ with the descriptors that are compiled into Go etcd. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import protobuf from 'protobufjs';
import descriptorSchema from 'protobufjs/google/protobuf/descriptor.json' with { type: 'json' };
import type { MethodDescriptor } from '../../../src/proto/descriptor.ts';
import { enums, messages, methods } from '../../../src/proto/generated/descriptors.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';

type Named = { readonly name: string };
type Enum = Named & { readonly value: readonly (Named & { readonly number: number })[] };
type Field = Named & {
  readonly number: number;
  readonly label: string;
  readonly type: string;
  readonly typeName?: string;
  readonly oneofIndex?: number;
};
type Message = Named & {
  readonly field: readonly Field[];
  readonly nestedType: readonly Message[];
  readonly enumType: readonly Enum[];
  readonly oneofDecl: readonly Named[];
};
type Method = Named & {
  readonly inputType: string;
  readonly outputType: string;
  readonly clientStreaming?: boolean;
  readonly serverStreaming?: boolean;
};
type ProtoFile = {
  readonly package: string;
  readonly messageType: readonly Message[];
  readonly enumType: readonly Enum[];
  readonly service: readonly (Named & { readonly method: readonly Method[] })[];
};

const fileType = protobuf.Root.fromJSON(descriptorSchema).lookupType('FileDescriptorProto');
/** Every file has the option go_package, and nothing that is compared comes after the options. */
const OPTIONS_FIELD = 8;

/** Go embeds each file's descriptor as a string, which begins with the file's name and package. */
function* filesOf(program: Buffer, packageName: string): Generator<ProtoFile> {
  const mark = `.proto\x12${String.fromCharCode(packageName.length)}${packageName}`;
  for (let at = program.indexOf(mark); at !== -1; at = program.indexOf(mark, at + 1)) {
    const bytes = program.subarray(at + '.proto'.length);
    const reader = protobuf.Reader.create(bytes);
    for (let tag = 0; tag >>> 3 !== OPTIONS_FIELD; reader.skipType(tag & 7)) tag = reader.uint32();
    const file = fileType.decode(bytes.subarray(0, reader.pos));
    yield fileType.toObject(file, { arrays: true, enums: String }) as ProtoFile;
  }
}

function fieldText(type: string, isRepeated: boolean, oneof: string | undefined): string {
  return `${isRepeated ? 'repeated ' : ''}${type}${oneof === undefined ? '' : ` in ${oneof}`}`;
}

function typeLines(scope: string, types: readonly Message[], lists: readonly Enum[]): string[] {
  return [
    ...lists.flatMap(({ name, value }) =>
      value.map((one) => `${scope}.${name}.${one.name} = ${one.number}`),
    ),
    ...types.flatMap(({ name, field, nestedType, enumType, oneofDecl }) => [
      `${scope}.${name}`,
      ...field.map((one) => {
        const type = one.typeName?.slice(1) ?? one.type.replace('TYPE_', '').toLowerCase();
        const oneof = oneofDecl[one.oneofIndex ?? -1]?.name;
        const text = fieldText(type, one.label === 'LABEL_REPEATED', oneof);
        return `${scope}.${name}.${one.name} = ${one.number} ${text}`;
      }),
      ...typeLines(`${scope}.${name}`, nestedType, enumType),
    ]),
  ];
}

/** One line for each message, field, enum value and method. */
function linesOfEtcd(file: ProtoFile): readonly string[] {
  const calls = file.service.flatMap(({ name, method }) =>
    method.map(({ clientStreaming, serverStreaming, inputType, outputType, ...one }) => {
      const kind = clientStreaming ? 'bidi-stream' : serverStreaming ? 'server-stream' : 'unary';
      return `${file.package}.${name}/${one.name} ${kind} ${inputType.slice(1)} ${outputType.slice(1)}`;
    }),
  );
  return [...typeLines(file.package, file.messageType, file.enumType), ...calls];
}

function linesOfOurs(): readonly string[] {
  return [
    ...Object.entries(enums).flatMap(([name, values]) =>
      Object.entries(values).map(([value, number]) => `${name}.${value} = ${number}`),
    ),
    ...Object.entries(messages).flatMap(([message, fields]) => [
      message,
      ...fields.map(
        ({ name, number, type, typeName = type, repeated, oneof }) =>
          `${message}.${name} = ${number} ${fieldText(typeName, repeated, oneof)}`,
      ),
    ]),
    ...Object.values(methods)
      .flatMap((service) => Object.values<MethodDescriptor>(service))
      .map(
        ({ path, kind, request, response }) => `${path.slice(1)} ${kind} ${request} ${response}`,
      ),
  ];
}

/** Only the logs of older etcd have this message, and the fields are log entries of our own. */
const notInEtcd =
  /^etcdserverpb\.(V2Request|InternalRaftRequest\.(replay|promotion|revision_raise))\b/;

/** We capitalize these names differently, which is harmless because they never appear in JSON. */
function respelled(line: string): string {
  return line
    .replace(/(?<=^raftpb\.Entry\.)\w+/, (field) => field.toLowerCase())
    .replace(/^snappb\.snapshot/, 'snappb.Snapshot');
}

test("proto/ has etcd's messages, fields, enums and methods", {
  skip: missingPeers('etcd'),
}, () => {
  // By etcd's convention, the names of its packages end in "pb".
  const ours = new Set(linesOfOurs().filter((line) => /^\w+pb\./.test(line)));
  const packages = new Set([...ours].map((line) => line.slice(0, line.indexOf('.'))));
  const program = readFileSync(peerProgram('etcd'));
  const files = [...packages].flatMap((name) => [...filesOf(program, name)]);
  const theirs = new Set(files.flatMap(linesOfEtcd).map(respelled));
  assert.deepEqual(
    {
      missing: [...theirs].filter((line) => !ours.has(line)),
      added: [...ours].filter((line) => !theirs.has(line) && !notInEtcd.test(line)),
    },
    { missing: [], added: [] },
  );
});
