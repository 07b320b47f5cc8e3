/** The real runner in the world. Its successor knows only what the world stores. */
import { yieldToLoop } from '../../../src/base/end-of-turn.ts';
import { silentLog } from '../../../src/base/log.ts';
import { describeAction } from '../../../src/operator/core/action.ts';
import type { ReconcileResult } from '../../../src/operator/core/reconcile.ts';
import type { Step } from '../../../src/operator/core/step.ts';
import { ActionError, Runner } from '../../../src/operator/runner/runner.ts';
import { podSettings } from '../../support/operator/operator-fixtures.ts';
import { type Reach, WorldMembers } from './members.ts';
import { Person } from './person.ts';
import { type Wire, WorldPlatform } from './platform.ts';
import type { World } from './world.ts';

/** A point at which a call can go wrong: before it arrives, or after a write has taken effect. */
export type Moment = 'before read' | 'before write' | 'after write';

export type OperatorOptions = Partial<Reach> & {
  readonly order?: readonly Step[] | undefined;
  readonly mishap?: (moment: Moment) => 'killed' | 'failed' | undefined;
};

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
  #onKilled = (): void => {};

  constructor(world: World, options: OperatorOptions = {}) {
    this.#world = world;
    this.#options = options;
    this.#runner = this.#start();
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
  pass(): Promise<void> {
    const world = this.#world;
    this.result = undefined;
    world.unanswered.clear();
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
    this.#runner.changed();
    await yieldToLoop();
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

  #start(): Runner {
    const world = this.#world;
    const { order, loginKind = 'password', isUnanswered = () => false } = this.#options;
    const wire = this.#wire();
    return new Runner(world.cluster, {
      ...{ order, settings: podSettings, clock: world.clock, onChange: () => {} },
      platform: new WorldPlatform(world, wire),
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

  #wire(): Wire {
    const life = this.kills;
    const reach = async (moment: Moment, name: string): Promise<void> => {
      const mishap = life === this.kills ? this.#options.mishap?.(moment) : undefined;
      if (mishap === 'failed') throw new CallFailed(`no answer ${moment} (${name})`);
      if (mishap === 'killed') this.kill();
      if (life !== this.kills) await new Promise(() => {});
    };
    return {
      read: (name, work) => reach('before read', name).then(work),
      write: async (name, work) => {
        await reach('before write', name);
        const done = work();
        this.writes.push(name);
        await reach('after write', name);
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
  return `${status.phase} ${status.ready}${update}: ${outcome.then} ${reason} ${said}`;
}
