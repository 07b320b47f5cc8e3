import { methods } from '../../../../proto/generated/descriptors.ts';
import type { Call } from '../../../core/action.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { callMembers } from '../../../member-client/member-actions.ts';
import { readRole } from './read-role.ts';

export function replicaIo(context: Context): FeatureIo {
  const { clientOf } = context.members;
  const { Replay, Promote } = methods.Replica;
  const replay = (action: Call & { readonly sourceId: string }, step: object) => {
    const request = { sourceId: BigInt(`0x${action.sourceId}`), steps: [step] };
    return callMembers(action, clientOf, (one) => one.change(Replay, request));
  };
  return {
    observe: async (soFar) => ({ role: await readRole(context.cluster(), soFar, clientOf) }),
    execute: {
      'request-promotion': (action) => replay(action, { request: action.request }),
      'refuse-promotion': (action) => replay(action, { refusal: action.request }),
      'force-promotion': (action) => {
        const promotion = { isForced: true, revision: action.seenRevision, atMs: action.atMs };
        return callMembers(action, clientOf, (one) => one.change(Promote, { promotion }));
      },
    },
  };
}
