import { quantityComplaint, quantityValue } from '../../../base/text/quantity.ts';
import { cronJobDifference, cronPattern, nextCronMs } from '../cron.ts';
import {
  celText,
  checked,
  choice,
  duration,
  integer,
  list,
  object,
  type Parsed,
  type Report,
  reported,
  text,
  time,
  toMs,
  unquoted,
  withRules,
} from '../schema.ts';
import { optionValue } from './etcd-options.ts';

/**
 * The schedule is checked by a CEL rule and not by a pattern. For a pattern, the API server's error
 * would quote the regular expression instead of explaining the format.
 */
function cron(description: string) {
  return checked(text(description, { maxLength: 128 }), {
    rules: [
      {
        rule: `self.matches(${celText(`(?i)${cronPattern.source}`)})`,
        message: 'must be five fields of cron, such as "0 2 * * sat", or a name such as @daily',
        holds: (schedule) => cronPattern.test(schedule),
      },
    ],
    review(schedule, { note }) {
      const difference = cronPattern.test(schedule) && cronJobDifference(schedule);
      if (difference) note(` ${JSON.stringify(schedule)} ${difference}`);
    },
  });
}

/**
 * CEL has no list of time zones. The rule asks for the hour in the zone instead, which fails if the
 * API server does not know the zone.
 */
const zoneName = withRules(
  text('Such as Europe/Berlin. Default: UTC.', { minLength: 1, maxLength: 64 }),
  {
    rule: 'timestamp(0).getHours(self) >= 0',
    message: 'must be the name of a time zone, such as Europe/Berlin',
  },
);

/**
 * If a stored cluster has an invalid window, that window never opens, and the status has a warning.
 */
const window = checked(
  object('', {
    schedule: cron(
      'When it opens, as a schedule of five cron fields. Saturday at two is `0 2 * * sat`.',
    ),
    duration: duration('How long it stays open, such as 4h.'),
    timeZone: zoneName.optional(),
  }),
  {
    review({ schedule, duration, timeZone }, { doubt }) {
      if (nextCronMs(schedule, 0) === undefined) {
        doubt(`.schedule ${JSON.stringify(schedule)} never comes: write "0 2 * * sat"`);
      } else if (nextCronMs(schedule, 0, timeZone) === undefined) {
        doubt(
          `.timeZone ${JSON.stringify(timeZone)} is unknown: write a name such as Europe/Berlin`,
        );
      }
      if (toMs(duration) < 60_000)
        doubt('.duration must be at least one minute, or it may be missed');
    },
  },
);

const defragFields = object(
  'When members are defragmented, one at a time. With both fields: at the scheduled times, only ' +
    'members above the threshold. Default: never.',
  {
    schedule: cron('Five fields of cron, in UTC: `0 3 * * *` is each night at three.').optional(),
    freeSpaceAbove: unquoted(
      text('Only members whose file has more free space than this, such as 200Mi.', {
        maxLength: 32,
      }),
    ).optional(),
  },
);

function defragComplaint({ schedule, freeSpaceAbove }: Parsed<typeof defragFields>) {
  if ((schedule ?? freeSpaceAbove) === undefined) return ' needs a schedule or freeSpaceAbove';
  if (schedule !== undefined && nextCronMs(schedule, 0) === undefined) {
    return `.schedule ${JSON.stringify(schedule)} never comes: write "0 3 * * *"`;
  }
  if (freeSpaceAbove === undefined || quantityValue(freeSpaceAbove) !== undefined) return undefined;
  return `.freeSpaceAbove ${quantityComplaint}`;
}

/**
 * If a stored cluster has a policy that cannot be followed, the policy is ignored with a warning.
 */
const defrag = checked(defragFields, {
  rules: [
    {
      rule: 'has(self.schedule) || has(self.freeSpaceAbove)',
      message: 'a schedule or freeSpaceAbove is needed',
    },
    {
      rule: '!has(self.freeSpaceAbove) || isQuantity(self.freeSpaceAbove)',
      message: 'freeSpaceAbove is not a Kubernetes quantity, such as 200Mi',
    },
  ],
  review(policy, { doubt }) {
    const complaint = defragComplaint(policy);
    if (complaint !== undefined) doubt(complaint);
  },
}).transform((policy) => (defragComplaint(policy) === undefined ? policy : undefined));

const compactionFields = object(
  'How much history the members keep. They delete older revisions, which reads and watches can ' +
    'then no longer ask for. A change restarts the members one at a time. Default: only clients ' +
    'compact, as kube-apiserver does.',
  {
    keepWithin: duration('Keep revisions for this long, such as 1h; at least 1m.').optional(),
    keepRevisions: integer('Instead, keep this many revisions.', { minimum: 1 }).optional(),
  },
);

/**
 * A time below one minute is probably a typing error, such as 1ms for 1m, and compacted revisions
 * cannot be brought back.
 */
function isTooShort({ keepWithin = '1m' }: Parsed<typeof compactionFields>): boolean {
  return toMs(keepWithin) < 60_000;
}

/** If a stored cluster has too short a time, the policy is ignored with a warning. */
const compaction = checked(compactionFields, {
  rules: [
    {
      rule: 'has(self.keepWithin) != has(self.keepRevisions)',
      message: 'give either keepWithin, such as 1h, or keepRevisions',
      holds: (self) => (self.keepWithin === undefined) !== (self.keepRevisions === undefined),
    },
  ],
  review(policy, { doubt }) {
    if (isTooShort(policy)) doubt('.keepWithin must be at least one minute');
  },
}).transform((policy) => (isTooShort(policy) ? undefined : policy));

const maintenance = object('Compaction, a full or fragmented store, and times for planned work.', {
  compaction: compaction.optional(),
  nospace: choice(
    'When the alarm NOSPACE stops all writes. Remediate: the store is compacted and members are ' +
      'defragmented. With either value, the alarm is disarmed once there is space. Remediate ' +
      'also compacts when a prefix in quotas is refused for its history.',
    ['ReportOnly', 'Remediate'],
  ).default('ReportOnly'),
  defrag: defrag.optional(),
  windows: list(
    'When updates, moves to new volumes and defragmentations may begin. Default: at any time.',
    window,
    8,
  ).optional(),
});

type Compacting = {
  readonly maintenance?: Parsed<typeof maintenance>;
  readonly etcdOptions: readonly string[];
};

/** The server's flags for `spec.maintenance.compaction`. */
export function compactionOptions(spec: Compacting): readonly string[] {
  const policy = spec.maintenance?.compaction;
  if (policy === undefined) return [];
  const [mode, retention] =
    policy.keepWithin === undefined
      ? ['revision', policy.keepRevisions]
      : ['periodic', `${Math.ceil(toMs(policy.keepWithin) / 1_000)}s`];
  return [`--auto-compaction-mode=${mode}`, `--auto-compaction-retention=${retention}`];
}

/**
 * Turns `spec.maintenance.compaction` into server flags, so that changing it is an update like any
 * other: it is tried on one member first, waits for a maintenance window and can be rolled back.
 * These flags come last, so they override the same flags in `spec.etcdOptions`.
 */
export function withCompactionOptions<T extends Compacting>(spec: T): T {
  return { ...spec, etcdOptions: [...spec.etcdOptions, ...compactionOptions(spec)] };
}

/** Names what differs between two lists of options, which include those of the compaction. */
export function changedOptions(before: readonly string[], after: readonly string[]): string {
  const others = (options: readonly string[]) =>
    options.filter((option) => !option.startsWith('--auto-compaction-')).join('\n');
  return others(before) === others(after) ? 'compaction settings' : 'etcdOptions';
}

export function checkCompaction(spec: Compacting, { note }: Report): void {
  const own = optionValue(spec.etcdOptions, 'auto-compaction-retention');
  if (own === undefined || spec.maintenance?.compaction === undefined) return;
  note('.maintenance.compaction overrides --auto-compaction-retention: remove it from etcdOptions');
}

export type MaintenanceStatus = Parsed<typeof maintenanceStatus>;

export const maintenanceStatus = reported('The last maintenance, from which an operator resumes.', {
  compactedRevision: integer('The revision that Remediate last compacted.').exactOptional(),
  compactedTime: time('When it was compacted.').exactOptional(),
  disarmedTime: time('When that alarm was disarmed.').exactOptional(),
  defragSchedule: text('The schedule that nextDefragTime was computed from.').exactOptional(),
  nextDefragTime: time('When the next scheduled defragmentation is due.').exactOptional(),
});

export const maintenanceFields = {
  spec: { maintenance: maintenance.exactOptional() },
  status: { maintenance: maintenanceStatus.optional() },
};
