/** Says what an alarm means now, which may be long after it was raised, and what ends it. */

import type { Suggestion } from '../../api/cluster/remedies.ts';
import {
  type Cause,
  conditionIn,
  joinSentences,
  withMessage,
  withRemedies,
} from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { writeBlockingAlarm } from '../../core/alarms.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { largerVolumesPatch } from '../../core/operations/remedy.ts';
import { type PlanInput, pauseUntil, proceed, subReconciler } from '../../core/step.ts';
import { isGrowing } from '../../core/template/volume-growth.ts';
import { usedShareMax } from '../../core/template/volume-quota.ts';
import { hasOwnQuota } from '../../resources/store-quota.ts';
import { needsDefragAfterAlarm } from './defragmentation.ts';
import {
  commonRevision,
  fullestStore,
  isDisarmedByOperator,
  memberOnFullVolume,
} from './reclaim-space.ts';

/**
 * After a CORRUPT alarm, the operator has this long to find the member whose data differs. Then it
 * asks a person to find that member.
 */
const comparisonMs = 60_000;

const liveKeys = 'Live keys fill the store, so a compaction helps only after you have deleted some';

/** The conditions of an alarm. `facts` are sentences on what fills a full store. */
export function alarmConditions(
  input: PlanInput,
  soFar: EtcdClusterStatus,
  facts: readonly string[] = [],
) {
  const refusal = explainAlarm(input, facts);
  return refusal ? withMessage(soFar, refusal.reason, refusal.message, refusal.remedies) : [];
}

function explainAlarm(input: PlanInput, facts: readonly string[]): Cause | undefined {
  const { cluster, state, settings } = input;
  const alarm = writeBlockingAlarm(state);
  if (alarm === undefined) return undefined;
  const disarm = settings.advice.etcdctl(cluster, 'alarm disarm');
  if (alarm.reason === 'AlarmCorrupt') {
    const { reason, lastTransitionTime = '' } = conditionIn(cluster.status, 'Available') ?? {};
    const isCompared =
      reason === alarm.reason && input.nowMs - Date.parse(lastTransitionTime) >= comparisonMs;
    if (!isCompared || state.members.some(({ report }) => report?.store === 'alone')) return alarm;
    const action = 'If none is found, delete the claim and the pod of the one that is wrong, then';
    return withRemedies(alarm, { action, command: disarm });
  }
  if (!isDisarmedByOperator(input)) {
    const action = 'Once the stores have room';
    return withRemedies(alarm, compacting(input), growing(input), { action, command: disarm });
  }
  const saying = (text: string, ...more: readonly string[]) => ({
    ...alarm,
    message: joinSentences(`writes are refused: alarm NOSPACE, ${text}`, ...more),
  });
  const cramped = memberOnFullVolume(state);
  if (cramped !== undefined) {
    const text = `the volume of ${cramped.name} is nearly full. The operator disarms the alarm once it has room`;
    if (cramped.volume && isGrowing(cramped.volume))
      return saying(`${text}. Its expansion is requested, and StorageHealthy reports any failure`);
    return withRemedies(saying(text), compacting(input), {
      action: 'Remove other files from the volume, or raise spec.storageSpec.volumeSizeRequest',
      command: settings.advice.patch(cluster, largerVolumesPatch),
    });
  }
  const { name, usedShare } = fullestStore(state);
  if (usedShare <= usedShareMax) {
    const volume = "If it returns, a member's volume is nearly full, and its log says what to do";
    return saying(
      `although the stores have room again. The operator disarms it within a minute. ${volume}`,
    );
  }
  const full = `the store of ${name} uses ${Math.ceil(usedShare * 100)}% of its quota`;
  const end = `The operator disarms the alarm at ${usedShareMax * 100}% or less`;
  const told = (sentences: readonly string[], ...suggestions: readonly Suggestion[]) =>
    withRemedies(
      saying(full, ...facts, ...sentences),
      lookingAtKeys(input),
      ...suggestions,
      growing(input),
    );
  if (cluster.spec.maintenance?.nospace !== 'Remediate') {
    const contents = input.observed.storeContents;
    if (contents?.kind === 'scanning') return told([end]);
    const isLive = contents !== undefined && usedShare * contents.liveShare > usedShareMax;
    return isLive ? told([liveKeys, end]) : told([end], compacting(input));
  }
  const isCompacted =
    !input.observed.storeWork?.isCompacting &&
    commonRevision(state) === cluster.status?.maintenance?.compactedRevision;
  return isCompacted && !state.members.some((member) => needsDefragAfterAlarm(cluster, member))
    ? told(['The store is compacted and still full', end])
    : saying(full, ...facts, 'The operator is compacting the store');
}

function compacting({ cluster, state, settings }: PlanInput): Suggestion {
  const command = settings.advice.etcdctl(cluster, `compact ${commonRevision(state)}`);
  return { action: 'To discard the history, and the keys that you have deleted', command };
}

export function growing({ cluster, settings }: PlanInput): Suggestion {
  const [setting, command] = hasOwnQuota(cluster.spec.etcdOptions)
    ? ['--quota-backend-bytes in spec.etcdOptions', settings.advice.edit(cluster)]
    : ['spec.storageSpec.volumeSizeRequest', settings.advice.patch(cluster, largerVolumesPatch)];
  return { action: `For a larger quota, raise ${setting}`, command };
}

export function lookingAtKeys({ cluster, settings }: PlanInput): Suggestion {
  return { action: 'To see which keys take the space', command: settings.advice.top(cluster) };
}

/**
 * Polls while a member scans its database to see what fills it. The advice on the NOSPACE alarm
 * needs the result, and the end of a scan triggers no reconcile pass.
 */
export const awaitScan = subReconciler({ isUnreported: true }, (input) => {
  if (input.observed.storeContents?.kind !== 'scanning') return proceed;
  const cause = { reason: 'MakingRoom', message: 'scanning the store' } as const;
  return pauseUntil(input, input.nowMs + reconcileLimits.settleWaitMs, cause) ?? proceed;
});
