/** Faults that last a while and destroy nothing: partitions, slow voters, full disks and memory. */
import type { V1Container } from '@kubernetes/client-node';
import type { World } from './cluster-model.ts';
import type { Pod, Volume } from './objects.ts';

/**
 * An `unseen` member is cut off from the operator, and an `isolated` one from its peers. In a
 * `busy` fleet, other clusters have reached the operator's limit on copies.
 */
type Strain = 'unseen' | 'isolated' | 'slow' | 'busy';

export class Strains {
  /** The memory that a member needs to start. A pod without a limit gets too small a default. */
  neededMi = 0;
  readonly #world: World;
  /** When each ends: `unseen NAME`, `isolated ID`, `slow ID` or `busy fleet`. */
  readonly #ends = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  begin(kind: Strain, member: string | bigint, forMs: number): void {
    this.#ends.set(`${kind} ${member}`, this.#world.clock.wallMs() + forMs);
  }

  has(kind: Strain, member: string | bigint): boolean {
    return this.#ends.size > 0 && this.#ends.has(`${kind} ${member}`);
  }

  tick(): void {
    for (const [key, ms] of this.#ends)
      if (ms <= this.#world.clock.wallMs()) this.#ends.delete(key);
  }

  calm(): void {
    this.#ends.clear();
  }

  /** One attempt of kubelet. Returns whether the server ends for lack of memory or space. */
  endsAtStart(pod: Pod, { resources }: Partial<V1Container>, volume: Volume): boolean {
    const lacksMemory = Number.parseInt(resources?.limits?.['memory'] ?? '0', 10) < this.neededMi;
    if (!lacksMemory && volume.bytes !== volume.fullBytes) return false;
    pod.restarts += 1;
    pod.symptoms = {
      container: { state: 'waiting', reason: 'CrashLoopBackOff' },
      endedMs: pod.symptoms?.endedMs ?? this.#world.clock.wallMs(),
      lastEnd: lacksMemory ? 'OOMKilled (exit code 137)' : 'Error (exit code 1)',
      lastOutput: lacksMemory ? '' : 'ENOSPC: no space left on device',
    };
    return true;
  }
}
