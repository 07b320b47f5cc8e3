import { flag, integer, list, reported, text } from '../schema.ts';

/**
 * The status field that lists the histories at a backup destination
 * (base/reports/history-summary.ts). A history is one unbroken sequence of revisions, and every
 * restore begins a new one.
 */
export const storedHistories = list(
  'The histories at the destination, oldest first and at most eight.',
  reported('', {
    id: text('The history, as a restore names it.'),
    clusterID: text('ID of its cluster, in hexadecimal.'),
    began: text('founded (it began empty), restored, moved (with one prefix), forced or unknown.'),
    revision: integer('Its last stored revision.'),
    time: text('The time up to which its changes are stored.'),
    isGivenUp: flag(
      'Whether a later history has replaced it, or a person has given it up.',
    ).exactOptional(),
    givenUpAt: text('When a person has given it up.').exactOptional(),
    isConcurrent: flag("Whether it and another cluster's history both grow.").exactOptional(),
    site: text('NAMESPACE/NAME of its EtcdCluster.').exactOptional(),
    movedFrom: text('The cluster here that it took one prefix from.').exactOptional(),
  }),
);
