import { durationMs, durationPattern } from './duration.ts';
import type { Schema } from './status-schema.ts';

/** `spec.recovery`; without it a person decides what happens to a cluster that lost its quorum. */
export type RecoverySpec = {
  /** How long the claim of a member replaced for damaged data is kept; 0 deletes it at once. */
  readonly keepDamagedVolumeMs: number;
  readonly quorumLoss: {
    readonly policy: QuorumLossPolicy;
    /** With `Automatic`: how long the loss must have been certain. */
    readonly graceWindowMs: number;
  };
};

export type QuorumLossPolicy = 'Manual' | 'Automatic' | 'Disabled';

/** Set to the token in the status, it confirms a recovery from the remaining data. */
export const recoverAnnotation = 'etcd-ts.dev/recover-quorum';
/** Set to the same token, it acknowledges the possible data loss. */
export const acceptLossAnnotation = 'etcd-ts.dev/accept-data-loss';

export const recoveryByDefault: RecoverySpec = {
  keepDamagedVolumeMs: 86_400_000,
  quorumLoss: { policy: 'Manual', graceWindowMs: 180_000 },
};

const policies: readonly QuorumLossPolicy[] = ['Manual', 'Automatic', 'Disabled'];
const keepByDefault = '24h';
const graceByDefault = '3m';

/** Parses the field by the same rules as the schema below. */
export function parseRecovery(value: unknown, problems: string[]): RecoverySpec | undefined {
  if (value === undefined || value === null) return undefined;
  const { quorumLoss, keepDamagedVolumeFor } = value as Record<string, unknown>;
  const given = (quorumLoss ?? {}) as Record<string, unknown>;
  const policy = policies.find((one) => one === (given['policy'] ?? 'Manual'));
  if (policy === undefined) {
    problems.push(`spec.recovery.quorumLoss.policy must be ${policies.join(' or ')}`);
  }
  const window = given['graceWindow'] ?? graceByDefault;
  const graceWindowMs = typeof window === 'string' ? durationMs(window) : undefined;
  if (graceWindowMs === undefined) {
    problems.push('spec.recovery.quorumLoss.graceWindow must be a length of time such as 3m');
  }
  const keep = keepDamagedVolumeFor ?? keepByDefault;
  const keepMs = typeof keep === 'string' ? durationMs(keep) : undefined;
  if (keepMs === undefined) {
    problems.push('spec.recovery.keepDamagedVolumeFor must be a length of time such as 24h');
  }
  return {
    keepDamagedVolumeMs: keepMs ?? 0,
    quorumLoss: { policy: policy ?? 'Manual', graceWindowMs: graceWindowMs ?? 0 },
  };
}

export function recoverySchema(): Schema {
  return {
    type: 'object',
    properties: {
      keepDamagedVolumeFor: {
        type: 'string',
        pattern: durationPattern.source,
        maxLength: 32,
        description:
          'How long the claim of a member that was replaced for damaged data or repeated crashes ' +
          `is kept: ${keepByDefault} by default, 0s to delete it at once.`,
      },
      quorumLoss: {
        type: 'object',
        description: 'When most voters have lost their volumes, and no restart can help.',
        properties: {
          policy: {
            type: 'string',
            enum: policies,
            default: 'Manual',
            description:
              'Manual: the status gives the command that recovers from the remaining data. ' +
              'Automatic: the operator recovers by itself. Disabled: no recovery.',
          },
          graceWindow: {
            type: 'string',
            pattern: durationPattern.source,
            maxLength: 32,
            default: graceByDefault,
            description: 'With Automatic: how long the loss must have been certain.',
          },
        },
      },
    },
  };
}
