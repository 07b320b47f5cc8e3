/** The message of anything that can be thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Bounds a chain of causes, which may be circular. */
const CAUSES_MAX = 8;

/** The messages of an error and its causes, joined as Go joins wrapped errors. */
export function messageWithCauses(error: unknown): string {
  const messages: string[] = [];
  for (let at = error; at instanceof Error && messages.length < CAUSES_MAX; at = at.cause) {
    messages.push(at.message);
  }
  return messages.join(': ');
}
