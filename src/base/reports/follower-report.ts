import { shortened } from '../text/shortened.ts';

const formerSources = ['runs', 'compacted', 'refuses', 'gone'] as const;

/**
 * What a replica's follower tells the operator, beside the record in the replica. Anyone who
 * reaches its port can read it, so it has no keys.
 */
export type FollowerReport = {
  /** Why it cannot go on for now; empty while it can. */
  readonly problem: string;
  /** Its code, if a person must act: see `Report` in proto/replicapb/replica.proto. */
  readonly problemReason?: string;
  /** After a promotion. With `compacted` or `refuses` it runs, and may have taken writes unseen. */
  readonly formerSource?: (typeof formerSources)[number];
  /** The first revision after the promotion at which the source has taken a write. */
  readonly latePutRevision?: number;
};

const problemLengthMax = 1_024;

/** The follower may run any image. Throws if the text is no report. */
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
