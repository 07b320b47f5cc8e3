/**
 * Members that find damage in their stores, and the promises of docs/guides/damaged-disk.md.
 * The judges count a finding only once a stream has told the operator of it.
 */
import type { Random } from '../../../src/base/random.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { FailoverReport } from '../../../src/operator/core/observed/failover.ts';
import type { World } from './cluster-model.ts';
import type { Command } from './commands.ts';
import { chance, pick } from './draw.ts';
import type { Listed, Volume } from './objects.ts';
import { replicaCommands } from './replica-remedies.ts';

/** The tests' fixed seeds, all small, keep their stories. */
export const isFindingSeed = (seed: number) => seed >= 100_000 && seed % 11 < 4;

/** The operator stops at three. A learner that is surplus by then, or a request, may add one each. */
const keptMax = 5;

export class Findings {
  /** Whether each new member is damaged too, as on a bad node, until a person mends that. */
  isRepeating = false;
  readonly #world: World;
  #random: Random | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  begin(random: Random): void {
    this.#random = random;
  }

  /** Damages one member, all but one or all, or lets a clean walk take a finding back. */
  trouble(): void {
    const [world, random] = [this.#world, this.#random];
    if (random === undefined || !world.isFormed || !chance(random, 3)) return;
    const one = pick(random, world.members);
    const rest = world.members.filter((other) => other !== one);
    pick(random, [
      ...Array(3).fill(() => this.strike(one)),
      () => this.strike(...rest),
      () => this.strike(one, ...rest),
      () => this.#clear(world.volumeOf(one.id)),
      () => (this.isRepeating = this.strike(one)),
    ])();
  }

  /** Returns false if none of them runs. */
  strike(...victims: readonly Listed[]): boolean {
    const world = this.#world;
    const struck = victims.filter(({ id, name }) => {
      const volume = world.runs(id) && world.pods.has(name) ? world.volumeOf(id) : undefined;
      return volume && !volume.finding && (volume.finding = `a record of ${name} is damaged`);
    });
    if (struck.length > 0)
      world.trace.push(`fault: findings of ${struck.map(({ name }) => name).join()}`);
    return struck.length > 0;
  }

  tick(): void {
    if (this.isRepeating) this.strike(...this.#world.members.filter(({ isLearner }) => isLearner));
  }

  #clear(volume: Volume | undefined): boolean {
    if (volume?.finding === undefined) return false;
    this.#world.trace.push(`  no more: ${volume.finding}`);
    // The operator may act on the finding until the stream has taken it back.
    volume.finding = undefined;
    return true;
  }

  has(id: bigint): boolean {
    return this.#world.volumeOf(id)?.finding !== undefined;
  }

  /** A damaged member turns unready while an undamaged one serves. */
  isDraining(id: bigint): boolean {
    const world = this.#world;
    if (!this.has(id) || !world.hasQuorum) return false;
    return world.voters().some((one) => world.runs(one.id) && !this.has(one.id));
  }

  /** The part of a stream's report. */
  report(volume: Volume): Pick<FailoverReport, 'damage' | 'outage'> {
    const { finding: damage, memberId } = volume;
    volume.isFindingKnown = damage !== undefined;
    if (damage === undefined) return {};
    return { damage, ...(this.isDraining(memberId) && { outage: 'Damaged' }) };
  }

  /** Whether the last stored status has the member's finding. */
  isRecorded(name: string): boolean {
    const stores = this.#world.cluster.status?.damagedStores ?? [];
    return stores.some(({ member, keptVolume }) => member === name && !keptVolume);
  }

  #isKnown({ id, name }: Listed): boolean {
    return (
      this.has(id) && this.#world.volumeOf(id)?.isFindingKnown === true && this.isRecorded(name)
    );
  }

  /** The other judges rely on the status, so it must have what the streams have said. */
  judgeStatus({ damagedStores = [], warnings }: EtcdClusterStatus): void {
    const world = this.#world;
    for (const { id, name } of world.members) {
      const { finding, isFindingKnown } = world.volumeOf(id) ?? {};
      const isHeard = world.runs(id) && !world.unanswered.has(name) && !world.isLoginRefused;
      if (!finding || !isFindingKnown || !isHeard || !world.hasQuorum) continue;
      const isTold = warnings.some((one) => one.includes(finding));
      if (!isTold || !damagedStores.some(({ member }) => member === name))
        world.blame(`omits the finding of ${name}`, 'findings', 'health');
    }
  }

  /** `what` is something that no damaged member may get. */
  judgeTrust(member: Listed, what: string): void {
    if (this.#isKnown(member)) this.#world.blame(`${what} the damaged ${member.name}`, 'findings');
  }

  judgeRemoval(member: Listed): void {
    const world = this.#world;
    const volume = world.volumeOf(member.id);
    if (volume === undefined) return;
    volume.isOwedForGood = !world.isMemory() && !volume.retained && this.#isKnown(member);
    const others = world.voters().filter((one) => one !== member);
    const isIntact = !volume.finding && !volume.isDamaged && !volume.deleting && !volume.retained;
    const isLast = others.length > 0 && others.every((one) => this.#isKnown(one));
    const isGood = isIntact && !member.isLearner && world.runs(member.id);
    if (isGood && isLast && world.store.corrupt !== member.id)
      world.blame(`removes ${member.name}, which has the last good store`, 'findings');
  }

  /** Judges the learner that begins a replacement for damage. */
  judgeAddition(): void {
    const world = this.#world;
    const { kind, cause, member } = world.cluster.status?.operation ?? {};
    if (kind !== 'Replace' || cause !== 'Damaged') return;
    const voters = world.voters();
    if (voters.length !== world.cluster.spec.size) return;
    world.events.push('replaced for a finding');
    if (voters.every((one) => this.#isKnown(one)))
      world.blame('replaces a member although all are damaged', 'findings', 'spec.size');
    const ill = voters.find(({ id, name }) => name !== member && !world.runs(id));
    if (ill) world.blame(`replaces ${member} while ${ill.name} is down`, 'health', 'spec.size');
    const kept = [...world.volumes.values()].filter(({ damage, deleting }) => damage && !deleting);
    if (kept.length >= keptMax) world.accuse(`piles up ${kept.length} damaged volumes`);
  }

  /** The model has no records, so the steps of a salvage only take the finding away. */
  readonly commands: readonly Command[] = [
    {
      name: 'salvage',
      pattern: /^mv salvaged data'$|get PREFIX/,
      run: (world, _, { action }) => {
        const name = /of (\S+), step/.exec(action)?.[1] ?? world.voters()[0]?.name ?? '';
        if (!world.hasQuorum || !this.#clear(world.volumes.get(name))) return false;
        this.isRepeating = false;
        return true;
      },
    },
    {
      name: 'delete the kept volumes',
      pattern: /^kubectl delete pvc -n db (.+)$/,
      run: (world, [names = '']) => {
        for (const name of names.split(' '))
          Object.assign(world.volumes.get(name.replace('data-', '')) ?? {}, { deleting: true });
        this.isRepeating = false;
      },
    },
    {
      name: 'ask for a new member',
      pattern: /^kubectl annotate --overwrite etcdcluster -n db main (\S+replace-member)=(\w+)$/,
      run: (world, [key = '', id]) => {
        this.isRepeating = false;
        world.annotate(key, id);
      },
    },
    ...replicaCommands,
    { name: 'look', pattern: /^(kubectl |etcd-ts db |test |mv ).*/, run: () => false },
  ];
}
