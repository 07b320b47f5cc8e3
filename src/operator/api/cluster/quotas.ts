import * as z from 'zod';
import {
  type PrefixQuota,
  prefixQuotasMax,
  quotaModes,
  quotaPrefixBytesMax,
  quotaProblems,
} from '../../../base/reports/prefix-quotas.ts';
import { bytesOf, quantityComplaint } from '../../../base/text/quantity.ts';
import {
  checked,
  choice,
  flag,
  integer,
  listBy,
  object,
  openEnum,
  operatorDefault,
  type Parsed,
  reported,
  text,
  texts,
  time,
  unquoted,
} from '../schema.ts';

/**
 * The status lists only this many prefixes, because every watcher of the EtcdCluster receives the
 * whole status at each change.
 */
export const listedPrefixesMax = 100;

const quota = checked(
  object('', {
    prefix: text('The keys that begin with this text, such as /tenant-a/.', {
      minLength: 1,
      maxLength: quotaPrefixBytesMax,
    }),
    size: unquoted(text('What their present versions may take, such as 200Mi.', { maxLength: 32 })),
    mode: operatorDefault(
      choice('Enforce refuses growth beyond the size, and Warn only reports it.', quotaModes),
      'Enforce',
    ),
  }),
  {
    rules: [
      {
        rule: "isQuantity(self.size) && quantity(self.size).compareTo(quantity('1')) >= 0",
        message: 'size is not a Kubernetes quantity, such as 200Mi',
      },
    ],
  },
);

export function inBytes(all: readonly Parsed<typeof quota>[] = []): readonly PrefixQuota[] {
  return all.map(({ prefix, size, mode }) => ({
    prefix,
    sizeBytes: Math.floor(bytesOf(size)),
    mode,
  }));
}

const description =
  'Limits the size of key prefixes, of which none may lie inside another. ' +
  'A change restarts no member.';

const quotas = checked(listBy(description, 'prefix', quota).max(prefixQuotasMax), {
  // Comparing all pairs of prefixes would exceed CEL's cost limit, so the API server stores nested
  // prefixes. They are reported as a `doubt` (a warning for a stored object), because a mistake in
  // one tenant's entry must not leave the whole cluster unmanaged.
  review(all, { doubt }) {
    const sized = inBytes(all);
    for (const { at, message } of quotaProblems(sized)) {
      const isNoQuantity = at?.field === 'size' && Number.isNaN(sized[at.index]?.sizeBytes);
      doubt(
        `${at ? `[${at.index}].${at.field}` : ''} ${isNoQuantity ? quantityComplaint : message}`,
      );
    }
  },
});

const usage = reported('', {
  prefix: text('The declared prefix.'),
  sizeBytes: integer('Its size.'),
  mode: openEnum('Its mode.', quotaModes),
  usedBytes: integer('What counts against the size. Absent until it is counted.').optional(),
  historyBytes: integer('What a compaction would remove. Absent until it is counted.').optional(),
  isHistoryLimited: flag('Whether its writes are refused until a compaction.').optional(),
});

const status = reported('Present while there are quotas, and for two minutes after the last.', {
  prefixes: z
    .array(usage)
    .describe(
      `As the members have them, in order. Of more, only the ${listedPrefixesMax} fullest.`,
    ),
  pending: reported('Present while members that answer have other quotas than the spec.', {
    members: texts('Their names.'),
    since: time('Since when.'),
  }).optional(),
  emptySince: time('Since when neither the spec nor the members have quotas.').optional(),
  compaction: reported('The compaction that ends the refusals for history.', {
    revision: integer('The revision to compact to.'),
    time: time('When the cluster had that revision.'),
  }).optional(),
});

export type PrefixUsage = Parsed<typeof usage>;
export type QuotasStatus = Parsed<typeof status>;

export const quotasFields = {
  spec: { quotas: quotas.exactOptional() },
  status: { quotas: status.optional() },
};
