import { assert } from '../../base/assert.ts';
import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import { decodeConfChange, type Entry, EntryType } from '../../proto/generated/raftpb.ts';
import type { Config } from '../config/config.ts';
import { bootstrapLog } from '../consensus/raft/bootstrap.ts';
import { clusterIdFor, type Member, memberIdFor, sortMembers } from '../state/membership/member.ts';
import { memberJson, parseMemberJson } from '../state/membership/member-json.ts';

/** The settings that define a new cluster. Only the name differs between its members. */
export type NewClusterSettings = Pick<Config, 'name' | 'initialCluster' | 'initialClusterToken'>;

/** A member's identity, and the members it knows before it has read any log. */
export type Identity = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  /** Reported by the members of an existing cluster. */
  readonly firstRevision?: number | undefined;
};

/** Every initial member computes the same ids from the same initial-cluster and token. */
export function newClusterIdentity(config: NewClusterSettings): Identity {
  const members = sortMembers(
    config.initialCluster.map(({ name, peerUrls }) => ({
      id: memberIdFor(peerUrls, config.initialClusterToken),
      name,
      peerUrls,
      clientUrls: [],
      isLearner: false,
    })),
  );
  const self = members.find(({ name }) => name === config.name);
  assert(self !== undefined, 'initial-cluster names this member');
  return {
    memberId: self.id,
    clusterId: clusterIdFor(members.map(({ id }) => id)),
    members,
  };
}

/** The log that all founding members begin with. */
export function initialLog(members: readonly Member[]): ReturnType<typeof bootstrapLog> {
  return bootstrapLog(
    members.map((member) => ({ id: member.id, context: utf8Bytes(memberJson(member)) })),
  );
}

/** The founding members named at the start of a log; empty for a member that joined later. */
export function initialMembersIn(entries: readonly Entry[]): readonly Member[] {
  return entries
    .filter(({ type, term }) => term === 1 && type === EntryType.EntryConfChange)
    .map(({ data }) => parseMemberJson(utf8Text(decodeConfChange(data).context)));
}
