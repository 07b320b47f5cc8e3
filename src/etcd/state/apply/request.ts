import { assert } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import type { Steps } from '../../../base/steps.ts';
import { atOnce } from '../../../base/steps.ts';
import type { InternalRaftRequest } from '../../../proto/generated/etcdserverpb.ts';
import {
  AlarmRequest_AlarmAction as Action,
  type AlarmMember,
  type AlarmRequest,
  AlarmType,
  encodeAlarmResponse,
} from '../../../proto/generated/etcdserverpb.ts';
import { bytesOf } from '../../../proto/kv-response.ts';
import { updateStorageVersion } from '../membership/storage-version.ts';
import type { CompactionJob } from '../mvcc/compaction.ts';
import { applyAuthRequest } from './auth.ts';
import { applyRaise } from './bump.ts';
import type { ApplyContext, ResponseBody } from './context.ts';
import { applyDeleteRange, applyPut, applyRange, checkPut } from './kv.ts';
import { applyLeaseCheckpoint, applyLeaseGrant, applyLeaseRevoke } from './lease.ts';
import { applyPromotion, applyRevision, applyStep } from './replica.ts';
import { applyTxn } from './txn.ts';

/** A request's response and its effects other than key changes. */
export type RequestEffect = {
  readonly body: Uint8Array;
  readonly compaction?: CompactionJob | undefined;
  readonly alarmsChanged?: boolean;
  readonly membersChanged?: boolean;
  readonly clusterVersionChanged?: boolean;
};

/**
 * Returns the steps of a request whose cost depends on the data, or undefined for other requests.
 */
export function stepsOf(
  context: ApplyContext,
  { txn, deleteRange, range, leaseRevoke, replay }: InternalRaftRequest,
): Steps<ResponseBody> | undefined {
  if (txn !== undefined) return applyTxn(context, txn);
  if (deleteRange !== undefined) return applyDeleteRange(context, deleteRange);
  if (range !== undefined) return applyRange(context, range);
  if (replay?.revision !== undefined) return applyRevision(context, replay.revision);
  return leaseRevoke && applyLeaseRevoke(context, leaseRevoke);
}

/** A rejected request throws an EtcdError and changes nothing. */
export function applyRequest(context: ApplyContext, request: InternalRaftRequest): RequestEffect {
  if (request.put !== undefined) {
    checkPut(context, request.put);
    return { body: bytesOf(applyPut(context, request.put)) };
  }
  const steps = stepsOf(context, request);
  if (steps !== undefined) {
    const body = atOnce(steps);
    assert(typeof body !== 'function', 'only a long entry leaves reads for later');
    return { body: bytesOf(body) };
  }
  if (request.compaction !== undefined) {
    const { state, write } = context;
    const compaction = state.store.scheduleCompaction(write.txn, request.compaction.revision);
    // etcd's metrics count reading the response's revision as a range.
    state.store.counts.ranges += 1;
    return { body: emptyBytes, compaction };
  }
  if (request.leaseGrant !== undefined) {
    return { body: applyLeaseGrant(context, request.leaseGrant) };
  }
  if (request.leaseCheckpoint !== undefined) {
    return { body: applyLeaseCheckpoint(context, request.leaseCheckpoint) };
  }
  if (request.alarm !== undefined) return applyAlarm(context, request.alarm);
  if (request.replay !== undefined) {
    return { body: emptyBytes, compaction: applyStep(context, request.replay) };
  }
  if (request.promotion !== undefined) {
    return { body: emptyBytes, compaction: applyPromotion(context, request.promotion) };
  }
  if (request.revisionRaise !== undefined) {
    return { body: emptyBytes, compaction: applyRaise(context, request.revisionRaise) };
  }
  return applyClusterRequest(context, request);
}

function applyClusterRequest(context: ApplyContext, request: InternalRaftRequest): RequestEffect {
  const { membership } = context.state;
  const { txn } = context.write;
  if (request.clusterVersionSet !== undefined) {
    const { ver } = request.clusterVersionSet;
    updateStorageVersion(txn, membership.setClusterVersion(txn, ver));
    return { body: emptyBytes, clusterVersionChanged: true };
  }
  if (request.clusterMemberAttrSet !== undefined) {
    const { memberID, memberAttributes } = request.clusterMemberAttrSet;
    const { name, clientUrls } = memberAttributes ?? { name: '', clientUrls: [] };
    const membersChanged = membership.setAttributes(txn, memberID, { name, clientUrls });
    return { body: emptyBytes, membersChanged };
  }
  if (request.downgradeInfoSet !== undefined) {
    const { enabled, ver } = request.downgradeInfoSet;
    membership.setDowngrade(txn, { enabled, targetVersion: ver });
    return { body: emptyBytes, clusterVersionChanged: true };
  }
  if (request.downgradeVersionTest !== undefined) return { body: emptyBytes };
  const body = applyAuthRequest(context, request);
  assert(body !== undefined, 'an entry holds a request that this version knows');
  return { body };
}

/** GET lists the alarms; other actions return the alarm they raised or cleared, if any. */
function applyAlarm(context: ApplyContext, request: AlarmRequest): RequestEffect {
  const { action, memberID, alarm } = request;
  const { alarms } = context.state;
  const { txn } = context.write;
  let answer: readonly AlarmMember[] = [];
  switch (action) {
    case Action.GET:
      answer = alarms.list(alarm);
      break;
    case Action.ACTIVATE:
      if (alarm !== AlarmType.NONE) answer = [alarms.activate(txn, memberID, alarm)];
      break;
    case Action.DEACTIVATE: {
      const lowered = alarms.deactivate(txn, memberID, alarm);
      if (lowered !== undefined) answer = [lowered];
      break;
    }
    default:
      break;
  }
  const alarmsChanged = action !== Action.GET && answer.length > 0;
  return { body: encodeAlarmResponse({ alarms: answer }), alarmsChanged };
}
