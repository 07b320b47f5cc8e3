/** What an administrator or an operator does meanwhile, without regard for the faults. */
import { methods } from '../../src/proto/generated/descriptors.ts';
import { Client, password } from './client.ts';
import type { Cluster, Node } from './cluster.ts';
import { checkExport, download } from './exports.ts';
import type { ChoreKind } from './plan.ts';

const { KV, Auth, Maintenance, Failover } = methods;
const { MemberAdd, MemberList, MemberPromote, MemberRemove } = methods.Cluster;

export class Chores {
  isRunning = true;
  readonly #cluster: Cluster;
  readonly #client: Client;
  /** Nodes whose addition was asked for. It may take effect long after its call has failed. */
  readonly #invited: Node[] = [];
  /** HashKV by revision and compacted revision. */
  readonly #hashes = new Map<string, number>();
  #isChangingMembers = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#client = new Client(cluster);
  }

  async run(): Promise<void> {
    const { world, plan } = this.#cluster;
    const running: Promise<unknown>[] = [];
    while (this.isRunning) {
      const kind = world.chance(0.25) ? 'compact' : world.pick(plan.chores);
      const node = world.pick(this.#cluster.nodes);
      world.tell('chore', `${kind} at ${node.name}`);
      running.push(this.#do(kind, node));
      await world.sleep(world.between(0, 1.5) * plan.electionMs);
    }
    await Promise.all(running);
  }

  async #do(kind: ChoreKind, node: Node): Promise<unknown> {
    const { world, oracle } = this.#cluster;
    const client = this.#client;
    const revision = Math.max(1, oracle.catchUp().current - world.pick([0, 1, 8]));
    switch (kind) {
      case 'compact':
        return await client.call(node, KV.Compact, { revision, physical: world.chance(0.3) });
      case 'defragment':
        return await client.call(node, Maintenance.Defragment, {});
      case 'snapshot': {
        const file = await download(this.#cluster, client, node, world.pick([0, 50, 1_000]));
        if (file !== undefined) world.count('snapshot of a client');
        return file && (await checkExport(this.#cluster, `a snapshot of ${node.name}`, file));
      }
      case 'hash':
        return await Promise.all(this.#cluster.nodes.map((one) => this.#hash(one, revision)));
      case 'members':
        return await this.#changeMembers(node);
      case 'users':
        return await this.#changeUsers(node);
      case 'move-leader': {
        const targetID = node.life?.member?.id ?? 0n;
        const leader = this.#cluster.leader() ?? node;
        return await client.call(leader, Maintenance.MoveLeader, { targetID });
      }
      case 'forget-leader':
        return await forgetLeader(client, node, this.#cluster.nodes);
    }
  }

  async #hash(node: Node, revision: number): Promise<void> {
    const answer = await this.#client.call(node, Maintenance.HashKV, { revision });
    if (answer instanceof Error) return;
    const name = `${revision}/${answer.compactRevision}`;
    if ((this.#hashes.get(name) ?? answer.hash) !== answer.hash) {
      this.#cluster.world.violate(`${node.name} has another hash of revision ${name}`);
    }
    this.#hashes.set(name, answer.hash);
  }

  async #changeUsers(node: Node): Promise<void> {
    const { world, oracle } = this.#cluster;
    const client = this.#client;
    for (const name of ['root', 'guest']) {
      if (!oracle.users.has(name)) await client.call(node, Auth.UserAdd, { name, password });
      await client.call(node, Auth.UserGrantRole, { user: name, role: 'root' });
    }
    if (!oracle.isAuthEnabled) await client.call(node, Auth.AuthEnable, {});
    else if (world.chance(0.5)) await client.call(node, Auth.AuthDisable, {});
    else await client.call(node, Auth.UserDelete, { name: 'guest' });
  }

  /** Keeps three to five members: promotes a learner, or else adds one or removes a voter. */
  async #changeMembers(node: Node): Promise<void> {
    if (this.#isChangingMembers) return;
    this.#isChangingMembers = true;
    const { world } = this.#cluster;
    const learners = await this.learnMembers(node);
    const { nodes } = this.#cluster;
    const [learner] = learners ?? [];
    if (learner !== undefined) {
      await this.#client.call(node, MemberPromote, { ID: learner.id });
    } else if (learners !== undefined && nodes.length < world.pick([4, 5])) {
      await this.invite(node, this.#cluster.newNode(false));
    } else if (learners !== undefined) {
      await this.remove(node, world.pick(nodes));
    }
    await this.learnMembers(world.pick(nodes));
    this.#isChangingMembers = false;
  }

  async invite(asked: Node, invited: Node): Promise<void> {
    if (!this.#invited.includes(invited)) this.#invited.push(invited);
    await this.#client.call(asked, MemberAdd, { peerURLs: [invited.url], isLearner: true });
  }

  async remove(asked: Node, leaving: Node): Promise<void> {
    leaving.mayBeRemoved = true;
    await this.#client.call(asked, MemberRemove, { ID: leaving.id });
  }

  /** Starts the nodes that have become members. Returns the learners; undefined without an answer. */
  async learnMembers(node: Node): Promise<readonly Node[] | undefined> {
    const cluster = this.#cluster;
    const answer = await this.#client.call(node, MemberList, { linearizable: true });
    if (answer instanceof Error) return undefined;
    const listed = (one: Node) => answer.members.find(({ peerURLs }) => peerURLs[0] === one.url);
    const joined = this.#invited.filter((one) => listed(one) && !cluster.nodes.includes(one));
    const left = cluster.nodes.filter((one) => !listed(one));
    cluster.nodes = [...cluster.nodes.filter(listed), ...joined];
    for (const one of cluster.nodes) one.id = listed(one)?.ID ?? 0n;
    for (const one of joined) one.start();
    for (const _ of joined) cluster.world.count('member added');
    for (const _ of left) cluster.world.count('member removed');
    return cluster.nodes.filter((one) => listed(one)?.isLearner);
  }
}

/** The operator's failover, on any suspicion: the leader may well be alive. */
export async function forgetLeader(client: Client, successor: Node, nodes: readonly Node[]) {
  const loop = successor.life?.member?.replicatedLog.loop;
  if (loop === undefined) return;
  const { leader: leaderId, term } = loop;
  const forget = (node: Node): Promise<unknown> =>
    client.call(node, Failover.ForgetLeader, { leaderId, term, campaign: node === successor });
  await Promise.all(nodes.filter((node) => node !== successor).map(forget));
  await forget(successor);
}
