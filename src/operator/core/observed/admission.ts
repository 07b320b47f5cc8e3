/** A write of the operator that the API server has refused, for the current manifest. */
export type RefusedWrite = {
  /** The write, as `describeAction` names it. */
  readonly what: string;
  /** The API server's error message. */
  readonly why: string;
  readonly atMs: number;
};

/**
 * How long the operator does not retry a refused object, so that the object does not hold up the
 * work on the members.
 */
const refusalRestMs = 15_000;

export function recentRefusals(refused: readonly RefusedWrite[] = [], nowMs: number) {
  return refused.filter(({ atMs }) => nowMs - atMs < refusalRestMs);
}
