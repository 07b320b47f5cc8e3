import { hashTimeoutMs, isCopyIn, storeHashOf, tally } from '../../base/store-hashes.ts';
import { Code } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { alarmsIn } from '../core/alarms.ts';
import type { MemberReport, MemberView } from '../core/observed.ts';
import type { MemberCalls, MemberClient } from './member-client.ts';

export function readHash(client: MemberCalls | undefined, revision: number, storeBytes = 0) {
  return client?.read(methods.Maintenance.HashKV, { revision }, hashTimeoutMs(storeBytes));
}

type Store = NonNullable<MemberReport['store']>;
type Asked = { readonly memberName: string; readonly client: MemberClient };

/**
 * Finds the member whose database (store) differs after a CORRUPT alarm. The alarm may name the
 * wrong member or none, because comparing two stores cannot show which is right; a quorum of equal
 * stores can. The comparison runs in the background, so that no reconcile pass waits for it, and is
 * repeated when the members change.
 */
export class StoreComparison {
  #found: ReadonlyMap<bigint, Store> = new Map();
  #compared = '';
  #isUnderWay = false;

  /** Returns the views with the comparison's results added. */
  follow(members: readonly Asked[], views: readonly MemberView[]): readonly MemberView[] {
    const reports = views.flatMap((view) => (view.kind === 'reported' ? [view] : []));
    const isAlarmed = reports.some(({ report }) =>
      alarmsIn(report.errors).some(({ alarm }) => alarm === 'CORRUPT'),
    );
    // The result is kept after the alarm has ended, until the differing member is gone.
    const isOver = !reports.some(({ report }) => this.#found.get(report.memberId) === 'alone');
    if (!isAlarmed && isOver) {
      this.#found = new Map();
      this.#compared = '';
      return views;
    }
    const voters = reports.filter(({ report }) => !report.isLearner);
    const key = voters.map(({ report }) => report.memberId).join();
    if (!this.#isUnderWay && this.#compared !== key) {
      this.#isUnderWay = true;
      void compare(members, voters)
        .then((found) => {
          // If the comparison gave no result, the last result stands. While a voter has no result
          // and no store is known to differ, each pass compares again.
          if (found.size > 0) this.#found = found;
          const isDecided = found.size === voters.length || [...found.values()].includes('alone');
          this.#compared = isDecided ? key : '';
        })
        .finally(() => {
          this.#isUnderWay = false;
        });
    }
    return views.map((view) => {
      const store = view.kind === 'reported' ? this.#found.get(view.report.memberId) : undefined;
      if (view.kind !== 'reported' || store === undefined) return view;
      return { ...view, report: { ...view.report, store } };
    });
  }
}

/** Ignores Go etcd's error for a call that it does not implement. */
function unknownCall(error: unknown): undefined {
  if ((error as { readonly code?: unknown }).code !== Code.unimplemented) throw error;
}

type Reported = Extract<MemberView, { kind: 'reported' }>;

/**
 * Returns, by member id, whether each store equals the majority's. It is empty unless `tally` finds
 * a majority.
 */
async function compare(
  members: readonly Asked[],
  voters: readonly Reported[],
): Promise<ReadonlyMap<bigint, Store>> {
  const revisions = new Set(voters.map(({ report }) => report.revision));
  // The alarm stops all members at the same revision. If that revision was compacted, asking for it
  // would return the hash that they kept from the compaction. 0 makes them read their stores.
  const revision = revisions.size === 1 ? 0 : Math.min(...revisions);
  const lists = voters.map(({ report }) => report.memberList?.members ?? []);
  const size = Math.max(...lists.map((list) => list.filter((one) => !one.isLearner).length));
  const answers = await Promise.all(
    voters.map(async ({ memberName, report }) => {
      const client = members.find((one) => one.memberName === memberName)?.client;
      try {
        const answer = await readHash(client, revision, report.dbSize);
        if (client === undefined || answer === undefined) return [];
        const isCopy = isCopyIn(await client.read(methods.Data.Origin, {}).catch(unknownCall));
        return { ...storeHashOf(answer, revision), isCopy, id: report.memberId };
      } catch {
        return [];
      }
    }),
  );
  const { majority, differing } = tally(answers.flat(), size);
  const found = new Map<bigint, Store>();
  for (const { id } of majority) found.set(id, 'as-the-others');
  for (const { id } of majority.length > 0 ? differing : []) found.set(id, 'alone');
  return found;
}
