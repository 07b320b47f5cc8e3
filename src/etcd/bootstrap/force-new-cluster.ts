import { utf8Bytes } from '../../base/bytes.ts';
import type { Log } from '../../base/log.ts';
import {
  type ConfChangeInit,
  ConfChangeType,
  type ConfState,
  decodeConfChange,
  type Entry,
  EntryType,
  encodeConfChange,
} from '../../proto/generated/raftpb.ts';
import { formatId } from '../../proto/ids.ts';
import type { Boot } from '../consensus/boot-state.ts';
import { memberJson, promotionJson } from '../state/membership/member-json.ts';

/** What etcd writes for a member that its own log does not know. */
const unknownPeerUrl = 'http://localhost:2380';

/**
 * `--force-new-cluster`: turns this member and its data into a single-member cluster. One durable
 * write appends the removal of all other members and a hard state that commits the whole log, so a
 * crash leaves the old cluster or the new one. Unlike etcd, it keeps entries not known to be
 * committed: the leader may have acknowledged one just before it died.
 */
export async function forceNewCluster(boot: Boot, applied: ConfState, log: Log): Promise<Boot> {
  const { wal, memberId, entries } = boot;
  const { vote, commit } = boot.hardState;
  const term = Math.max(1, boot.hardState.term);
  const lastIndex = entries.at(-1)?.index ?? boot.snapshotIndex;
  const changes = changesToOneMember(memberId, membersAfter(applied, entries));
  const added = changes.map(
    (change, i): Entry => ({
      type: EntryType.EntryConfChange,
      term,
      index: lastIndex + 1 + i,
      data: encodeConfChange(change),
    }),
  );
  const hardState = { term, vote, commit: lastIndex + added.length };
  await wal.append(added, hardState, true);
  log.info('forcing restart member', {
    'cluster-id': formatId(boot.clusterId),
    'local-member-id': formatId(memberId),
    'wal-commit-index': commit,
    'commit-index': hardState.commit,
  });
  return { ...boot, hardState, entries: [...entries, ...added] };
}

/**
 * Closes the log and throws if this member's removal is applied or logged. A removed id can never
 * be added again, so removing the others would leave a cluster without members.
 */
export async function refuseRemoved(boot: Boot, isApplied: boolean): Promise<void> {
  const removesSelf = ({ type, data }: Entry): boolean => {
    const change = type === EntryType.EntryConfChange ? decodeConfChange(data) : undefined;
    return change?.type === ConfChangeType.ConfChangeRemoveNode && change.nodeId === boot.memberId;
  };
  if (!isApplied && !boot.entries.some(removesSelf)) return;
  await boot.wal.close();
  throw new Error(
    `member ${formatId(boot.memberId)} was removed from its cluster, so it cannot force a new one: ` +
      'use another member, or save this data with "etcd-ts db export" and restore that snapshot',
  );
}

type Kind = 'voter' | 'learner';

/**
 * The members after `entries`, by id. A member whose addition raft rejected is included too,
 * because removing a member that does not exist is harmless.
 */
function membersAfter(applied: ConfState, entries: readonly Entry[]): ReadonlyMap<bigint, Kind> {
  const members = new Map<bigint, Kind>();
  for (const id of applied.voters) members.set(id, 'voter');
  for (const id of applied.learners) members.set(id, 'learner');
  for (const { type, data } of entries) {
    if (type !== EntryType.EntryConfChange) continue;
    const change = decodeConfChange(data);
    switch (change.type) {
      case ConfChangeType.ConfChangeAddNode:
        members.set(change.nodeId, 'voter');
        break;
      case ConfChangeType.ConfChangeAddLearnerNode:
        members.set(change.nodeId, 'learner');
        break;
      case ConfChangeType.ConfChangeRemoveNode:
        members.delete(change.nodeId);
        break;
      default:
        break;
    }
  }
  return members;
}

/** This member's own change comes first, because the cluster must always have a voter. */
function changesToOneMember(
  self: bigint,
  members: ReadonlyMap<bigint, Kind>,
): readonly ConfChangeInit[] {
  const changes: ConfChangeInit[] = [];
  const kind = members.get(self);
  const add = (json: string): void => {
    const type = ConfChangeType.ConfChangeAddNode;
    changes.push({ type, nodeId: self, context: utf8Bytes(json) });
  };
  if (kind === undefined) {
    const peerUrls = [unknownPeerUrl];
    add(memberJson({ id: self, name: '', peerUrls, clientUrls: [], isLearner: false }));
  } else if (kind === 'learner') {
    add(promotionJson(self));
  }
  const others = [...members.keys()].filter((id) => id !== self);
  for (const nodeId of others.toSorted((a, b) => (a < b ? -1 : 1))) {
    changes.push({ type: ConfChangeType.ConfChangeRemoveNode, nodeId });
  }
  return changes;
}
