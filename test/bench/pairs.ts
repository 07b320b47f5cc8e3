/** Runs each scenario on two servers in turn, so that a ratio holds on a busy machine too. */
import { setTimeout } from 'node:timers/promises';
import type { Contender } from './contender.ts';
import { stopGoClient } from './load/go-client.ts';
import { formatRow, type Pair, type Row, type Side } from './report.ts';
import { type Figures, fresh, isHuge, type Scale, type Scenario } from './scenario.ts';
import { Target } from './target.ts';

/** A scenario that hangs on one server fails after this long. */
const scenarioMsMax = (isHuge ? 120 : 3) * 60_000;

type Plan = Omit<Scale, 'pair'> & { readonly pairs: number };

/** Measures the scenarios server by server, and prints each row when it is done. */
export async function compare(
  scenarios: readonly Scenario[],
  { ours, theirs }: Readonly<Record<Side, Contender>>,
  plan: Plan,
  onRow?: (row: Row) => void,
): Promise<readonly Row[]> {
  const rows: Row[] = [];
  const runners = [new Runner('ours', ours), new Runner('theirs', theirs)];
  for (const group of Map.groupBy(scenarios, ({ server }) => server).values()) {
    for (const scenario of group) {
      const startMs = performance.now();
      const row = await measure(scenario, runners, plan);
      stopGoClient();
      console.log(formatRow(row), `${((performance.now() - startMs) / 1000).toFixed(0)} s`);
      rows.push(row);
      onRow?.(row);
    }
    for (const runner of runners) await runner.close();
  }
  return rows;
}

/** The side that goes first alternates. */
async function measure(scenario: Scenario, runners: readonly Runner[], plan: Plan): Promise<Row> {
  const pairs: Pair[] = [];
  const { isLong, onePairOf = 0 } = scenario;
  const limitMs = scenarioMsMax + onePairOf * plan.seconds * 1_000;
  for (let pair = 0; pair < (isLong || onePairOf > 0 ? 1 : plan.pairs); pair += 1) {
    const figures: Record<Side, Figures> = { ours: {}, theirs: {} };
    const inOrder = pair % 2 === 0 ? runners : runners.toReversed();
    for (const turn of scenario.isSimultaneous ? [inOrder] : inOrder.map((one) => [one])) {
      let failure: string | undefined;
      const run = async (runner: Runner): Promise<void> => {
        try {
          const late = setTimeout(limitMs, undefined, { ref: false }).then(() => {
            throw new Error(`no result after ${limitMs / 1000} s`);
          });
          figures[runner.side] = await Promise.race([
            runner.run(scenario, { ...plan, pair }),
            late,
          ]);
        } catch (error) {
          console.error(scenario.name, error, runner.logTail());
          failure = `${runner.contender.name}: ${String(error).split('\n')[0]}`;
        }
      };
      await Promise.all(turn.map(run));
      if (failure === undefined) continue;
      // Both sides restart, so that the group's next scenario finds the same data on each.
      for (const each of runners) await each.close();
      return { scenario, pairs: [], failure };
    }
    pairs.push(figures);
  }
  return { scenario, pairs };
}

/** One side's server: started on demand, paused between its turns. */
class Runner {
  readonly side: Side;
  readonly contender: Contender;
  #target: Target | undefined;

  constructor(side: Side, contender: Contender) {
    this.side = side;
    this.contender = contender;
  }

  async run(scenario: Scenario, scale: Scale): Promise<Figures> {
    const { server } = scenario;
    if (this.#target === undefined) {
      const quotaGib = isHuge ? 100 : 16;
      this.#target = await Target.start(this.contender, { ...server, quotaGib });
      await server.fill?.(this.#target, scale);
    }
    const target = this.#target;
    await target.resume();
    const figures = await scenario.run(target, scale);
    await (server === fresh ? this.close() : target.pause());
    return figures;
  }

  logTail(): string {
    return this.#target?.logTail() ?? '';
  }

  async close(): Promise<void> {
    await this.#target?.close();
    this.#target = undefined;
  }
}
