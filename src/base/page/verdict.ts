import { listText } from './format.ts';
import type { MemberPageData, ShownMember } from './member-page-data.ts';

/** `well`: healthy. `look`: serving, but needs attention. `broken`: not serving. */
export type Tone = 'well' | 'look' | 'broken';

export type Verdict = { readonly tone: Tone; readonly title: string; readonly detail: string };

type Seen = Pick<MemberPageData, 'members' | 'refusesWrites' | 'troubles'>;

/**
 * The worst problem that one member sees. If a problem of the cluster, such as a missing leader, is
 * as bad as one of the member itself, the cluster's is chosen.
 */
export function verdictOf(seen: Seen): Verdict {
  const ofCluster = clusterVerdict(seen);
  const detail = `${ofCluster.title}. ${ofCluster.detail}`;
  const all = [ofCluster, ...seen.troubles.map(({ tone, title }) => ({ tone, title, detail }))];
  const first = (tone: Tone) => all.find((one) => one.tone === tone);
  return first('broken') ?? first('look') ?? ofCluster;
}

function clusterVerdict({ members, refusesWrites }: Seen): Verdict {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const heard = voters.filter(answers);
  const quorum = Math.floor(voters.length / 2) + 1;
  const silent = members.filter((member) => !answers(member)).map(nameOf);
  const leader = members.find((member) => member.isLeader && answers(member));
  const count = `${heard.length} of ${voters.length} voting members ${heard.length === 1 ? 'answers' : 'answer'}`;
  if (leader === undefined) {
    const detail =
      heard.length < quorum
        ? `${count}, and ${quorum} are needed. Start ${listText(silent)}.`
        : `${count}, which is enough: they should agree on one in a moment.`;
    return { tone: 'broken', title: 'No leader: writes wait', detail };
  }
  const leads = leader.isSelf ? 'this member leads' : `${nameOf(leader)} leads`;
  if (refusesWrites) {
    return { tone: 'broken', title: 'Writes are refused', detail: `An alarm is active; ${leads}.` };
  }
  const spare = heard.length - quorum;
  if (silent.length > 0) {
    const title = `${listText(silent)} ${silent.length === 1 ? 'does' : 'do'} not answer`;
    const next =
      spare > 0
        ? `continue if ${spare} more ${spare === 1 ? 'fails' : 'fail'}`
        : 'stop if one more fails';
    return { tone: 'look', title, detail: `${count}, ${leads}; writes ${next}.` };
  }
  if (members.length === 1)
    return { tone: 'well', title: 'Serving', detail: 'This is the only member.' };
  const next =
    spare > 0 ? `continue if ${spare} ${spare === 1 ? 'fails' : 'fail'}` : 'stop if one fails';
  const detail = `${leader.isSelf ? 'This member leads' : leads}; writes ${next}.`;
  return { tone: 'well', title: `All ${members.length} members answer`, detail };
}

export function answers({ isSelf, answersSinceMs }: ShownMember): boolean {
  return isSelf || answersSinceMs !== undefined;
}

export function nameOf({ name, id }: ShownMember): string {
  return name === '' ? id : name;
}
