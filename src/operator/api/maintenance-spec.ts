import { cronPattern, nextCronMs } from './cron.ts';
import { quantityComplaint, quantityValue } from './quantity.ts';
import type { Schema } from './status-schema.ts';

/** `spec.maintenance`: automatic handling of a full or fragmented store. */
export type MaintenanceSpec = {
  readonly nospace: 'ReportOnly' | 'Remediate';
  /** If absent, defragmentation is manual. */
  readonly defrag?: DefragPolicy;
};

/** At least one of the two fields is set. */
export type DefragPolicy = {
  /** A five-field cron expression in UTC; undefined means any time. */
  readonly schedule: string | undefined;
  /** A Kubernetes quantity; undefined means no threshold. */
  readonly freeSpaceAbove: string | undefined;
};

const choices = ['ReportOnly', 'Remediate'] as const;

/** Parses by the rules of the schema below. An existing cluster ignores the fields in `doubts`. */
export function parseMaintenance(
  value: unknown,
  { problems, doubts }: { readonly problems: string[]; readonly doubts: string[] },
): MaintenanceSpec | undefined {
  if (value === undefined || value === null) return undefined;
  const { nospace: word, defrag: policy } = value as Readonly<Record<string, unknown>>;
  const nospace = choices.find((one) => one === (word ?? choices[0]));
  if (nospace === undefined) {
    problems.push(`spec.maintenance.nospace must be ${choices.join(' or ')}`);
  }
  const defrag = parseDefrag(policy, doubts);
  return { nospace: nospace ?? choices[0], ...(defrag && { defrag }) };
}

function parseDefrag(value: unknown, doubts: string[]): DefragPolicy | undefined {
  if (value === undefined || value === null) return undefined;
  const at = 'spec.maintenance.defrag';
  const fields = value as Readonly<Record<string, unknown>>;
  const [schedule, freeSpaceAbove] = [fields['schedule'], fields['freeSpaceAbove']].map((one) =>
    typeof one === 'string' || typeof one === 'number' ? `${one}` : undefined,
  );
  if (schedule === undefined && freeSpaceAbove === undefined) {
    doubts.push(`${at} needs a schedule or freeSpaceAbove`);
    return undefined;
  }
  if (schedule !== undefined && nextCronMs(schedule, 0) === undefined) {
    doubts.push(`${at}.schedule ${JSON.stringify(schedule)} never comes: write "0 3 * * *"`);
    return undefined;
  }
  if (freeSpaceAbove !== undefined && quantityValue(freeSpaceAbove) === undefined) {
    doubts.push(`${at}.freeSpaceAbove ${quantityComplaint(freeSpaceAbove)}`);
    return undefined;
  }
  return { schedule, freeSpaceAbove };
}

export function maintenanceSchema(): Schema {
  return {
    type: 'object',
    description: 'Automatic handling of a full or fragmented store.',
    properties: {
      nospace: {
        type: 'string',
        enum: choices,
        default: choices[0],
        description:
          'When the alarm NOSPACE stops all writes. Remediate: old versions of keys are removed, ' +
          'members are defragmented, and the alarm is disarmed once there is room.',
      },
      defrag: {
        type: 'object',
        description:
          'When members give free space of their files back to the disk, one at a time. With both ' +
          'fields: at the scheduled times, only members above the threshold.',
        properties: {
          schedule: {
            type: 'string',
            maxLength: 128,
            pattern: cronPattern.source,
            description: 'Five fields of cron, in UTC: `0 3 * * *` is each night at three.',
          },
          freeSpaceAbove: {
            type: 'string',
            maxLength: 32,
            description: 'Only members whose file has more free space than this, such as 200Mi.',
          },
        },
        'x-kubernetes-validations': [
          {
            rule: 'has(self.schedule) || has(self.freeSpaceAbove)',
            message: 'a schedule or freeSpaceAbove is needed',
          },
          {
            rule: '!has(self.freeSpaceAbove) || isQuantity(self.freeSpaceAbove)',
            message: 'freeSpaceAbove is not a Kubernetes quantity, such as 200Mi',
          },
        ],
      },
    },
  };
}
