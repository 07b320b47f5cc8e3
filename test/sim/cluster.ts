/** Whole members on simulated machines, each started again whenever it has ended. */

import type { Log, LogFields } from '../../src/base/log.ts';
import { exitReasonField } from '../../src/base/reports/exit-reason.ts';
import { messageWithCauses } from '../../src/base/text/error-text.ts';
import type { Environment } from '../../src/etcd/member/environment.ts';
import { exitFields } from '../../src/etcd/member/exit-fields.ts';
import { memberRpcs } from '../../src/etcd/member/ports.ts';
import { RunningMember } from '../../src/etcd/member/running-member.ts';
import type { LiveState } from '../../src/etcd/state/live-state.ts';
import { DataDir } from '../../src/etcd/storage/data-dir/data-dir.ts';
import type { BboltFile } from '../../src/etcd/storage/snap/bbolt-reader.ts';
import { Wal } from '../../src/etcd/storage/wal/wal.ts';
import type { RpcTable } from '../../src/etcd/transport/rpc.ts';
import { configOf } from '../support/member/parsed-command.ts';
import { Process, type World } from './event-queue.ts';
import { Network, SimulatedDialer, SimulatedTransport } from './network.ts';
import { Oracle } from './oracle.ts';
import type { Plan } from './plan.ts';
import { Volume } from './volume.ts';

export const dataDir = new DataDir('/data', '');

/** Lines of a member's log that show that a run has reached something rare. */
const milestones = new Map([
  ['forgot the suspected leader: an election has begun', 'leader forgotten'],
  ['proposing requests again that an earlier leader did not commit', 'proposal repeated'],
  ['draining clients: this member cannot serve', 'drain'],
  ['applied snapshot', 'snapshot loaded'],
  ['checked the store for versions of deleted keys: none', 'sweep of a store'],
  ['failed to receive database snapshot', 'snapshot refused or broken off'],
  ['not accepting entries until the snapshot is loaded', 'full backlog during a load'],
  ['the stores of all members are equal', 'members compared'],
  ['finished defragment', 'defragmentation'],
  ['failed to defragment', 'failed defragmentation'],
  ['found damage in the store', 'finding'],
  ['the store is damaged; transferring leadership', 'hand-over of a damaged leader'],
  ['ended a snapshot that was read too slowly for the room on the volume', 'reader cut off'],
]);

export class Cluster {
  /** Called while a member has applied part of an entry. Returns the time until it goes on. */
  betweenSlices: (node: Node) => number = () => 0;
  /** Called with each snapshot that a member loads. */
  onSnapshot: (node: Node, file: BboltFile) => Promise<void> | undefined = () => undefined;
  readonly world: World;
  readonly plan: Plan;
  readonly network: Network;
  readonly oracle: Oracle;
  /** The nodes' names begin with it, which tells the clusters of one world apart. */
  readonly prefix: string;
  /** The nodes that are members, as far as a linearizable list has shown. */
  nodes: readonly Node[] = [];
  readonly #everyNode: Node[] = [];

  constructor(world: World, plan: Plan, { prefix = 'm', startsAtOnce = true } = {}) {
    this.world = world;
    this.prefix = prefix;
    this.plan = plan;
    this.oracle = new Oracle(world, () =>
      this.#everyNode.flatMap(({ life }) => life?.state?.current.applier ?? []),
    );
    this.network = new Network(world, plan, (message) => this.oracle.overhear(message));
    this.nodes = Array.from({ length: plan.founders }, () => this.newNode(true));
    if (startsAtOnce) for (const node of this.nodes) node.start();
  }

  newNode(isFounder: boolean): Node {
    const node = new Node(this, `${this.prefix}${this.#everyNode.length}`, isFounder);
    this.#everyNode.push(node);
    return node;
  }

  /** The node that leads in the highest term, if any believes that it leads. */
  leader(): Node | undefined {
    const termOf = ({ life }: Node): number => life?.member?.replicatedLog.loop.term ?? 0;
    const leaders = this.nodes.filter(({ life }) => life?.member?.replicatedLog.isLeader());
    return leaders.sort((a, b) => termOf(b) - termOf(a))[0];
  }
}

/** A process on a node. Its fields appear as the start goes on. */
export type Life = {
  readonly process: Process;
  /** Ends the calls of clients when the process ends. */
  readonly calls: Set<() => void>;
  member?: RunningMember;
  state?: LiveState;
  rpcs?: RpcTable | undefined;
  /** A disk that failed in this life excuses its end. */
  hadBadDisk: boolean;
  /** Its tree was damaged while it ran. It owes clients right answers only after its next walk. */
  awaitsWalk?: boolean;
};

export class Node {
  readonly name: string;
  readonly url: string;
  readonly volume: Volume;
  life: Life | undefined;
  /** Set once the cluster has listed it. */
  id = 0n;
  snapshotsLoaded = 0;
  /** How often it has asked its clients to reconnect. */
  dismissals = 0;
  /** Its removal was asked for, and may take effect at any time. */
  mayBeRemoved = false;
  /** It is not started before this time; infinite for a node that is no member. */
  downUntilMs = 0;
  /** It has ended with the reason DamagedData. */
  hasExited = false;
  /** Its store was damaged, and the operator has not yet seen the result of a later walk. */
  isUnchecked = false;
  /** Undefined if its store was never damaged. */
  damagedAtMs: number | undefined;
  /** Its last process had a finding, or this one has. */
  hasFinding = false;
  readonly #cluster: Cluster;
  readonly #isFounder: boolean;
  readonly #wallSkewMs: number;

  constructor(cluster: Cluster, name: string, isFounder: boolean) {
    this.#cluster = cluster;
    this.#isFounder = isFounder;
    this.#wallSkewMs = cluster.world.between(-5_000, 5_000);
    this.name = name;
    this.url = `http://${name}:2380`;
    this.volume = new Volume(cluster.world, cluster.plan);
  }

  /** Call it after a change to its store. With `isOfTree`, reads may miss it. */
  damaged(isOfTree: boolean): void {
    const { life } = this;
    this.damagedAtMs = this.#cluster.world.nowMs;
    this.isUnchecked = true;
    if (life === undefined || !isOfTree) return;
    life.awaitsWalk = true;
    for (const end of life.calls) end();
  }

  start(): void {
    const { world } = this.#cluster;
    if (this.life !== undefined || world.nowMs < this.downUntilMs) return;
    const hadBadDisk = Number.isFinite(this.volume.capacityBytes) || this.volume.files.isToFail;
    const life = { process: new Process(world, this.#wallSkewMs), calls: new Set<() => void>() };
    this.life = { ...life, hadBadDisk };
    this.#live(this.life).catch((error: unknown) =>
      world.violate(`${this.name}: ${messageWithCauses(error)}`),
    );
  }

  /** Ends the process between any two of its steps. */
  kill(downMs: number, power: 'stays' | 'fails' = 'stays'): void {
    const { world, oracle, network } = this.#cluster;
    const { life } = this;
    oracle.catchUp();
    if (power === 'stays') network.listener(this.url)?.hangUp();
    this.life = undefined;
    if (life !== undefined) life.process.isDead = true;
    if (life?.state?.loading !== undefined) world.count('end during a load');
    if (life?.state?.current.backend.longWrite !== undefined) world.count('end between slices');
    for (const end of life?.calls ?? []) end();
    if (power === 'fails') this.volume.files.crash(world);
    else this.volume.files.kill();
    this.downUntilMs = Math.max(this.downUntilMs, world.nowMs + downMs);
    if (Number.isFinite(this.downUntilMs)) world.at(this.downUntilMs, () => this.start());
  }

  /** Stops the member in order, as SIGTERM does. */
  async stop(downMs: number): Promise<void> {
    const { world, plan } = this.#cluster;
    const { life } = this;
    if (life?.member === undefined) return this.kill(downMs);
    const late = life.process.later(30_000 + plan.faultsMs, () =>
      world.violate(`${this.name} does not stop`),
    );
    await life.member.stop('hand-over').catch((error: unknown) => this.#failed(life, error));
    late();
    await life.process.sleep(0);
    this.kill(downMs);
  }

  async #live(life: Life): Promise<void> {
    const { world, plan, nodes } = this.#cluster;
    const config = configOf([
      `--name=${this.name}`,
      `--data-dir=${dataDir.root}`,
      `--initial-advertise-peer-urls=${this.url}`,
      `--advertise-client-urls=http://${this.name}:2379`,
      `--initial-cluster=${this.#initialCluster(nodes)}`,
      `--initial-cluster-state=${this.#isFounder ? 'new' : 'existing'}`,
      `--fast-failover=${!plan.slowMembers.includes(this.name)}`,
      ...plan.flags,
    ]);
    try {
      life.member = await RunningMember.start(config, this.#log(life), this.#environment(life));
      const ended = await life.member.stopped;
      if (ended.kind === 'failed') this.#failed(life, ended.error);
      else this.#removed();
      world.tell(this.name, `ends: ${ended.kind}`);
      await Promise.race([life.member.stop('at-once').catch(() => {}), life.process.sleep(2_000)]);
    } catch (error) {
      // A member that is to join needs an answer from its peers, and gives up without one.
      const isJoining = !this.#isFounder && !(await Wal.exists(dataDir.wal, this.volume.files));
      if (isJoining) world.tell(this.name, 'cannot join yet', { error });
      else this.#failed(life, error);
    }
    await life.process.sleep(0);
    // The kubelet also waits longer before it starts a member that keeps failing.
    this.kill((this.hasExited ? 10 : 1) * plan.electionMs);
  }

  #initialCluster(nodes: readonly Node[]): string {
    const { plan, prefix } = this.#cluster;
    const names = this.#isFounder
      ? Array.from({ length: plan.founders }, (_, i) => `${prefix}${i}`)
      : new Set([this.name, ...nodes.map(({ name }) => name)]);
    return [...names].map((name) => `${name}=http://${name}:2380`).join(',');
  }

  #failed(life: Life, error: unknown): void {
    const { world } = this.#cluster;
    world.tell(this.name, 'fails', { error });
    if (messageWithCauses(error).includes('was removed from the cluster')) return this.#removed();
    if (life.hadBadDisk && isDiskError(error)) return world.count('end by a failed disk');
    if (this.damagedAtMs !== undefined && exitFields(error)[exitReasonField] === 'DamagedData') {
      this.hasExited = true;
      return world.count('end by damaged data');
    }
    world.violate(`${this.name} ended by itself: ${messageWithCauses(error)}`);
  }

  #removed(): void {
    if (!this.mayBeRemoved)
      this.#cluster.world.violate(`${this.name} believes that it was removed`);
    this.downUntilMs = Number.POSITIVE_INFINITY;
  }

  #environment(life: Life): Environment {
    const { world, plan, network } = this.#cluster;
    const { process } = life;
    const host = { url: this.url, process };
    const dialer = new SimulatedDialer(network, host);
    const disk = this.volume.diskOf(process);
    const slowly = <T>(value: T): Promise<T> => process.sleep(5).then(() => value);
    return {
      clock: process.clock,
      turns: {
        atEndOfTurn: process.turns.atEndOfTurn,
        yieldToLoop: () => {
          const isInEntry = life.state?.current.backend.longWrite !== undefined;
          return process.sleep(
            process.turnMs + (isInEntry ? this.#cluster.betweenSlices(this) : 0),
          );
        },
      },
      disk,
      stores: this.volume.storesOf(process, (file) => this.#cluster.onSnapshot(this, file)),
      limits: plan.limits,
      random: world,
      secretRandom: world,
      cpus: plan.cpus,
      claim: async ({ security: { clients, peers } }) => ({
        dir: dataDir,
        lock: await dataDir.lock(disk),
        security: { clients, peers, dialer, clientPortDialer: () => dialer },
        isForced: false,
      }),
      diskWaits: () => () => plan.isDiskBound,
      storageFacts: () => Promise.reject(new Error('the disk is simulated')),
      passwords: () => ({
        hash: (password) => slowly(`hash of ${password}`),
        matches: (password, hash) => slowly(Buffer.from(hash).toString() === `hash of ${password}`),
      }),
      peerTransport: (options) => new SimulatedTransport(network, host, options),
      clientPorts: async (parts) => {
        life.state = parts.state;
        const { damage } = parts.state;
        this.hasFinding = damage.finding !== undefined;
        damage.onChange(() => (this.hasFinding = damage.finding !== undefined));
        parts.services.outageDrain?.start(() => (this.dismissals += 1));
        return {
          listenForProbes: async () => {},
          listenForClients: async () => {
            life.rpcs = memberRpcs(parts);
          },
          stop: async () => {
            life.rpcs = undefined;
            for (const end of life.calls) end();
          },
        };
      },
    };
  }

  #log(life: Life): Log {
    const { world } = this.#cluster;
    const tell = (message: string, fields?: LogFields): void => {
      world.tell(this.name, message, fields);
      const milestone = milestones.get(message);
      if (milestone !== undefined) world.count(milestone);
      // A damaged store gives no hash, so even the first of two comparisons must find nothing.
      if (message.startsWith('the stores of the members differ')) {
        world.violate(`${this.name} finds a difference: ${JSON.stringify(fields)}`);
      }
      if (message === 'found damage in the store' && this.damagedAtMs === undefined) {
        world.violate(`${this.name} finds damage that was never done: ${JSON.stringify(fields)}`);
      }
      const beganMs = world.nowMs - Number(fields?.['took-ms']) - 1;
      if (message === 'checked the store' && beganMs > (this.damagedAtMs ?? 0)) {
        // A member that has not opened its ports cannot show its finding to the operator yet.
        this.isUnchecked = fields?.['finding'] !== undefined && !this.hasFinding;
        life.awaitsWalk = false;
      }
      if (message === 'applied snapshot') this.snapshotsLoaded += 1;
    };
    const log: Log = { debug: () => {}, info: tell, warn: tell, error: tell, child: () => log };
    return log;
  }
}

function isDiskError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  const causes = error instanceof AggregateError ? error.errors : [error.cause];
  return code === 'ENOSPC' || code === 'EIO' || causes.some(isDiskError);
}
