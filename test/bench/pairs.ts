/** Runs each scenario on two servers in turn, so that a ratio holds on a busy machine too. */
import { setTimeout } from 'node:timers/promises';
import type { Contender } from './contender.ts';
import { loadKeys } from './keyspace.ts';
import type { Pair, Side } from './report.ts';
import { type Figures, isHuge, keysAt, type Scale, type Scenario } from './scenario.ts';
import { Target } from './target.ts';

/** A scenario that hangs on one server fails after this long. */
const scenarioMsMax = (isHuge ? 120 : 3) * 60_000;

export type Outcome =
  | { readonly kind: 'measured'; readonly pair: Pair; readonly seconds: number }
  | { readonly kind: 'failed'; readonly reason: string };

/** Measures one pair of every scenario. The side that goes first alternates with `pair`. */
export async function* runPair(
  scenarios: readonly Scenario[],
  contenders: Readonly<Record<Side, Contender>>,
  scale: Scale,
  pair: number,
): AsyncGenerator<readonly [Scenario, Outcome]> {
  const order: readonly Side[] = pair % 2 === 0 ? ['ours', 'theirs'] : ['theirs', 'ours'];
  const groups = Map.groupBy(scenarios, (scenario) => scenario.server.sharedAs ?? scenario);
  for (const group of groups.values()) {
    const runners = new Map(order.map((side) => [side, new Runner(contenders[side], scale)]));
    for (const scenario of group) yield [scenario, await measure(scenario, runners)];
    for (const runner of runners.values()) await runner.close();
  }
}

async function measure(scenario: Scenario, runners: ReadonlyMap<Side, Runner>): Promise<Outcome> {
  const startMs = performance.now();
  const pair: Record<Side, Figures> = { ours: {}, theirs: {} };
  for (const [side, runner] of runners) {
    try {
      const late = setTimeout(scenarioMsMax, undefined, { ref: false }).then(() => {
        throw new Error(`no result after ${scenarioMsMax / 1000} s`);
      });
      pair[side] = await Promise.race([runner.run(scenario), late]);
    } catch (error) {
      console.error(scenario.name, error, runner.logTail());
      // Both sides restart, so that the group's next scenario finds the same data on each.
      for (const each of runners.values()) await each.close();
      const [cause] = String(error).split('\n');
      return { kind: 'failed', reason: `${runner.contender.name}: ${cause}` };
    }
  }
  return { kind: 'measured', pair, seconds: (performance.now() - startMs) / 1000 };
}

/** One side's server for a group of scenarios: started on demand, paused between its turns. */
class Runner {
  readonly contender: Contender;
  readonly #scale: Scale;
  #target: Target | undefined;
  #keys = 0;

  constructor(contender: Contender, scale: Scale) {
    this.contender = contender;
    this.#scale = scale;
  }

  async run(scenario: Scenario): Promise<Figures> {
    const { members, isSecured, sharedAs } = scenario.server;
    this.#target ??= await Target.start(this.contender, members, isSecured);
    const target = this.#target;
    await target.resume();
    const keys = keysAt(this.#scale, scenario.server.keys);
    if (keys > this.#keys) {
      await loadKeys(target, keys, { from: this.#keys });
      this.#keys = keys;
    }
    const figures = await scenario.run(target, this.#scale);
    await (sharedAs === undefined ? this.close() : target.pause());
    return figures;
  }

  logTail(): string {
    return this.#target?.logTail() ?? '';
  }

  async close(): Promise<void> {
    await this.#target?.close();
    this.#target = undefined;
    this.#keys = 0;
  }
}
