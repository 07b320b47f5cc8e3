import { methods } from '../../proto/generated/descriptors.ts';
import { findAwakeCluster, findMember, kubectlCommand } from '../cluster.ts';
import { type Command, printLine } from '../command.ts';
import { connectToMembers, logIn } from '../members.ts';

/** etcd gives up on a transfer after about seven seconds, and the old leader then stays. */
const CALL_MS = 20_000;

export const moveLeader: Command = {
  name: 'move-leader',
  usage: '[CLUSTER] MEMBER',
  about: 'Makes a member the leader',
  takes: 1,
  async run(call) {
    const cluster = await findAwakeCluster(call);
    const { name, phase, reason } = findMember(cluster, call.args[0] ?? '');
    // Check first, because the leader accepts no writes while it waits for a member that cannot
    // take over.
    if (phase !== 'Ready')
      throw new Error(`${name} cannot lead: ${reason || `its phase is ${phase}`}`);
    const damaged = cluster.status.damagedStores?.find(({ member }) => member === name);
    if (damaged) throw new Error(`${name} cannot lead: its store is damaged`);
    const members = await connectToMembers(call, cluster);
    const target = members.running.find((one) => one.name === name && one.isReady);
    if (target === undefined) throw new Error(`${name} cannot lead: its pod is not ready`);
    // Ask the member who leads, because the status may name an earlier leader.
    const askTarget = await logIn(call, members, target, CALL_MS);
    const leaderId = (await askTarget(methods.Maintenance.Status, {})).leader.toString(16);
    const leader = members.running.find(({ id }) => id === leaderId);
    if (leader === target) return printLine(call, `${name} leads already`);
    if (leader === undefined)
      throw new Error(
        `no pod is the leader of ${cluster.name}; see ${kubectlCommand(call, 'etcd status', cluster.name)}`,
      );
    const askLeader = await logIn(call, members, leader, CALL_MS);
    await askLeader(methods.Maintenance.MoveLeader, { targetID: BigInt(`0x${target.id}`) });
    printLine(call, `The leadership has moved from ${leader.name} to ${name}`);
  },
};
