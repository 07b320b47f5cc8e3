/** Real followers on simulated processes, each started again whenever it has ended. */
import { Follower } from '../../../src/replica/follower.ts';
import { Process } from '../event-queue.ts';
import type { Around } from './link.ts';
import { openSides, type Pair, tellFailure } from './pair.ts';

const restartMs = 500;
const followersMax = 3;

export class Followers {
  readonly #pair: Pair;
  readonly #running = new Set<Process>();
  #started = 0;

  constructor(pair: Pair) {
    this.#pair = pair;
    this.#start();
  }

  /** Resolves when the last fault has ended. */
  async injectFaults(forMs: number): Promise<void> {
    const { world } = this.#pair;
    const endMs = world.nowMs + forMs;
    let calmMs = endMs;
    for (;;) {
      await world.sleep(world.between(300, 4_000));
      if (world.nowMs >= endMs) break;
      const lastsMs = world.pick([100, 1_500, 6_000]) * world.between(0.5, 1);
      const kind = world.pick(['killed', 'paused', 'doubled']);
      const process = world.pick([...this.#running]) as Process | undefined;
      world.tell('fault', `follower ${kind} for ${Math.round(lastsMs)} ms`);
      world.count(`follower ${kind}`);
      calmMs = Math.max(calmMs, world.nowMs + lastsMs);
      if (kind === 'killed') this.kill(lastsMs);
      else if (kind === 'paused' && process) process.pausedUntilMs = world.nowMs + lastsMs;
      else if (this.#running.size < followersMax) this.#start();
    }
    await world.sleep(Math.max(0, calmMs - world.nowMs));
  }

  pauseAll(ms: number): void {
    for (const process of this.#running) process.pausedUntilMs = this.#pair.world.nowMs + ms;
  }

  kill(downMs: number): void {
    const { world } = this.#pair;
    const process = world.pick([...this.#running]) as Process | undefined;
    if (process !== undefined) this.#end(process, downMs);
  }

  /**
   * Starts a further follower, which gets no answers from its next `step` on. It acts on what it
   * knew then once the result is called.
   */
  startAndHold(step: string): () => void {
    const released = Promise.withResolvers<void>();
    let isHeld = false;
    this.#start(async (current, _request, send) => {
      const answer = await send();
      isHeld ||= current === step;
      if (isHeld) await released.promise;
      return answer;
    });
    return released.resolve;
  }

  #end(process: Process, downMs: number): void {
    const { world } = this.#pair;
    process.isDead = true;
    if (this.#running.delete(process)) world.at(world.nowMs + downMs, () => this.#start());
  }

  #start(around?: Around): void {
    const { world } = this.#pair;
    const name = `f${this.#started++}`;
    const skewMsMax = world.chance(0.2) ? 7_200_000 : 5_000;
    const process = new Process(world, world.between(-skewMsMax, skewMsMax));
    this.#running.add(process);
    const follow = async (): Promise<void> => {
      const sides = await openSides(this.#pair, name, { process, around });
      await new Follower(sides).run();
      if (!sides.replica.hasEnded) world.violate(`${name} has ended by itself`);
      this.#running.delete(process);
    };
    follow().catch((error: unknown) => {
      tellFailure(world, name, error);
      this.#end(process, restartMs);
    });
  }
}
