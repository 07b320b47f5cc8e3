import { type EtcdErrorName, mentions } from '../../etcd/errors.ts';
import { methods } from '../../etcd/proto/generated/descriptors.ts';
import { AlarmRequest_AlarmAction, AlarmType } from '../../etcd/proto/generated/etcdserverpb.ts';
import type { MemberAction } from '../core/action.ts';
import type { ClientOf, MemberCalls } from './member-client.ts';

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
  let failure: Error = new Error(`no member is available`);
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

/** The timeout for work on a whole store, which allows for a slow disk. */
const STORE_TIMEOUT_MS = 600_000;

function carryOut(action: MemberAction, client: MemberCalls): Promise<unknown> {
  const { Cluster, KV, Maintenance, Replica } = methods;
  switch (action.kind) {
    case 'add-learner':
      return client.change(Cluster.MemberAdd, { peerURLs: [action.peerUrl], isLearner: true });
    case 'promote-member':
      return client.change(Cluster.MemberPromote, { ID: action.memberId });
    case 'remove-member':
      return client.change(Cluster.MemberRemove, { ID: action.memberId });
    case 'update-member':
      return client.change(Cluster.MemberUpdate, {
        ID: action.memberId,
        peerURLs: [...action.peerUrls],
      });
    case 'move-leader':
      return client.change(Maintenance.MoveLeader, { targetID: action.toId });
    case 'compact':
      return client.change(
        KV.Compact,
        { revision: action.revision, physical: true },
        STORE_TIMEOUT_MS,
      );
    case 'disarm-alarm':
    case 'disarm-corrupt': {
      const alarm = action.kind === 'disarm-alarm' ? AlarmType.NOSPACE : AlarmType.CORRUPT;
      const request = {
        action: AlarmRequest_AlarmAction.DEACTIVATE,
        memberID: action.memberId,
        alarm,
      };
      return client.change(Maintenance.Alarm, request);
    }
    case 'request-promotion':
    case 'refuse-promotion': {
      const { request, sourceId } = action;
      const step = action.kind === 'request-promotion' ? { request } : { refusal: request };
      return client.change(Replica.Replay, { sourceId: BigInt(`0x${sourceId}`), steps: [step] });
    }
    case 'force-promotion': {
      const promotion = { isForced: true, revision: action.seenRevision, atMs: action.atMs };
      return client.change(Replica.Promote, { promotion });
    }
    case 'defragment':
      return client.change(Maintenance.Defragment, {}, STORE_TIMEOUT_MS);
  }
}
