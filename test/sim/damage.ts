/**
 * Disks that change what they hold, on any member but one, and a stand-in for the operator that
 * replaces the members that say so.
 */
import { equalBytes, latin1Text } from '../../src/base/bytes.ts';
import type { Bucket, Entry } from '../../src/etcd/storage/backend/backend.ts';
import type { BboltFile } from '../../src/etcd/storage/snap/bbolt-reader.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { Chores } from './chores.ts';
import { Client } from './client.ts';
import type { Cluster, Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { checkExport } from './exports.ts';
import type { Plan } from './plan.ts';

const { MemberPromote } = methods.Cluster;

/** The bucket of each kind of damage to one bit, and whether that bit is in the key. */
const flips = {
  'a bit of a value': ['history', false],
  'a bit of a revision': ['history', true],
  'a bit of a key': ['index', true],
  'a bit of an index record': ['index', false],
  'a bit of a lease': ['lease', false],
  'a bit of a user': ['authUsers', false],
  'a bit of a checksum': ['checksums', false],
} as const satisfies Record<string, readonly [Bucket, boolean]>;
const losses = ['a record that vanishes', 'a record that returns'] as const;
const losingBuckets: readonly Bucket[] = [
  'history',
  'history',
  'index',
  'index',
  'index',
  'lease',
  'lease_keys',
  'graves',
  'authUsers',
  'meta',
  'checksums',
];

type Flip = keyof typeof flips;
type Loss = (typeof losses)[number];
export const damageKinds = [...(Object.keys(flips) as Flip[]), ...losses];

/** It has a random stream of its own, and so a seed draws the same plan with and without damage. */
export class DamageDice extends World {
  /** Whether running members get damage to their trees, which only the next walk is sure to show. */
  readonly losesWhileRunning: boolean;

  constructor(seed: number) {
    super(seed + 2 ** 30);
    this.losesWhileRunning = this.chance(0.4);
  }

  /** Until that walk a member may differ from the others, and a comparison would raise an alarm. */
  adapt(plan: Plan): Plan {
    const quiet = ['--compare-members-time=0s', '--feature-gates=LeaseCheckpoint=true'];
    const chores = plan.chores.filter((chore) => chore !== 'members');
    return { ...plan, chores, flags: [...plan.flags, ...(this.losesWhileRunning ? quiet : [])] };
  }
}

export class Damage {
  readonly #cluster: Cluster;
  readonly #chores: Chores;
  readonly #dice: DamageDice;
  readonly #client: Client;
  /** The leases and users with a changed bit, which the model's keys would not show. */
  readonly #flipped: (readonly [Bucket, Entry])[] = [];
  /** A call that has failed may still take effect, so these two are pursued until they have. */
  #leaving: Node | undefined;
  #invited: Node | undefined;

  constructor(cluster: Cluster, chores: Chores, dice: DamageDice) {
    this.#cluster = cluster;
    this.#chores = chores;
    this.#dice = dice;
    this.#client = new Client(cluster);
    cluster.onSnapshot = (node, file) => this.#checkSnapshot(`the snapshot for ${node.name}`, file);
  }

  /** Damages and replaces members for as long as the other faults last. */
  async run(): Promise<void> {
    const { world, plan, nodes } = this.#cluster;
    const dice = this.#dice;
    const endMs = world.nowMs + plan.faultsMs;
    const spared = dice.pick(nodes);
    const inflict = async (): Promise<void> => {
      await world.sleep(dice.between(0.3, 1) * plan.faultsMs);
      const node = dice.pick(this.#cluster.nodes.filter((one) => one !== spared));
      await this.#inflict(node);
    };
    const inflicting = Array.from({ length: dice.pick([1, 1, 2, 4, 8]) }, inflict);
    // A late operator lets the damaged members serve, and send snapshots, for longer.
    await world.sleep(dice.pick([0, 1]) * plan.faultsMs);
    while (world.nowMs < endMs) {
      await this.replaceSome();
      await world.sleep(plan.electionMs);
    }
    await Promise.all(inflicting);
  }

  async #inflict(node: Node): Promise<void> {
    const { world, plan } = this.#cluster;
    const dice = this.#dice;
    const kind = dice.pick(damageKinds);
    const isLoss = !(kind in flips);
    if (dice.chance(0.3) || (isLoss && !dice.losesWhileRunning)) {
      const { life } = node;
      if (dice.chance(0.5)) node.kill(plan.electionMs / 5, 'fails');
      else void node.stop(plan.electionMs / 5);
      while (life !== undefined && node.life === life) await world.sleep(plan.electionMs / 10);
    }
    const record = isLoss ? this.#lose(node, kind as Loss) : this.#flip(node, kind as Flip);
    if (record === undefined) return;
    const state = node.life === undefined ? 'stopped' : 'running';
    world.tell('fault', `${kind} of the ${state} ${node.name}`, { record });
    world.count(kind);
    world.count(`damage to a ${state} member`);
    node.damaged(isLoss);
  }

  /** Every version of the store that has the record shares its bytes, as it would share a page. */
  #flip({ volume }: Node, kind: Flip): string | undefined {
    const dice = this.#dice;
    const [bucket, isOfKey] = flips[kind];
    const table = volume.tables()?.[bucket] ?? [];
    if (table.length === 0) return undefined;
    // The newest records are the ones that clients read.
    const entry = dice.pick(dice.chance(0.5) ? table.slice(-5) : table);
    const name = nameOf(bucket, entry);
    const bytes = entry[isOfKey ? 0 : 1];
    (bytes[dice.below(bytes.length)] as number) ^= 1 << dice.below(8);
    if (bucket === 'lease' || bucket === 'authUsers') this.#flipped.push([bucket, entry]);
    return name;
  }

  /** An earlier content comes from an earlier checkpoint, and may be that of a deleted record. */
  #lose({ volume }: Node, kind: Loss): string | undefined {
    const dice = this.#dice;
    const bucket = dice.pick(losingBuckets);
    const table = volume.tables()?.[bucket] ?? [];
    const differs = ([key, value]: Entry): boolean =>
      !table.some((now) => equalBytes(now[0], key) && equalBytes(now[1], value));
    const earlier = volume.checkpoints.flatMap((tables) => tables[bucket]);
    const among = kind === 'a record that vanishes' ? table : earlier.filter(differs);
    if (among.length === 0 || volume.tables() === undefined) return undefined;
    const entry = dice.pick(among);
    const at = table.findIndex(([key]) => equalBytes(key, entry[0]));
    if (at >= 0) table.splice(at, 1);
    if (kind === 'a record that returns') {
      const next = table.findIndex(([key]) => Buffer.compare(key, entry[0]) > 0);
      table.splice(next < 0 ? table.length : next, 0, entry);
    }
    return nameOf(bucket, entry);
  }

  async #checkSnapshot(what: string, file: BboltFile): Promise<void> {
    await checkExport(this.#cluster, what, file);
    for (const [bucket, entry] of this.#flipped) {
      for (const [key, value] of file.entries(bucket)) {
        if (!equalBytes(key, entry[0]) || !equalBytes(value, entry[1])) continue;
        this.#cluster.world.violate(`${what} has the damaged record ${nameOf(bucket, entry)}`);
      }
    }
  }

  /**
   * Takes the next step, and returns what is still to do. It is bolder than the operator, which
   * waits until all others are healthy. Two voters always stay, because the oracle listens to them.
   */
  async replaceSome(): Promise<string | undefined> {
    const cluster = this.#cluster;
    const { world, plan } = cluster;
    const asked = this.#dice.pick(cluster.nodes);
    const learners = await this.#chores.learnMembers(asked);
    if (learners === undefined) return 'the cluster does not list its members';
    const { nodes } = cluster;
    if (this.#leaving !== undefined && !nodes.includes(this.#leaving)) {
      world.count('damaged member replaced');
      this.#leaving.kill(Number.POSITIVE_INFINITY);
      this.#leaving = undefined;
    }
    if (this.#invited !== undefined && nodes.includes(this.#invited)) this.#invited = undefined;
    const [learner] = learners;
    const isWhole = learner === undefined && nodes.length >= plan.founders;
    const hasSpare = nodes.length - learners.length > 2;
    this.#leaving ??=
      learners.find((node) => node.hasFinding || node.hasExited) ??
      nodes.find((node) => hasSpare && node.hasExited) ??
      nodes.find((node) => isWhole && node.hasFinding);
    if (this.#leaving !== undefined) {
      await this.#chores.remove(asked, this.#leaving);
      return `${this.#leaving.name} is not removed`;
    }
    if (learner !== undefined) {
      await this.#client.call(asked, MemberPromote, { ID: learner.id });
      return `${learner.name} is not promoted`;
    }
    if (!isWhole) {
      this.#invited ??= cluster.newNode(false);
      await this.#chores.invite(asked, this.#invited);
      return 'no member is added';
    }
    const unchecked = nodes.find((node) => node.isUnchecked);
    return unchecked && `${unchecked.name} has not checked its store`;
  }

  /**
   * Whether damage to several members has ended the cluster: too many cannot apply entries, or no
   * sound member has the log up to `index`, and no other can send it a snapshot.
   */
  isBeyondRepair(index: number): boolean {
    // Without a quorum the list may still have a member that was removed, and is down for good.
    const nodes = this.#cluster.nodes.filter(({ downUntilMs }) => Number.isFinite(downUntilMs));
    const voters = nodes.filter(({ life }) => !life?.member?.replicatedLog.isLearner());
    const hasLog = ({ life }: Node): boolean => (life?.state?.position().index ?? 0) >= index;
    // A founder that has never seen a leader waits for the others' approval, and casts no vote.
    const stopped = voters.filter((node) => node.hasExited || node.life?.member?.gate.isClosed);
    const sound = voters.filter((node) => !node.hasFinding && !node.hasExited);
    const isOutnumbered = 2 * sound.length <= voters.length;
    return 2 * stopped.length >= voters.length || (isOutnumbered && !sound.some(hasLog));
  }
}

function nameOf(bucket: Bucket, [key]: Entry): string {
  return `${bucket} ${JSON.stringify(latin1Text(key))}`;
}
