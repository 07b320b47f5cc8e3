import { decodeTxnResponse, encodeTxnRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import {
  keyAt,
  putPath,
  putRequests,
  runWrites,
  txnPath,
  valueAt,
  versionsOf,
} from '../keyspace.ts';
import { alone, crowd, type Requests, type Shape } from '../load/unary-load.ts';
import { measureLoad } from '../measure.ts';
import { atLeast, keysAt, loaded, loadedKeys, type Scale, type Scenario } from '../scenario.ts';
import type { Target } from '../target.ts';

function writing(
  shape: Shape,
  path: string,
  make: (target: Target, scale: Scale) => Promise<Requests> | Requests,
): Scenario['run'] {
  return async (target, scale) => {
    const requests = await make(target, scale);
    const endpoints = [await target.leader()];
    return await measureLoad(target, scale, shape, (n) =>
      runWrites(target, endpoints, path, shape, n, requests),
    );
  };
}

export function putting(keys: number, shape = crowd): Scenario['run'] {
  return writing(shape, putPath, (_, scale) => putRequests(keysAt(scale, keys)));
}

/**
 * Each slot is the only writer of its keys and so knows their versions. Every compare must succeed.
 */
async function comparePuts(target: Target): Promise<Requests> {
  const versions = await versionsOf(target, loadedKeys);
  const slots = crowd.connections * crowd.streams;
  const turns = new Uint32Array(slots);
  const keysPerSlot = loadedKeys / slots;
  return {
    next: (slot) => {
      const turn = turns[slot] as number;
      turns[slot] = turn + 1;
      const index = slot + slots * (turn % keysPerSlot);
      const version = versions[index] as number;
      versions[index] = version + 1;
      const key = keyAt(index);
      return encodeTxnRequest({
        compare: [{ key, target: 0, result: 0, version }],
        success: [{ requestPut: { key, value: valueAt(index) } }],
        failure: [{ requestRange: { key } }],
      });
    },
    check: (_, bytes, from, to) => {
      if (!decodeTxnResponse(bytes.subarray(from, to)).succeeded) {
        throw new Error('a compare that must hold did not');
      }
    },
  };
}

const common = { table: 'ceiling', server: loaded } as const;

export const putScenarios: readonly Scenario[] = [
  {
    name: 'put',
    title: 'Put, 50×20',
    ...common,
    goals: [{ figure: 'cpuMicros', max: 0.2 }],
    run: putting(loadedKeys),
  },
  {
    name: 'put-1x1',
    title: 'Put, 1×1',
    ...common,
    goals: [{ figure: 'p50Ms', max: 0.9 }],
    run: putting(loadedKeys, alone),
  },
  {
    name: 'txn',
    title: 'Compare-and-put, 50×20',
    ...common,
    goals: [atLeast(3)],
    run: writing(crowd, txnPath, comparePuts),
  },
  {
    name: 'three-put',
    title: 'Three members: Put, 50×20',
    table: 'ceiling',
    server: { members: 3 },
    run: putting(loadedKeys),
  },
];
