/** Runs the real promotion until it succeeds, with faults just before or after its calls. */
import { CallError } from '../../../src/client/call-error.ts';
import { Code } from '../../../src/proto/errors.ts';
import type { PromoteRequest } from '../../../src/proto/generated/etcdtspb.ts';
import { promoteForced, promotePlanned, requireNoLoss } from '../../../src/replica/promote.ts';
import { Refusal, type Sides } from '../../../src/replica/sides.ts';
import { Process } from '../event-queue.ts';
import { cut, inject } from '../faults.ts';
import type { Followers } from './followers.ts';
import type { Around } from './link.ts';
import type { Load } from './load.ts';
import { writesAfter } from './outcome.ts';
import { openSides, type Pair, tellFailure, within } from './pair.ts';
import { type Aim, drawAims, plannedSteps } from './steps.ts';
import type { Witness } from './witness.ts';

/** What the source had when a run of the command asked for the promotion. */
export type Look = {
  /** The newest acknowledged revision before its last call to the source. */
  readonly revision: number;
  /** The leases that had been acknowledged before it began, and had not ended. */
  readonly liveLeases: readonly bigint[];
  /** The leases that had ended before it began. */
  readonly endedLeases: ReadonlySet<bigint>;
};

type Parts = {
  readonly load: Load;
  readonly followers: Followers;
  readonly witness: Witness;
  readonly releaseFollower: () => void;
};

/** Every fault ends within seconds, and the source's last lease within half a minute. */
const succeedsWithinMs = 120_000;

export class Promoter {
  /** By the time in the promotion, which tells the runs apart. */
  readonly looks = new Map<number, Look>();
  readonly #pair: Pair;
  readonly #parts: Parts;
  readonly #faults: Promise<void>[] = [];
  #aims: Aim[] = [];
  #acceptsLoss = false;

  constructor(pair: Pair, parts: Parts) {
    this.#pair = pair;
    this.#parts = parts;
  }

  /** Resolves when the command has returned and its faults have ended. */
  async run({ isSourceLost = false, hasStaleMember = false }): Promise<void> {
    const { world } = this.#pair;
    const { witness } = this.#parts;
    this.#aims = drawAims(world, isSourceLost, hasStaleMember);
    await within(world, succeedsWithinMs, () => {
      return this.#runOnce(isSourceLost || witness.stop !== undefined);
    });
    witness.look();
    witness.isPromotionKnown = true;
    this.#parts.releaseFollower();
    await Promise.all(this.#faults);
  }

  /** Returns why it did not succeed. */
  #runOnce(isForced: boolean): Promise<string | undefined> {
    const { world } = this.#pair;
    const process = new Process(world, 0);
    const ended = Promise.withResolvers<string | undefined>();
    const around = this.#around(process, () => ended.resolve('the promotion was killed'));
    const quietMs = world.pick([0, 200, 1_000]);
    const promote = async (): Promise<undefined> => {
      const sides = await openSides(this.#pair, 'promote', { process, around });
      if (isForced) await this.#force(sides);
      else await promotePlanned(sides, { quietMs, acknowledgedUsers: '' });
    };
    promote().then(ended.resolve, (error: Error) => {
      tellFailure(world, 'promote', error);
      if (error instanceof Refusal) world.count(`promotion refused: ${error.reason}`);
      ended.resolve(`the promotion fails: ${error.message}`);
    });
    return ended.promise;
  }

  /** After a refusal, the person gives the source's changes up. */
  async #force(sides: Sides): Promise<void> {
    const { revision } = sides.replica;
    if (!this.#acceptsLoss) {
      await requireNoLoss(sides).catch((error: unknown) => {
        // etcd cannot show whether the changes that it has compacted were expiries.
        const isUnknown = this.#pair.source.oracle.catchUp().compacted > revision;
        if (!isUnknown && writesAfter(this.#pair, revision).length === 0)
          this.#pair.world.violate(
            `a forced promotion that loses nothing is refused: ${String(error)}`,
          );
        this.#acceptsLoss = true;
        throw error;
      });
    }
    await promoteForced(sides);
  }

  #around(process: Process, killed: () => void): Around {
    const { world, source } = this.#pair;
    const { load } = this.#parts;
    const calls = new Map<string, number>();
    source.oracle.catchUp();
    const endedLeases = new Set(source.oracle.leaseEndsMs.keys());
    const granted = [...load.acknowledgedLeases];
    let revision = 0;
    return async (step, request, send) => {
      if (!(step in plannedSteps)) world.violate(`no fault is ever aimed at ${step}`);
      const call = calls.get(step) ?? 0;
      calls.set(step, call + 1);
      const strike = async (when: Aim['when']): Promise<boolean> => {
        const aim = this.#aims.find(
          (one) => one.step === step && one.call === call && one.when === when,
        );
        if (aim !== undefined) await this.#strike(aim, process);
        if (process.isDead) killed();
        await process.sleep(0);
        return aim?.fault === 'lost answer';
      };
      const lost = new CallError(world.pick([Code.unavailable, Code.deadlineExceeded]), 'lost');
      if (await strike('before')) return lost;
      world.tell('promote', step);
      if (step.startsWith('source')) revision = load.acknowledged;
      if (step === 'replica Promote') {
        const { leases } = source.oracle.catchUp();
        const liveLeases = granted.filter((id) => leases.has(id));
        const { atMs = 0 } = (request as PromoteRequest).promotion ?? {};
        this.looks.set(atMs, { revision, liveLeases, endedLeases });
      }
      const answer = await send();
      return (await strike('after')) ? lost : answer;
    };
  }

  async #strike(aim: Aim, process: Process): Promise<void> {
    const { world, source, replica } = this.#pair;
    const { step, when, fault } = aim;
    this.#aims = this.#aims.filter((one) => one !== aim);
    world.tell('fault', `${fault} ${when} ${step}`);
    world.count(`at ${step}: ${fault}`);
    const cluster = fault.includes('source') ? source : replica;
    const leader = cluster.leader() ?? world.pick(cluster.nodes);
    const lastsMs = world.pick([0.2, 1.5, 4]) * cluster.plan.electionMs;
    switch (fault) {
      case 'command killed':
        process.isDead = true;
        break;
      case 'follower killed':
        this.#parts.followers.kill(lastsMs);
        break;
      case 'source leader killed':
      case 'replica leader killed':
        this.#faults.push(inject(cluster, 'kill', leader, lastsMs));
        break;
      case 'source leader cut off':
      case 'replica leader cut off': {
        const others = cluster.nodes.filter((node) => node !== leader);
        this.#faults.push(world.sleep(lastsMs).then(cut(cluster, [leader], others, 'both')));
        break;
      }
      case 'replica loses power':
        this.#faults.push(inject(replica, 'all-lose-power', leader, lastsMs));
        break;
      case 'late put':
        // A follower that replays the put makes the applier refuse, which hides the command's check.
        if (lastsMs > cluster.plan.electionMs) this.#parts.followers.pauseAll(lastsMs);
        await this.#parts.load.put();
        break;
      case 'held follower goes on':
        this.#parts.releaseFollower();
        await world.sleep(world.pick([0, 50, 400]));
        break;
      case 'lost answer':
        break;
    }
  }
}
