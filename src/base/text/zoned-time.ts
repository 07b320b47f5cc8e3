const form =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(?:Z|UTC|([+-]\d\d)(?::?(\d\d))?)$/i;

/**
 * Converts a time as people and logs write it to RFC 3339. It requires a time zone, because the
 * machine's zone may not be the one the user meant.
 */
export function maybeZonedTime(text: string): string | undefined {
  const [, day, time, seconds = ':00', hours, minutes = '00'] = form.exec(text.trim()) ?? [];
  if (day === undefined) return undefined;
  const zone = hours === undefined ? 'Z' : `${hours}:${minutes}`;
  const whole = `${day}T${time}${seconds.replace(',', '.')}${zone}`;
  // `Date.parse` accepts a day such as 31 April, and takes it for 1 May.
  const isReal = !Number.isNaN(Date.parse(whole)) && new Date(day).toISOString().startsWith(day);
  return isReal ? whole : undefined;
}
