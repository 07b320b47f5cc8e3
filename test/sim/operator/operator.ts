/** The real runner in the world. Its successor knows only what the world stores. */

import { yieldToLoop } from '../../../src/base/end-of-turn.ts';
import { silentLog } from '../../../src/base/log.ts';
import { describeAction } from '../../../src/operator/core/action.ts';
import type { ReconcileResult } from '../../../src/operator/core/pass.ts';
import type { Feature, Fleet } from '../../../src/operator/feature.ts';
import { withTakeovers } from '../../../src/operator/features/takeover/io/takeover-platform.ts';
import { ActionError, Runner } from '../../../src/operator/runner/runner.ts';
import { podSettings } from '../../support/operator/operator-fixtures.ts';
import type { World } from './cluster-model.ts';
import { chance, type KeyedRandom, pick } from './draw.ts';
import { type Reach, WorldMembers } from './members.ts';
import { Person } from './person.ts';
import { type Wire, WorldPlatform } from './platform.ts';
import { OldWorld } from './takeover-model.ts';

/** A point at which a call can go wrong: before it arrives, or after a write has taken effect. */
export type Moment = 'before read' | 'before write' | 'after write';

/**
 * A `late` write times out, and lands afterwards. An operator that is `deposed` loses its lease
 * with such a write in flight.
 */
export type Mishap = 'killed' | 'failed' | 'late' | 'deposed';

export type OperatorOptions = Partial<Reach> & {
  readonly features?: readonly Feature[] | undefined;
  /** The source of the faults' draws, which is told of each call. */
  readonly random?: KeyedRandom;
  readonly mishap?: (moment: Moment, call: string) => Mishap | undefined;
  /** Whether this pass sees the pods and nodes of the last one. */
  readonly isStale?: () => boolean;
  /** Whether a second operator pod runs beside it, without the lease. */
  readonly hasPassivePod?: boolean;
  readonly fleet?: Fleet;
};

/** The API server gives a request up after a minute, and etcd a proposal after seven seconds. */
const delaysMs = { kubernetes: [0, 0, 5_000, 15_000, 30_000, 60_000], etcd: [0, 7_000] };

type LateWrite = { readonly byMs: number; readonly land: () => void };

class CallFailed extends Error {}

export class Operator {
  /** The writes that have taken effect: kinds of actions, and names of RPCs. */
  readonly writes: string[] = [];
  /** The result of the last pass; undefined if it recorded no status. */
  result: ReconcileResult | undefined;
  kills = 0;
  readonly #world: World;
  readonly #options: OperatorOptions;
  #runner: Runner;
  readonly #passive: Runner | undefined;
  #inFlight: LateWrite[] = [];
  #onKilled = (): void => {};

  constructor(world: World, options: OperatorOptions = {}) {
    this.#world = world;
    this.#options = options;
    world.isPeerPortClosed = options.loginKind?.endsWith('closed port') === true;
    this.#runner = this.#start();
    this.#passive = options.hasPassivePod ? this.#start(true) : undefined;
  }

  /** The calls of the killed runner never return. */
  kill(): void {
    this.#world.trace.push('  the operator is killed');
    this.kills += 1;
    this.#runner.close();
    this.#runner = this.#start();
    this.#onKilled();
  }

  /** Resolves when the pass has ended, or the operator was killed in it. */
  async pass(): Promise<void> {
    await this.#pass();
    // These calls are sent beside the pass, and arrive before the world moves on.
    if (this.result?.actions.some(({ kind }) => kind === 'defragment' || kind === 'compact'))
      await yieldToLoop();
    this.#drawFor('the end of a pass');
    this.#landAny();
    await this.#passive?.watchPassively(this.#world.cluster);
  }

  /** Lands the writes whose time is up before the clock has advanced by `ms`. */
  flush(ms = Infinity): void {
    this.#land(({ byMs }) => byMs < this.#world.clock.wallMs() + ms);
  }

  #drawFor(call: string): void {
    this.#options.random?.startAt(this.#world.clock.wallMs(), call);
  }

  /** A write may also land early: between two passes, or between a decision and its action. */
  #landAny(): void {
    this.#land(() => chance(this.#world.random, 10));
  }

  #land(isDue: (write: LateWrite) => boolean): void {
    const due = this.#inFlight.filter(isDue);
    this.#inFlight = this.#inFlight.filter((write) => !due.includes(write));
    for (const { land } of due) land();
  }

  /** The write is judged by what its own pass has seen. */
  #delay(name: string, write: () => unknown): void {
    const world = this.#world;
    const { seen, isLoginRefused } = world;
    world.facts.now();
    const land = (): void => {
      const present = { seen: world.seen, isLoginRefused: world.isLoginRefused };
      const accused = world.violations.length;
      Object.assign(world, { seen, isLoginRefused });
      try {
        world.facts.byOperator(write);
        world.trace.push(`  ${name} lands late`);
        world.events.push('late write');
      } catch {
        // It was sound when it was sent, and has changed nothing.
        world.violations.length = accused;
        world.trace.push(`  a late ${name} is refused`);
      }
      Object.assign(world, present);
    };
    // A defragmentation is no proposal. A member begins it on arrival, and only its answer is late.
    if (name === 'Defragment') return land();
    const isRpc = /^[A-Z]/.test(name);
    const delayMs = pick(world.random, isRpc ? delaysMs.etcd : delaysMs.kubernetes);
    this.#inFlight.push({ byMs: world.clock.wallMs() + delayMs, land });
  }

  #pass(): Promise<void> {
    const world = this.#world;
    this.result = undefined;
    world.unanswered.clear();
    world.isLoginRefused = false;
    world.look(this.#options.isStale?.());
    if (world.seen.isStale) world.trace.push('  the caches lag');
    return new Promise((resolve, reject) => {
      this.#onKilled = resolve;
      this.#runner.pass(world.cluster).then(
        () => resolve(),
        (error: Error) => {
          world.trace.push(`  ${error.message}`);
          if (error instanceof ActionError || error instanceof CallFailed) resolve();
          else reject(error);
        },
      );
    });
  }

  /** A watch reports a change, which may start a failover between passes. */
  async notice(): Promise<void> {
    this.#world.look();
    this.#runner.changed();
    this.#passive?.check();
    await yieldToLoop();
    this.#drawFor('the end of a check');
  }

  /** Runs passes, and a person follows the status, until neither has anything left to do. */
  async settle(person = new Person(this.#world), afterPass = (): void => {}): Promise<void> {
    const world = this.#world;
    for (let pass = 0; pass < 300; pass += 1) {
      world.tick();
      await this.pass();
      afterPass();
      if (!person.follow() && this.result?.outcome.then === 'continue') return;
    }
    throw new Error(`the cluster does not settle:\n${world.trace.slice(-20).join('\n')}`);
  }

  #start(isPassive = false): Runner {
    const world = this.#world;
    const { features, loginKind = 'password' } = this.#options;
    const isUnanswered = (member: string): boolean => {
      this.#drawFor(`the answer of ${member}`);
      return this.#options.isUnanswered?.(member) === true;
    };
    const wire = isPassive ? this.#passiveWire() : this.#wire();
    const platform = new WorldPlatform(world, wire);
    return new Runner(world.cluster, {
      features,
      isPassive,
      rests: true,
      settings: world.policies.settings,
      clock: world.clock,
      onChange: () => {},
      platform:
        world instanceof OldWorld
          ? withTakeovers(platform, world.client(wire), world.clock, podSettings)
          : platform,
      fleet: this.#options.fleet,
      connect: (given) => new WorldMembers(world, wire, { loginKind, isUnanswered }, given),
      log: {
        ...silentLog,
        error: (text, fields) => world.accuse(`${text}: ${String(fields?.['error'])}`),
      },
      onResult: (result) => {
        this.result = result;
        world.trace.push(describe(result));
      },
    });
  }

  #passiveWire(): Wire {
    const read = <T>(_: string, work: () => T) => Promise.resolve().then(work);
    const write = <T>(name: string, work: () => T) => {
      if (name !== 'mark-unready') this.#world.accuse(`writes without the lease: ${name}`);
      this.writes.push(name);
      return read(name, work);
    };
    return { read, write };
  }

  #wire(): Wire {
    const life = this.kills;
    const reach = async (moment: Moment, name: string, target = '', write?: () => unknown) => {
      this.#drawFor(`${moment} ${name} ${target}`);
      const mishap = life === this.kills ? this.#options.mishap?.(moment, name) : undefined;
      if (write && this.result !== undefined) this.#landAny();
      if (write && (mishap === 'late' || mishap === 'deposed')) this.#delay(name, write);
      if (mishap === 'failed' || mishap === 'late')
        throw new CallFailed(`no answer ${moment} (${name})`);
      if (mishap !== undefined) this.kill();
      if (life !== this.kills) await new Promise(() => {});
    };
    return {
      isKilled: () => life !== this.kills,
      read: (name, work, target) => reach('before read', name, target).then(work),
      write: async (name, work, target) => {
        await reach('before write', name, target, work);
        const done = name === 'status' ? work() : this.#world.facts.byOperator(work);
        this.writes.push(name);
        await reach('after write', name, target);
        return done;
      },
    };
  }
}

function describe({ outcome, actions, status }: ReconcileResult): string {
  const reason = outcome.then === 'continue' ? '' : outcome.reason;
  const work = actions.flatMap((one) => {
    if (one.kind === 'change-access') return [one.change.do];
    return one.kind === 'emit-event' ? [] : [describeAction(one)];
  });
  const said = 'message' in outcome ? outcome.message : work.join(', ');
  const update = status.update ? ` (${status.update.phase} ${status.update.failure ?? ''})` : '';
  const { kind = '', member = '', phase = '' } = status.operation ?? {};
  return `${status.phase} ${status.ready}${update} [${kind} ${member} ${phase}]: ${outcome.then} ${reason} ${said}`;
}
