/** Reads the figures of a soak from /proc and the data directories. */
import { globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import type { Sample } from './levels.ts';
import type { ProductionCluster } from './production-cluster.ts';

export class Sampler {
  readonly samples: Sample[] = [];
  readonly #cluster: ProductionCluster;
  /** By process id. */
  readonly #cpuMs = new Map<number, number>();
  #latenciesMs: number[] = [];
  #probesMs: number[] = [];
  #changes = 0;
  #startMs = 0;

  constructor(cluster: ProductionCluster) {
    this.#cluster = cluster;
  }

  begin(): void {
    this.#startMs = performance.now();
    for (const member of this.#cluster.members) this.#newCpuMs(member);
  }

  wrote(changes: number, latencyMs: number): void {
    this.#changes += changes;
    this.#latenciesMs.push(latencyMs);
  }

  async probe(): Promise<void> {
    const startMs = performance.now();
    await using file = await open(join(this.#cluster.folder, 'probe'), 'w');
    await file.write(Buffer.alloc(4_096));
    await file.datasync();
    this.#probesMs.push(performance.now() - startMs);
  }

  sample({ pid }: MemberProcess): void {
    const { members } = this.#cluster;
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    const largest = (pattern: string): number =>
      Math.max(...members.map(({ config }) => mibOf(join(config.dataDir, pattern))));
    this.samples.push({
      minute: (performance.now() - this.#startMs) / 60_000,
      changes: this.#changes,
      memoryMib: Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]) / 1_024,
      descriptors: readdirSync(`/proc/${pid}/fd`).length,
      storeMib: largest('member/state/*/state.lmdb'),
      directoryMib: largest('**'),
      cpuMs: members.reduce((sum, member) => sum + this.#newCpuMs(member), 0),
      latenciesMs: this.#latenciesMs,
      probesMs: this.#probesMs,
    });
    [this.#changes, this.#latenciesMs, this.#probesMs] = [0, [], []];
  }

  #newCpuMs({ pid }: MemberProcess): number {
    const before = this.#cpuMs.get(pid ?? 0) ?? 0;
    try {
      const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
      const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 14);
      const ms = 10 * (Number(user) + Number(system));
      this.#cpuMs.set(pid ?? 0, ms);
      return ms - before;
    } catch {
      // The member has been killed.
      return 0;
    }
  }
}

function mibOf(pattern: string): number {
  const sizes = globSync(pattern).map((path) => statSync(path, { throwIfNoEntry: false })?.size);
  return sizes.reduce((sum: number, size = 0) => sum + size, 0) / 2 ** 20;
}
