import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { ConfState } from '../../../proto/generated/raftpb.ts';
import type { WriteTxn } from '../../storage/backend/backend.ts';
import { idHex, type Member, sortMembers } from './member.ts';
import { confStateJson, memberJson, parseConfStateJson } from './member-json.ts';
import { confStateKey, Membership, type Roster } from './membership.ts';

/**
 * Works out the members that a cluster really has. etcd 3.5 runs on the list in its v2 store
 * (`tree`). The copy in its database (`stored`) lacks promotions, names, client URLs and new peer
 * URLs, and may keep removed members. So raft's configuration decides who is a member and in which
 * role, the v2 store gives the other fields, and the database only fills gaps. A member that
 * neither list describes has no peer URLs.
 */
export function effectiveRoster(
  stored: Roster,
  tree: Roster | undefined,
  { voters, learners }: Pick<ConfState, 'voters' | 'learners'>,
): Roster {
  const ids = [...voters, ...learners];
  const members = ids.map((id): Member => {
    const known = [tree, stored].flatMap(
      (roster) => roster?.members.filter((m) => m.id === id) ?? [],
    );
    return {
      id,
      name: known.find(({ name }) => name !== '')?.name ?? '',
      peerUrls: known[0]?.peerUrls ?? [],
      clientUrls: known.find(({ clientUrls }) => clientUrls.length > 0)?.clientUrls ?? [],
      isLearner: learners.includes(id),
    };
  });
  const former = [
    ...stored.removed,
    ...(tree?.removed ?? []),
    ...stored.members.map(({ id }) => id),
  ];
  return {
    members: sortMembers(members),
    removed: [...new Set(former)].filter((id) => !ids.includes(id)),
  };
}

/** Replaces the stored members by the true ones. Returns the ids whose records have changed. */
export function repairRoster(
  txn: WriteTxn,
  tree: Roster | undefined,
  confState: Pick<ConfState, 'voters' | 'learners'>,
): readonly bigint[] {
  const stored = Membership.load(txn);
  const { members, removed } = effectiveRoster(stored.roster(), tree, confState);
  const unknown = members.find(({ peerUrls }) => peerUrls.length === 0);
  if (unknown !== undefined) {
    throw new Error(`raft lists member ${idHex(unknown.id)}, whose peer URLs are stored nowhere`);
  }
  const changed: bigint[] = [];
  for (const member of members) {
    const before = stored.member(member.id);
    if (before !== undefined && memberJson(before) === memberJson(member)) continue;
    txn.put('members', utf8Bytes(idHex(member.id)), utf8Bytes(memberJson(member)));
    txn.delete('members_removed', utf8Bytes(idHex(member.id)));
    changed.push(member.id);
  }
  for (const id of removed) {
    if (stored.isRemoved(id) && stored.member(id) === undefined) continue;
    txn.delete('members', utf8Bytes(idHex(id)));
    txn.put('members_removed', utf8Bytes(idHex(id)), utf8Bytes('removed'));
    changed.push(id);
  }
  if (changed.length > 0) {
    txn.put('meta', confStateKey, utf8Bytes(confStateJson(Membership.load(txn).confState())));
  }
  return changed;
}

/**
 * Repairs the members of a snapshot file, which has no v2 store. The file's copy of raft's
 * configuration may date from before a restore, so it is trusted only to promote learners that the
 * file lists.
 */
export function repairPromotions(txn: WriteTxn): void {
  const text = txn.get('meta', confStateKey);
  if (text === undefined) return;
  const { voters, learners } = Membership.load(txn).confState();
  const promoted = parseConfStateJson(utf8Text(text)).voters.filter((id) => learners.includes(id));
  if (promoted.length === 0) return;
  const left = learners.filter((id) => !promoted.includes(id));
  repairRoster(txn, undefined, { voters: [...voters, ...promoted], learners: left });
}
