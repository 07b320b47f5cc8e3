/** The message of anything that can be thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Bounds a chain of causes, which may be circular. */
const CAUSES_MAX = 8;

/** An error and its causes, the outermost first. */
export function causesOf(error: unknown): readonly Error[] {
  const causes: Error[] = [];
  for (let at = error; at instanceof Error && causes.length < CAUSES_MAX; at = at.cause) {
    causes.push(at);
  }
  return causes;
}

/** The messages of an error and its causes, joined as Go joins wrapped errors. */
export function messageWithCauses(error: unknown): string {
  return causesOf(error)
    .map(({ message }) => message)
    .join(': ');
}
