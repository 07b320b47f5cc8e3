import type { Method } from '../../client/channel.ts';
import { type EtcdErrorName, mentions } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { AlarmRequest_AlarmAction, type AlarmType } from '../../proto/generated/etcdserverpb.ts';
import type { Call, MembershipAction } from '../core/action.ts';
import type { ClientOf, MemberCalls } from './member-client.ts';

/**
 * Asks the named members in turn until one makes the change, and throws the last refusal. `doneBy`
 * is the error which means that the change is already in effect.
 */
export async function callMembers(
  { via }: Call,
  clientOf: ClientOf,
  call: (client: MemberCalls) => Promise<unknown>,
  doneBy?: EtcdErrorName,
): Promise<true> {
  let failure: Error = new Error(`no member is available`);
  for (const name of via) {
    const client = clientOf(name);
    if (client === undefined) continue;
    try {
      await call(client);
      return true;
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
      // LearnerNotReady begins with the message of MemberNotLearner, but means that work remains.
      const { message } = failure;
      if (doneBy && mentions(message, doneBy) && !mentions(message, 'LearnerNotReady')) return true;
    }
  }
  throw failure;
}

export function changeMembership(action: MembershipAction, clientOf: ClientOf): Promise<true> {
  const { MemberAdd, MemberPromote, MemberRemove, MemberUpdate } = methods.Cluster;
  const change = <Request>(
    method: Method<Request, unknown>,
    request: Request,
    doneBy: EtcdErrorName,
  ) => callMembers(action, clientOf, (client) => client.change(method, request), doneBy);
  switch (action.kind) {
    case 'add-learner':
      return change(MemberAdd, { peerURLs: [action.peerUrl], isLearner: true }, 'PeerURLExist');
    case 'promote-member':
      return change(MemberPromote, { ID: action.memberId }, 'MemberNotLearner');
    case 'remove-member':
      return change(MemberRemove, { ID: action.memberId }, 'MemberNotFound');
    case 'update-member': {
      const request = { ID: action.memberId, peerURLs: [...action.peerUrls] };
      return change(MemberUpdate, request, 'MemberNotFound');
    }
    case 'move-leader':
      return change(methods.Maintenance.MoveLeader, { targetID: action.toId }, 'NotLeader');
  }
}

export function disarm(
  action: Call & { readonly memberId: bigint },
  alarm: AlarmType,
  clientOf: ClientOf,
) {
  const request = { action: AlarmRequest_AlarmAction.DEACTIVATE, memberID: action.memberId, alarm };
  return callMembers(action, clientOf, (one) => one.change(methods.Maintenance.Alarm, request));
}
