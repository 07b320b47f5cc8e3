/** Cron's five fields: minute, hour, day of the month, month, day of the week. In UTC. */
const names = {
  month: ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'],
  weekday: ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'],
};

type FieldRule = {
  readonly min: number;
  readonly max: number;
  readonly number: string;
  readonly names?: readonly string[];
};

const rules: readonly FieldRule[] = [
  { min: 0, max: 59, number: '[0-5]?[0-9]' },
  { min: 0, max: 23, number: '[01]?[0-9]|2[0-3]' },
  { min: 1, max: 31, number: '0?[1-9]|[12][0-9]|3[01]' },
  { min: 1, max: 12, number: `0?[1-9]|1[0-2]|${names.month.join('|')}`, names: names.month },
  { min: 0, max: 7, number: `[0-7]|${names.weekday.join('|')}`, names: names.weekday },
];

/** The CRD uses this pattern too. */
export const cronPattern = new RegExp(
  `^${rules
    .map(({ number }) => `(\\*|(${number})(-(${number}))?)(/[1-9][0-9]?)?`)
    .map((item) => `${item}(,${item})*`)
    .join(' +')}$`,
);

const dayMs = 86_400_000;
/** Bounds the search: February 29 occurs at least every eight years. */
const daysMax = 366 * 8;

/** Returns the first match after `afterMs`; undefined if the schedule is invalid or never fires. */
export function nextCronMs(schedule: string, afterMs: number): number | undefined {
  if (!cronPattern.test(schedule)) return undefined;
  const fields = schedule.split(/ +/).map((text, at) => valuesOf(text, rules[at]));
  const [minutes = [], hours = [], days = [], months = [], weekdays = []] = fields;
  const [, , dayText = '', , weekdayText = ''] = schedule.split(/ +/);
  // As in cron, if both day fields are restricted, either may match.
  const isEither = !dayText.startsWith('*') && !weekdayText.startsWith('*');
  const firstDay = Math.floor(afterMs / dayMs) * dayMs;
  for (let day = 0; day < daysMax; day += 1) {
    const startMs = firstDay + day * dayMs;
    const date = new Date(startMs);
    const isDay = days.includes(date.getUTCDate());
    const isWeekday = weekdays.includes(date.getUTCDay());
    const isRight = isEither ? isDay || isWeekday : isDay && isWeekday;
    if (!isRight || !months.includes(date.getUTCMonth() + 1)) continue;
    for (const hour of hours) {
      for (const minute of minutes) {
        const atMs = startMs + (hour * 60 + minute) * 60_000;
        if (atMs > afterMs) return atMs;
      }
    }
  }
  return undefined;
}

/** Expands a field into its sorted values. */
function valuesOf(text: string, rule: FieldRule | undefined): readonly number[] {
  if (rule === undefined) return [];
  const found = new Set<number>();
  for (const item of text.split(',')) {
    const [range = '', step] = item.split('/');
    const [from = '', to] = range.split('-');
    const first = range === '*' ? rule.min : numberOf(from, rule);
    // `5/10` runs to the end of the range.
    const isOpen = range === '*' || (to === undefined && step !== undefined);
    const last = isOpen ? rule.max : numberOf(to ?? from, rule);
    for (let value = first; value <= last; value += Number(step ?? 1)) {
      // Sunday is both 0 and 7.
      found.add(rule.names === names.weekday ? value % 7 : value);
    }
  }
  return [...found].sort((a, b) => a - b);
}

function numberOf(text: string, { names: known, min }: FieldRule): number {
  const at = known?.indexOf(text) ?? -1;
  return at < 0 ? Number(text) : at + min;
}
