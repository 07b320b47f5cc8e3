import type { Log } from '../../base/log.ts';
import { AlarmType } from '../../proto/generated/etcdserverpb.ts';
import { hasSpace, leaseGrantCost, quotaWithHeadroom } from '../state/alarm/quota.ts';
import type { State } from '../state/apply/state.ts';

/**
 * Reports a store that is full before it serves, in a cluster that has no NOSPACE alarm. That
 * happens to data that came from etcd under the same quota, since our store can be larger. A
 * learner throws: once promoted, it would raise the alarm and stop the whole cluster's writes.
 */
export function checkQuotaAtStart(
  { backend, alarms, membership }: State,
  memberId: bigint,
  quotaBytes: number | undefined,
  log: Log,
): void {
  const sizeBytes = backend.sizeInUseBytes();
  if (hasSpace(sizeBytes, leaseGrantCost, quotaBytes) || alarms.has(AlarmType.NOSPACE)) return;
  const problem =
    `the store takes ${sizeBytes} bytes and its quota is ${quotaBytes} (data from etcd can take ` +
    `more room here): start this member with --quota-backend-bytes=${quotaWithHeadroom(sizeBytes)} or more`;
  if (membership.member(memberId)?.isLearner === true) throw new Error(problem);
  log.warn(`${problem}, or the next write raises the NOSPACE alarm`);
}
