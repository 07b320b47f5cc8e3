import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { methods } from '../../../proto/generated/descriptors.ts';

const { Lease, Cluster } = methods;

/** A follower whose leader, member 12, never answers. Its clock stands still. */
function behindSilentLeader(): RpcMember {
  const member = new RpcMember();
  member.consensus.become({ role: 'follower', leader: 12n });
  const answer = <T>(value: T, signal?: AbortSignal): Promise<T> =>
    new Promise((resolve, reject) => {
      if (member.consensus.leader !== 12n) resolve(value);
      signal?.addEventListener('abort', () => reject(new Error('aborted')));
    });
  member.renewAtLeader = (_id, signal) => answer(5, signal);
  member.timeToLiveAtLeader = (ID, signal) => answer({ ID, TTL: 4 }, signal);
  member.promoteAtLeader = (_id, signal) => answer([], signal);
  return member;
}

test('calls that wait for a silent leader go to the next one at once', async () => {
  const member = behindSilentLeader();
  const listeners = member.consensus.listeners.size;
  const answers = Promise.all([
    member.services.lease.renew(1n),
    member.ask(Lease.LeaseTimeToLive, { ID: 1n }).then(({ TTL }) => TTL),
    member.ask(Cluster.MemberPromote, { ID: 14n }).then(({ members }) => members),
  ]);
  await turns();
  member.consensus.become({ leader: 0n });
  await turns();
  member.consensus.become({ leader: 13n });
  assert.deepEqual(await answers, [5, 4, []]);
  assert.equal(member.consensus.listeners.size, listeners);
});

test('a leader that is deposed during a renewal passes it to its successor', async () => {
  const member = behindSilentLeader();
  member.consensus.become({ role: 'leader', leader: 11n });
  member.consensus.ensureLeadership = async () => {
    member.consensus.become({ role: 'follower', leader: 13n });
    return false;
  };
  assert.equal(await member.services.lease.renew(1n), 5);
});
