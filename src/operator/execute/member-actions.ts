import { messageOf } from '../../base/error-text.ts';
import type { Log } from '../../base/log.ts';
import { type EtcdErrorName, mentions } from '../../etcd/errors.ts';
import { ForgetLeaderResponse_Outcome } from '../../etcd/proto/generated/etcdtspb.ts';
import type { MemberClient } from '../member-client/member-client.ts';
import type { Action, ForgetLeader } from '../model/action.ts';

export type MemberAction = Extract<
  Action,
  {
    kind:
      | 'add-learner'
      | 'promote-member'
      | 'remove-member'
      | 'update-member'
      | 'move-leader'
      | 'compact'
      | 'disarm-alarm'
      | 'disarm-corrupt'
      | 'defragment';
  }
>;

/** The client of a member by name; undefined while its address is not known. */
export type ClientOf = (memberName: string) => MemberClient | undefined;

/** Errors which mean that the action is already in effect, and so count as success. */
const alreadyDone: Readonly<Partial<Record<MemberAction['kind'], EtcdErrorName>>> = {
  'add-learner': 'PeerURLExist',
  'promote-member': 'MemberNotLearner',
  'remove-member': 'MemberNotFound',
  'update-member': 'MemberNotFound',
  'move-leader': 'NotLeader',
  compact: 'Compacted',
};

/** Asks the named members in turn until one carries the change out. Throws the last refusal. */
export async function executeMemberAction(action: MemberAction, clientOf: ClientOf): Promise<void> {
  let failure: Error = new Error(`no member to ask for ${action.kind}`);
  for (const name of action.via) {
    const client = clientOf(name);
    if (client === undefined) continue;
    try {
      await carryOut(action, client);
      return;
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
      if (isAlreadyDone(action, failure.message)) return;
    }
  }
  throw failure;
}

function isAlreadyDone(action: MemberAction, message: string): boolean {
  const name = alreadyDone[action.kind];
  // LearnerNotReady begins with the message of MemberNotLearner, but means that work remains.
  return name !== undefined && mentions(message, name) && !mentions(message, 'LearnerNotReady');
}

function carryOut(action: MemberAction, client: MemberClient): Promise<void> {
  switch (action.kind) {
    case 'add-learner':
      return client.addLearner(action.peerUrl);
    case 'promote-member':
      return client.promote(action.memberId);
    case 'remove-member':
      return client.remove(action.memberId);
    case 'update-member':
      return client.update(action.memberId, action.peerUrls);
    case 'move-leader':
      return client.moveLeader(action.toId);
    case 'compact':
      return client.compact(action.revision);
    case 'disarm-alarm':
      return client.disarm(action.memberId);
    case 'disarm-corrupt':
      return client.disarmCorrupt(action.memberId);
    case 'defragment':
      return client.defragment();
  }
}

export type ForgetLeaderResult = {
  /** True when the candidate was asked to campaign. */
  readonly campaigned: boolean;
  /** What each member did, for the log and the event. */
  readonly answers: readonly string[];
};

/**
 * Makes the other survivors forget the leader, then has the candidate campaign. Under PreVote and
 * CheckQuorum, a member that still follows the dead leader would refuse its pre-vote until its own
 * election timeout. Members that already have a newer leader or term are left alone.
 */
export async function executeForgetLeader(
  action: ForgetLeader,
  clientOf: ClientOf,
  log: Log,
): Promise<ForgetLeaderResult> {
  const answers: string[] = [];
  const ask = async (name: string, campaign: boolean): Promise<boolean> => {
    const did = await askOne(action, name, campaign, clientOf);
    answers.push(`${name}: ${did}`);
    return did === 'FORGOTTEN' || did === 'ALREADY_LEADERLESS';
  };
  const forgotten = await enough(
    action.forgetters.map((name) => ask(name, false)),
    action.needed,
  );
  const campaigned = forgotten && (await ask(action.candidate, true));
  log.info('asked the survivors to forget their leader', {
    leader: action.leaderName,
    term: action.term,
    candidate: action.candidate,
    evidence: action.evidence,
    campaigned,
    answers,
  });
  return { campaigned, answers };
}

async function askOne(
  action: ForgetLeader,
  name: string,
  campaign: boolean,
  clientOf: ClientOf,
): Promise<string> {
  const client = clientOf(name);
  if (client === undefined) return 'no address';
  try {
    const answer = await client.forgetLeader(action.leaderId, action.term, campaign);
    const outcomes = Object.entries(ForgetLeaderResponse_Outcome);
    return outcomes.find(([, value]) => value === answer.outcome)?.[0] ?? 'UNKNOWN';
  } catch (error) {
    return messageOf(error);
  }
}

/** Resolves true as soon as `needed` of the answers are yes, false when that cannot happen any more. */
function enough(answers: readonly Promise<boolean>[], needed: number): Promise<boolean> {
  if (needed <= 0) return Promise.resolve(true);
  return new Promise((resolve) => {
    let yes = 0;
    let left = answers.length;
    if (left < needed) resolve(false);
    for (const answer of answers) {
      void answer.then((isYes) => {
        left -= 1;
        if (isYes) yes += 1;
        if (yes >= needed) resolve(true);
        else if (yes + left < needed) resolve(false);
      });
    }
  });
}
