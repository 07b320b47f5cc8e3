/**
 * Throws when an invariant is broken. Never use it for outside input, and do not catch the error to
 * go on: continuing after a broken invariant could lose data.
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/**
 * Builds the error for a broken invariant. Hot paths use it to format the message only on failure.
 */
export function broken(message: string): InvariantError {
  return new InvariantError(message);
}

/** The last branch of every `switch` over a discriminated union. */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable value: ${String(value)}`);
}

export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}
