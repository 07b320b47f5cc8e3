/** Sorts the methods of the RPC table into those that can outlast a client and the others. */
import assert from 'node:assert/strict';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import type { MethodDescriptor } from '../../../src/proto/descriptor.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';

/** More bytes than sockets buffer. */
const large = { key: utf8Bytes('large/'), rangeEnd: utf8Bytes('large0') };
/** A lock, or an election, that another client holds. */
export const heldName = utf8Bytes('held');

function requestsOf(lease: bigint): Readonly<Record<string, object>> {
  return {
    'KV.Range': large,
    'KV.RangeStream': large,
    'KV.Txn': { success: [{ requestRange: large }] },
    'Watch.Watch': { createRequest: { key: heldName } },
    'Lease.LeaseKeepAlive': { ID: lease },
    'Maintenance.Hash': {},
    'Maintenance.HashKV': {},
    'Maintenance.Snapshot': {},
    'Lock.Lock': { name: heldName, lease },
    'Election.Campaign': { name: heldName, lease: lease + 1n },
    'Election.Observe': { name: heldName },
    'Health.Watch': {},
    'Failover.Observe': {},
  };
}

/** These answer at once, or do work that goes on without its client. */
const others = [
  /^(Auth|Cluster|Data|Top)\./,
  /^KV\.(Put|DeleteRange|Compact)$/,
  /^Lease\.Lease(Grant|Revoke|TimeToLive|Leases)$/,
  /^Maintenance\.(Alarm|Status|Defragment|MoveLeader|Downgrade)$/,
  /^Replica\.(ReplicaState|Replay|ChangeUsers|Promote)$/,
  /^(Lock\.Unlock|Election\.(Proclaim|Leader|Resign))$/,
  /^(Health\.(Check|List)|Failover\.(ForgetLeader|ReportServing|Drain))$/,
];

export type LongCall = { readonly method: MethodDescriptor; readonly request: object };

/** Two calls queue for `heldName`, with `lease` and the next. A method in neither list throws. */
export function longCalls(lease: bigint): readonly LongCall[] {
  const catchUp = { createRequest: { ...large, startRevision: 1 } };
  const calls: LongCall[] = [{ method: methods.Watch.Watch, request: catchUp }];
  for (const [service, ofService] of Object.entries(methods)) {
    for (const method of Object.values<MethodDescriptor>(ofService)) {
      const name = `${service}.${method.name}`;
      const request = requestsOf(lease)[name];
      if (request !== undefined) calls.push({ method, request });
      else assert.ok(method.kind === 'unary' && others.some((names) => names.test(name)), name);
    }
  }
  return calls;
}
