/** How a member answers the calls that change its cluster. */

import { plainUrl } from '../../../src/operator/core/member-plan.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { AlarmType } from '../../../src/proto/generated/etcdserverpb.ts';
import { ForgetLeaderResponse_Outcome } from '../../../src/proto/generated/etcdtspb.ts';
import { addressOf } from '../../support/operator/operator-fixtures.ts';
import type { World } from './cluster-model.ts';
import { chance } from './draw.ts';
import { downAmong } from './facts.ts';
import { endAsRemoved, quorum } from './objects.ts';
import { judgeReplacement } from './placement.ts';
import { fail } from './replica-model.ts';
import { type Handler, on, refuse } from './rpc.ts';
import { OldWorld } from './takeover-model.ts';

const { Cluster, Data, Failover, KV, Maintenance } = methods;

export function clusterHandlers(world: World, name: string, ownId: bigint): readonly Handler[] {
  const { store } = world;
  const listed = (id: bigint | undefined) =>
    world.members.find((one) => one.id === id) ?? refuse('MemberNotFound');
  return [
    on(Cluster.MemberAdd, ({ peerURLs: [peerUrl = ''], isLearner }) => {
      if (!isLearner) world.accuse('adds a voter that has not caught up');
      addLearner(world, peerUrl);
      world.findings.judgeAddition();
    }),
    on(Cluster.MemberPromote, ({ ID }) => {
      const member = listed(ID);
      if (!member.isLearner) refuse('MemberNotLearner');
      if (world.indexOf(ID) < world.committed * 0.9) refuse('LearnerNotReady');
      const intact = world.voters().filter(({ id }) => world.runs(id)).length + 1;
      const lacking = quorum(world.voters().length + 1) - intact;
      if (lacking > 0)
        world.blame('promotes into a lost quorum', ...downAmong(world, world.voters(), lacking));
      world.findings.judgeTrust(member, 'promotes');
      world.lists.beforeChange();
      member.isLearner = false;
      Object.assign(world.pods.get(member.name) ?? {}, { ticksToReady: 2 });
    }),
    on(Cluster.MemberRemove, ({ ID }) => remove(world, listed(ID))),
    on(Cluster.MemberUpdate, ({ ID, peerURLs: [peerUrl = ''] }) => {
      listed(ID).peerUrl = peerUrl;
    }),
    on(Maintenance.MoveLeader, ({ targetID }) => {
      if (world.leader !== ownId) refuse('NotLeader');
      if (!world.voters().some(({ id }) => id === targetID)) refuse('BadLeaderTransferee');
      if (!world.runs(targetID)) refuse('Timeout');
      world.findings.judgeTrust(listed(targetID), 'moves the leadership to');
      world.leader = targetID;
      world.term += 1;
    }),
    on(Maintenance.HashKV, () => ({
      hash: world instanceof OldWorld ? world.hashOf(name, ownId) : 0,
    })),
    ...world.replica.handlers(ownId),
    ...world.quotas.handlers(name),
    on(KV.Compact, () => {
      if (world.replica.judge.isPassive) world.accuse('compacts a replica');
      if (world.replica.isActive) fail('this cluster is a replica');
      store.compact();
    }),
    on(Maintenance.Alarm, ({ alarm }) => {
      if (alarm === AlarmType.NOSPACE) store.disarm();
      else store.corrupt = undefined;
    }),
    on(Maintenance.Defragment, () => {
      const down = world.members.filter(({ id }) => !world.runs(id));
      if (down.length > 0)
        world.blame(
          'defragments while a member is not there',
          ...downAmong(world, down, down.length),
        );
      store.defragment(name);
    }),
    // No fault of the model takes all members back, and a raise ends every client's watches.
    on(Data.RaiseRevision, () => world.accuse('raises a revision that has not gone back')),
    on(Failover.Drain, () => {}),
    on(Failover.ForgetLeader, ({ leaderId, term }) => {
      if (term === world.term && world.runs(leaderId) && leaderId === world.leader) {
        world.blame('fails over from a leader that runs', 'leader', 'quorum');
      }
      return { outcome: ForgetLeaderResponse_Outcome.FORGOTTEN };
    }),
  ];
}

function addLearner(world: World, peerUrl: string): void {
  if (world.members.some((one) => one.peerUrl === peerUrl)) refuse('PeerURLExist');
  if (world.members.some(({ isLearner }) => isLearner)) refuse('TooManyLearners');
  // etcd wants its peers to have been connected for five seconds.
  if (world.isLoadUneven && chance(world.random, 10)) refuse('Unhealthy');
  const name = [...world.volumes.keys()].find(
    (one) => addressOf(world.cluster, one).peerUrl === plainUrl(peerUrl),
  );
  if (name !== undefined) world.accuse(`adds ${name}, whose disk is not new`);
  const id = BigInt(world.nextId());
  world.lists.beforeChange();
  world.members.push({ id, name: '', peerUrl, isLearner: true, hasServed: false });
}

function remove(world: World, member: World['members'][number]): void {
  const rest = world.voters().filter((one) => one !== member);
  if (!member.isLearner) {
    if (member.id === world.leader) world.blame(`removes the leader ${member.name}`, 'leader');
    const staying = rest.filter(({ id, name }) => world.runs(id) && !world.isStopping(name));
    const lacking = quorum(rest.length) - staying.length;
    if (lacking > 0) {
      world.blame(
        `removes ${member.name}, although the others are no quorum`,
        ...downAmong(world, rest, lacking),
      );
    }
    // etcd's strict check: a voter that is connected may leave only a connected quorum behind.
    const { length: connected } = rest.filter(({ id }) => world.runs(id));
    if (world.runs(member.id) && connected < quorum(rest.length)) refuse('Unhealthy');
    if (world instanceof OldWorld) world.judgeRemoval(member);
    else judgeReplacement(world, member.name);
  }
  world.findings.judgeRemoval(member);
  // `loseQuorum` may cut a survivor's log back behind this one, which no member can run on.
  Object.assign(world.volumeOf(member.id) ?? {}, { isOfLast: false });
  world.lists.beforeChange();
  world.members = world.members.filter((one) => one !== member);
  world.ourDown.delete(member.name);
  for (const pod of world.pods.values()) {
    if (pod.memberId === member.id) endAsRemoved(pod, world.clock.wallMs());
  }
}
