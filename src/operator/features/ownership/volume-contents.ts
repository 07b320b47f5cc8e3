/**
 * What volumes hold, and which of them belong together. Names and dates cannot tell: a restore, a
 * quorum recovery and a replaced member all leave volumes with the names of members.
 */

import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import * as z from 'zod';
import type { MemberData } from '../../../base/reports/member-data.ts';
import { quorumOf } from '../../core/state.ts';
import { maybeJson } from '../../resources/json-text.ts';
import { annotationKeys } from '../../resources/labels.ts';

export type Contents =
  | ({ readonly kind: 'data' } & MemberData)
  | { readonly kind: 'empty' }
  | { readonly kind: 'unreadable'; readonly why: string };

const id = z.string().regex(/^[0-9a-f]{1,16}$/);
const memberData = z.object({
  clusterID: id,
  memberID: id,
  voters: z.array(id).max(64),
  learners: z.array(id).max(64),
  term: z.int(),
  index: z.int(),
  revision: z.int(),
  writtenAt: z.iso.datetime(),
});
const reading = z.union([
  memberData.transform((data) => ({ kind: 'data', ...data }) as const),
  z
    .object({ why: z.string().max(1_000) })
    .transform(({ why }) => ({ kind: 'unreadable', why }) as const),
  z.strictObject({}).transform(() => ({ kind: 'empty' }) as const),
]);

/** Parses the result file of `etcd-ts db identify`, or `{"why": …}` if that has failed. */
export function parseContents(text: string | undefined): Contents | undefined {
  return reading.safeParse(maybeJson(text)).data;
}

/** What the claim's volume holds; undefined until a Job has read it. */
export function contentsOf({ metadata }: V1PersistentVolumeClaim): Contents | undefined {
  return parseContents(metadata?.annotations?.[annotationKeys.contents]);
}

export type ReadVolume = MemberData & { readonly claimName: string; readonly memberName: string };

/** The volumes on which one cluster can resume, the most up-to-date first. */
export type Candidate = readonly [ReadVolume, ...ReadVolume[]];

/**
 * Returns one candidate for each history, the last written first. A history is one line of a
 * cluster's data: a restore or a quorum recovery begins a new one. The volumes of former members
 * belong to no candidate.
 *
 * Among the volumes with one cluster ID, the volume with the newest log says who the members are.
 * The other volumes form a second history only if they could elect a leader among themselves, as is
 * the case for the members that a quorum recovery has left behind.
 */
export function candidatesAmong(volumes: readonly ReadVolume[]): readonly Candidate[] {
  const candidates: Candidate[] = [];
  let rest = volumes.toSorted((a, b) => b.term - a.term || b.index - a.index);
  for (let [first] = rest; first !== undefined; [first] = rest) {
    const members = membersWith(first, rest);
    const isFirst = !candidates.some(([other]) => other.clusterID === first.clusterID);
    const isCandidate = isFirst || canElect(first, members);
    if (isCandidate) candidates.push(members);
    rest = isCandidate ? rest.filter((one) => !members.includes(one)) : rest.slice(1);
  }
  return candidates.sort((a, b) => lastWriteOf(b).localeCompare(lastWriteOf(a)));
}

export function lastWriteOf(candidate: Candidate): string {
  return candidate.map(({ writtenAt }) => writtenAt).reduce((a, b) => (a > b ? a : b));
}

/** Of two copies of one member, the copy with the newer log is taken. */
function membersWith(first: ReadVolume, sorted: readonly ReadVolume[]): Candidate {
  const members: [ReadVolume, ...ReadVolume[]] = [first];
  for (const volume of sorted) {
    const isTaken = members.some(
      ({ memberID, memberName }) =>
        memberID === volume.memberID || memberName === volume.memberName,
    );
    if (!isTaken && lists(first, volume)) members.push(volume);
  }
  return members;
}

function canElect(first: ReadVolume, members: Candidate): boolean {
  const votes = members.filter((one) => first.voters.includes(one.memberID) && lists(one, first));
  return votes.length >= quorumOf(first.voters.length);
}

function lists({ clusterID, voters, learners }: ReadVolume, other: ReadVolume): boolean {
  return clusterID === other.clusterID && [...voters, ...learners].includes(other.memberID);
}
