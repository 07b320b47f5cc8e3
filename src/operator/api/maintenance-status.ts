import type { Schema } from './status-schema.ts';

/** The last maintenance actions, from which a restarted operator resumes. */
export type MaintenanceStatus = {
  /** The revision compacted in response to a NOSPACE alarm. */
  readonly compactedRevision?: number;
  readonly compactedTime?: string;
  /** When that alarm was disarmed. */
  readonly disarmedTime?: string;
  /** The schedule from which `nextDefragTime` was computed. */
  readonly defragSchedule?: string;
  readonly nextDefragTime?: string;
};

const time: Schema = { type: 'string', format: 'date-time' };

export function maintenanceStatusSchema(): Schema {
  return {
    type: 'object',
    properties: {
      compactedRevision: { type: 'integer', format: 'int64' },
      compactedTime: time,
      disarmedTime: time,
      defragSchedule: { type: 'string' },
      nextDefragTime: time,
    },
  };
}
