/** The member lists of voters that have missed a change of members. */

import type { World } from './cluster-model.ts';
import { type Listed, quorum } from './objects.ts';

export class LaggingLists {
  readonly #world: World;
  readonly #lists = new Map<bigint, readonly Listed[]>();
  /** The list before the last change. */
  #earlier: readonly Listed[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Comes before an addition, a promotion or a removal, which voters that are away or slow miss. */
  beforeChange(): void {
    const world = this.#world;
    this.#earlier = world.members.map((one) => ({ ...one }));
    for (const { id } of world.voters()) {
      const isSlow = id !== world.leader && world.strains.has('slow', id);
      if (isSlow || !world.runs(id)) this.missLastChange(id);
    }
  }

  missLastChange(id: bigint): void {
    const wasVoter = this.#earlier.some((one) => one.id === id && !one.isLearner);
    if (wasVoter && !this.#lists.has(id)) this.#lists.set(id, this.#earlier);
  }

  /** Undefined if the member has the present list. Only the members lag, not their URLs. */
  of(id: bigint): readonly Listed[] | undefined {
    return this.#lists.get(id)?.map((one) => {
      const { peerUrl } = this.#world.members.find((now) => now.id === one.id) ?? one;
      return { ...one, peerUrl };
    });
  }

  /** Any quorum of an earlier list has a voter with the change in its log, and so commits it. */
  tick(): void {
    const world = this.#world;
    for (const [id, list] of this.#lists) {
      if (!world.runs(id)) continue;
      const voters = list.filter(({ isLearner }) => !isLearner);
      const hasOwnQuorum =
        voters.filter((one) => world.runs(one.id)).length >= quorum(voters.length);
      if (world.hasQuorum ? world.isCaughtUp(id) : hasOwnQuorum) this.#lists.delete(id);
    }
  }
}
