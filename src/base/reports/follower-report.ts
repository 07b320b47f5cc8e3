import { shortened } from '../text/shortened.ts';

const formerSources = ['runs', 'compacted', 'refuses', 'gone'] as const;

/**
 * The follower is the process that replays the changes of a source cluster on its live copy, the
 * replica. This is what it tells the operator, in addition to the state that the replica itself
 * keeps. Anyone who reaches the follower's port can read the report, so it names no keys.
 */
export type FollowerReport = {
  /** Why the follower cannot continue at the moment. Empty while it can. */
  readonly problem: string;
  /** The problem's code, if a person must act; see `Report` in proto/replicapb/replica.proto. */
  readonly problemReason?: string;
  /**
   * The state of the source after the replica was promoted to an ordinary cluster. With `compacted`
   * or `refuses`, the source still runs and may have taken writes that the follower could not see.
   */
  readonly formerSource?: (typeof formerSources)[number];
  /** The first revision after the promotion at which the source has taken a write. */
  readonly latePutRevision?: number;
};

const problemLengthMax = 1_024;

/**
 * Validates every field, because the follower may run any image. Throws if the text is not a
 * report.
 */
export function parseFollowerReport(text: string): FollowerReport {
  const report = JSON.parse(text) as FollowerReport;
  const { problem, problemReason, formerSource, latePutRevision } = report;
  if (typeof problem !== 'string') throw new Error('the answer is not the report of a follower');
  return {
    problem: shortened(problem, problemLengthMax),
    ...(typeof problemReason === 'string' && /^\w{1,64}$/.test(problemReason) && { problemReason }),
    ...(formerSource && formerSources.includes(formerSource) && { formerSource }),
    ...(latePutRevision && Number.isSafeInteger(latePutRevision) && { latePutRevision }),
  };
}
