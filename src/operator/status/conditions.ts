import type { Condition } from '../api/etcd-cluster.ts';
import type { RecoveryStatus } from '../api/recovery-status.ts';
import { isGuarded } from '../model/guarded-members.ts';
import type { StepInput, StepOutcome } from '../model/outcome.ts';
import { type Picture, voters } from '../model/picture.ts';
import type { PlanInput } from '../model/step.ts';
import { authVerdict } from '../users/auth-verdict.ts';
import { refusalOf } from './alarms.ts';
import { backupReady } from './backup-ready.ts';
import { withSpaceAdvice } from './maintenance.ts';
import { obstaclesOf, reasonOf } from './member-reason.ts';
import { quorumAdvice, recoveryConditions } from './recovery.ts';
import { storageHealthy } from './storage-healthy.ts';
import { tlsReady } from './tls-ready.ts';

type Verdict = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

/**
 * Computes the conditions that docs/conditions.md describes. Available, Progressing, Degraded and
 * StorageHealthy are always present. TLSReady, AuthReady and BackupReady appear when the feature is
 * used or requested. QuorumLost and DataLossPossible concern a permanent loss (recovery.ts).
 */
export function conditionsOf(
  input: PlanInput,
  recovery: RecoveryStatus | undefined,
  outcome: StepOutcome,
  now: string,
): readonly Condition[] {
  const { picture } = input;
  const advice = quorumAdvice(input, recovery);
  const verdicts = [
    available(picture, advice),
    progressing(outcome),
    degraded(picture, outcome, advice),
    storageHealthy(input),
    ...[
      tlsReady(input),
      authReady(input),
      backupReady(input.cluster, input.observed.backups),
    ].filter((verdict) => verdict !== undefined),
    ...recoveryConditions(input, recovery),
  ];
  const { status, metadata } = input.cluster;
  return verdicts.map((verdict) => {
    const before = status?.conditions.find(({ type }) => type === verdict.type);
    const isSame = before?.status === verdict.status;
    return {
      ...withSpaceAdvice(input, verdict),
      observedGeneration: metadata.generation,
      lastTransitionTime: isSame ? before.lastTransitionTime : now,
    };
  });
}

function available(picture: Picture, advice: string | undefined): Verdict {
  const type = 'Available';
  if (!picture.hasFormed) {
    return { type, status: 'False', reason: 'NotFormed', message: forming(picture) };
  }
  if (picture.isElecting) return { type, status: 'False', ...electing };
  if (picture.list === undefined || picture.leader === undefined) {
    const message = quorumLost(picture, advice);
    return { type, status: 'False', reason: 'QuorumLost', message };
  }
  const refusal = refusalOf(picture);
  if (refusal !== undefined) return { type, status: 'False', ...refusal };
  const message = `${picture.leader.name} leads ${voters(picture).length} voters`;
  return { type, status: 'True', reason: 'ClusterAvailable', message };
}

const electing = { reason: 'Electing', message: 'the members are electing a leader' } as const;

function forming(picture: Picture): string {
  const why = obstaclesOf(picture).join('; ');
  return `the cluster is being formed${why === '' ? '' : `, but ${why}`}`;
}

function quorumLost(picture: Picture, advice: string | undefined): string {
  if (advice !== undefined) return advice;
  if (picture.members.length === 0) {
    return (
      'no member and no volume of this cluster is left; for a new, empty one delete this ' +
      'EtcdCluster and apply it again'
    );
  }
  const why = picture.members.flatMap((member) =>
    member.health.isHealthy || member.ordinal === undefined
      ? []
      : [`${member.name}: ${reasonOf(member)}`],
  );
  const toLetIn = picture.tls.advice === '' ? [] : [picture.tls.advice];
  return ['no quorum of members answers', ...toLetIn, ...why].join('; ');
}

function progressing(outcome: StepOutcome): Verdict {
  const type = 'Progressing';
  switch (outcome.then) {
    case 'continue':
      return { type, status: 'False', reason: 'ClusterStable', message: 'as specified' };
    case 'act': {
      const message = outcome.actions
        .map(({ kind }) => kind)
        .filter((kind) => kind !== 'emit-event');
      return {
        type,
        status: 'True',
        reason: outcome.reason,
        message: [...new Set(message)].join(', '),
      };
    }
    case 'wait': {
      const isActive = outcome.reason !== 'Paused' && outcome.reason !== 'WaitingForQuorum';
      const status = isActive ? 'True' : 'False';
      return { type, status, reason: outcome.reason, message: outcome.message };
    }
    case 'fail':
      return { type, status: 'False', reason: outcome.reason, message: outcome.message };
  }
}

function degraded(picture: Picture, outcome: StepOutcome, advice: string | undefined): Verdict {
  const type = 'Degraded';
  if (!picture.hasFormed) {
    return { type, status: 'Unknown', reason: 'NotFormed', message: forming(picture) };
  }
  if (outcome.then === 'fail') {
    return { type, status: 'True', reason: outcome.reason, message: outcome.message };
  }
  if (picture.isElecting) return { type, status: 'True', ...electing };
  if (picture.list === undefined || picture.leader === undefined) {
    const message = quorumLost(picture, advice);
    return { type, status: 'True', reason: 'QuorumLost', message };
  }
  const refusal = refusalOf(picture);
  if (refusal !== undefined) return { type, status: 'True', ...refusal };
  const ill = voters(picture).flatMap((member) =>
    member.health.isHealthy ? [] : [`${member.name}: ${reasonOf(member)}`],
  );
  if (ill.length > 0) {
    return { type, status: 'True', reason: 'MembersUnhealthy', message: ill.join('; ') };
  }
  const message = 'all voters are healthy';
  return { type, status: 'False', reason: 'ClusterHealthy', message };
}

/** Returns undefined while authentication is neither requested nor enabled. */
function authReady(input: StepInput): Verdict | undefined {
  const verdict = authVerdict(input.cluster, input.observed.access, isGuarded(input));
  return verdict && { type: 'AuthReady', ...verdict };
}
