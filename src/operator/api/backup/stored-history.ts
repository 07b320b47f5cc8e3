import * as z from 'zod';
import { flag, integer, reported, text } from '../schema.ts';

/** The status field with base/history-summary.ts's entries. */
export const storedHistories = z
  .array(
    reported('', {
      id: text('The history, as a restore names it.'),
      clusterID: text('ID of its cluster, in hexadecimal.'),
      began: text('founded (it began empty), restored, forced or unknown.'),
      revision: integer('Its last stored revision.'),
      time: text('The time up to which its changes are stored.'),
      isGivenUp: flag(
        'Whether a later history was restored or forced in its place.',
      ).exactOptional(),
    }),
  )
  .describe('The histories at the destination, oldest first and at most eight.');
