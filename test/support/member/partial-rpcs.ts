import { assert } from '../../../src/base/assert.ts';
import type { Rpc, RpcTable } from '../../../src/etcd/transport/rpc.ts';
import type { MethodDescriptor } from '../../../src/proto/descriptor.ts';
import { Code, StatusError } from '../../../src/proto/errors.ts';
import { services } from '../../../src/proto/generated/descriptors.ts';

/** A table with the given methods, in which every other method answers Unimplemented. */
export function partialRpcs(implemented: readonly Rpc[]): RpcTable {
  const table = new Map<string, Rpc>();
  for (const { methods } of services) {
    for (const method of methods) table.set(method.path, unimplemented(method));
  }
  for (const rpc of implemented) {
    const declared = table.get(rpc.path);
    assert(declared !== undefined, `${rpc.path} is not declared in proto/`);
    assert(declared.kind === rpc.kind, `${rpc.path} is declared as ${declared.kind}`);
    table.set(rpc.path, rpc);
  }
  return table;
}

function unimplemented({ name, path, kind }: MethodDescriptor): Rpc {
  const refusal = () => new StatusError(Code.unimplemented, `method ${name} not implemented`);
  if (kind === 'unary') {
    return {
      kind,
      path,
      handle: () => {
        throw refusal();
      },
    };
  }
  return { kind, path, open: (stream) => stream.fail(refusal()) };
}
