import { join } from 'node:path';
import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import type { Log } from '../../base/log.ts';
import { readApplied } from '../apply/applied-index.ts';
import type { LmdbBackend } from '../backend/lmdb-backend.ts';
import { readWholeFile } from '../io/disk.ts';
import { nodeDisk } from '../io/node-disk.ts';
import { idHex } from '../membership/member.ts';
import { memberJson, parseMemberJson } from '../membership/member-json.ts';
import { Membership } from '../membership/membership.ts';
import {
  ConfChangeType,
  type ConfState,
  decodeConfChange,
  type Entry,
} from '../proto/generated/raftpb.ts';
import type { Snapshot as WalSnapshot } from '../proto/generated/walpb.ts';
import { formatId } from '../proto/ids.ts';
import { parseSnapFileBytes, snapFileName } from '../snap/snap-file.ts';
import { Wal } from '../wal/wal.ts';

type Role = 'voter' | 'learner';
const confChangeEntry = 1;
const beginning: WalSnapshot = { index: 0, term: 0, confState: undefined };

type LogSource = {
  readonly dataDir: string;
  readonly walDir: string;
  readonly log: Log;
};

/**
 * Corrects the member list from raft's configuration: that of the log's newest snapshot, plus later
 * changes. Until 3.5.19 etcd wrote a learner's promotion only to its v2 store, and some of its
 * tools left removed members in the v3 store. 3.5 reads the v2 store and is unaffected, but
 * trusting the v3 store would leave voters out of the quorum.
 */
export async function mendMembers(source: LogSource, backend: LmdbBackend): Promise<void> {
  const roles = await rolesAt(source, readApplied(backend.latest).index);
  if (roles === undefined) {
    source.log.warn('the log of etcd does not list the voters: using those in its database');
    return;
  }
  for (const member of Membership.load(backend.latest).members()) {
    const role = roles.get(member.id);
    const key = utf8Bytes(idHex(member.id));
    const fields = { 'member-id': formatId(member.id), name: member.name };
    if (role === undefined) {
      source.log.warn('etcd 3.5 left a removed member in its database; it is left out', fields);
      backend.write((txn) => {
        txn.delete('members', key);
        txn.put('members_removed', key, utf8Bytes('removed'));
      });
    } else if (member.isLearner !== (role === 'learner')) {
      source.log.warn('etcd 3.5 stored the wrong role for a member', { ...fields, role });
      const mended = { ...member, isLearner: role === 'learner' };
      backend.write((txn) => txn.put('members', key, utf8Bytes(memberJson(mended))));
    }
  }
}

/** The roles in raft's configuration when this entry of the log had been applied. */
async function rolesAt(
  source: LogSource,
  index: number,
): Promise<ReadonlyMap<bigint, Role> | undefined> {
  const { walDir } = source;
  const markers = await Wal.readSnapshots(walDir, index, nodeDisk);
  const marker = markers.findLast((found) => found.index <= index) ?? beginning;
  const roles = new Map<bigint, Role>();
  if (marker.index > 0) {
    const confState = await confStateOf(source, marker);
    if (confState === undefined) return undefined;
    for (const id of confState.voters) roles.set(id, 'voter');
    for (const id of confState.learners) roles.set(id, 'learner');
  }
  const { entries } = await Wal.read(walDir, marker, nodeDisk);
  for (const entry of entries) if (entry.index <= index) change(roles, entry);
  return [...roles.values()].includes('voter') ? roles : undefined;
}

/** Markers of etcd 3.4 have no configuration, so it is read from their snapshot file. */
async function confStateOf(
  { dataDir }: LogSource,
  { index, term, confState }: WalSnapshot,
): Promise<ConfState | undefined> {
  if (confState !== undefined && confState.voters.length > 0) return confState;
  const path = join(dataDir, 'member', 'snap', snapFileName(term, index));
  if (!(await nodeDisk.exists(path))) return undefined;
  const parsed = parseSnapFileBytes(await readWholeFile(nodeDisk, path));
  return 'reason' in parsed ? undefined : parsed.snapshot.metadata?.confState;
}

/** Applies a configuration change as raft does. Changes that etcd rejected have no effect. */
function change(roles: Map<bigint, Role>, entry: Entry): void {
  if (entry.type !== confChangeEntry || entry.data.length === 0) return;
  const { type, nodeId, context } = decodeConfChange(entry.data);
  const known = roles.get(nodeId);
  const isPromotion = context.length > 0 && parseMemberJson(utf8Text(context)).isPromote;
  if (type === ConfChangeType.ConfChangeRemoveNode) roles.delete(nodeId);
  else if (type === ConfChangeType.ConfChangeAddNode) {
    if (isPromotion ? known === 'learner' : known === undefined) roles.set(nodeId, 'voter');
  } else if (type === ConfChangeType.ConfChangeAddLearnerNode && known === undefined) {
    roles.set(nodeId, 'learner');
  }
}
