import { Cron } from 'croner';

const weekdayNames = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

/** Cron's five fields: minute, hour, day of the month, month, day of the week. */
const fields = [
  { count: 60, value: '[0-5]?[0-9]' },
  { count: 24, value: '[01]?[0-9]|2[0-3]' },
  { count: 31, value: '0?[1-9]|[12][0-9]|3[01]' },
  { count: 12, value: '0?[1-9]|1[0-2]|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec' },
  { count: 7, value: `[0-7]|${weekdayNames.join('|')}` },
];

/** The same shorthands as in a CronJob. */
const macros: Readonly<Record<string, string>> = {
  '@hourly': '0 * * * *',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@weekly': '0 0 * * 0',
  '@monthly': '0 0 1 * *',
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
};

/** The CRD uses this pattern too. */
export const cronPattern = new RegExp(
  `^(${Object.keys(macros).join('|')}|${fields
    .map(({ value }) => `(\\*|(${value})(-(${value}))?)(/[1-9][0-9]?)?`)
    .map((item) => `${item}(,${item})*`)
    .join(' +')})$`,
  'iu',
);

/** Returns the first match after `afterMs`; undefined if the schedule is invalid or never fires. */
export function nextCronMs(
  schedule: string,
  afterMs: number,
  timeZone?: string,
): number | undefined {
  if (!cronPattern.test(schedule)) return undefined;
  const lower = schedule.toLowerCase();
  const parts = (macros[lower] ?? lower).split(/ +/);
  const accepted = parts.map(acceptedField);
  // As in cron, a day must match both day fields if one of them begins with a star. Otherwise it
  // may match either field.
  const domAndDow = [parts[2], parts[4]].some((part) => part?.startsWith('*'));
  // If a day field has no valid item left, the other day field alone decides.
  const emptyDay = [2, 4].find((at) => accepted[at] === '');
  if (!domAndDow && emptyDay !== undefined) accepted[emptyDay] = '*';
  if (accepted.includes('')) return undefined;
  const zone = timeZone === undefined ? { utcOffset: 0 } : { timezone: timeZone };
  try {
    const cron = new Cron(accepted.join(' '), { ...zone, domAndDow, sloppyRanges: true });
    return cron.nextRun(new Date(afterMs))?.getTime();
  } catch {
    return undefined; // The zone is unknown.
  }
}

/**
 * Describes how a schedule selects other days here than it would in a CronJob, whose parser differs
 * from cron's in two rules. This is only a warning, because stored maintenance windows must keep
 * their days.
 */
export function cronJobDifference(schedule: string): string | undefined {
  const [, , days = '*', , weekdays = '*'] = schedule.toLowerCase().split(/ +/);
  const isEvery = (field: string) => field.split(',').some((item) => /^\*(\/1)?$/.test(item));
  const needsBoth = [days, weekdays].some((field) => field.startsWith('*'));
  if (needsBoth !== [days, weekdays].some(isEvery)) {
    const [here, there] = needsBoth ? ['both', 'either'] : ['either', 'both'];
    return `means the days that match ${here} of its day fields, but in a CronJob ${there}: write * in one of them`;
  }
  const reachesSunday = weekdays.split(',').find((item) => {
    const [, from = '', step] = /^(\w+)\/(\d+)$/.exec(item) ?? [];
    const first = Number(from) || weekdayNames.indexOf(from);
    return first > 0 && (7 - first) % Number(step) === 0;
  });
  return (
    reachesSunday &&
    `includes Sunday in ${reachesSunday}, but a CronJob does not: list the weekdays`
  );
}

/**
 * Rewrites a field so that the cron library accepts it. Stored schedules may have a step that is
 * too long, which is capped, or a backward range, which is dropped.
 */
function acceptedField(field: string, at: number): string {
  const bounded = field.replace(
    /(?<=\/)\d+/g,
    (step) => `${Math.min(Number(step), fields[at]?.count ?? 1)}`,
  );
  const isAccepted = (item: string): boolean => {
    try {
      const alone = fields.map((_, other) => (other === at ? item : '*')).join(' ');
      return Boolean(new Cron(alone, { sloppyRanges: true }));
    } catch {
      return false;
    }
  };
  // A step that starts at a weekday, such as `mon/2`, runs up to 7, which is Sunday.
  const closed = (item: string): string => (at === 4 ? item.replace(/^(\w+)\//, '$1-7/') : item);
  return bounded
    .split(',')
    .map(closed)
    .filter((item) => !item.includes('-') || isAccepted(item))
    .join(',');
}
