/**
 * Finds out whether another client has changed the keys of a rewind since they were read. A rewind
 * gives the keys under a prefix their earlier values again.
 */
import { quoted } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import type { Connection } from '../../client/connection.ts';
import { batchesOf, readBatch } from './key-batches.ts';
import { pagesOf } from './key-pages.ts';
import type { KeysHeader } from './keys-file.ts';
import type { RewindPlan } from './rewind-plan.ts';

export type Expected = {
  readonly plan: RewindPlan;
  /** The header of the present state, as it was read. */
  readonly header: KeysHeader;
  readonly operationsMax: number;
};

/**
 * Describes a change by another client, if there is one. Changes of keys with a lease are ignored.
 * After the rewind's writes, `ownRevisions` must hold the revisions of those writes.
 */
export async function changeByOthers(
  connection: Connection,
  { plan, header, operationsMax }: Expected,
  ownRevisions?: ReadonlySet<number>,
): Promise<string | undefined> {
  let missing = plan.count(({ step, modRevision, isLeased }) => {
    if (ownRevisions !== undefined && (step === 'create' || step === 'delete')) {
      return step === 'create';
    }
    return modRevision > 0 && !isLeased;
  });
  for await (const { kvs } of pagesOf(connection, header.prefix, 0, { keysOnly: true })) {
    const { known = [], newer = [] } = Object.groupBy(kvs, ({ modRevision }) =>
      modRevision <= header.revision || ownRevisions?.has(modRevision) ? 'known' : 'newer',
    );
    missing -= known.filter(({ key }) => plan.of(key)?.isLeased === false).length;
    // Read these keys again, because etcd 3.7 omits the lease from a keys-only listing.
    for await (const batch of batchesOf(newer, operationsMax)) {
      const { entries } = await readBatch(connection, batch);
      const changed = entries.find((kv) => kv?.lease === 0n);
      if (changed !== undefined) return `${quoted(changed.key)} at revision ${changed.modRevision}`;
    }
  }
  return missing === 0 ? undefined : `${plural(missing, 'key')} deleted or given a lease`;
}
