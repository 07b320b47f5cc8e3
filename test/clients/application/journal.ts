/** What a test application has seen, from the lines that it prints. Times are wall-clock times. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { until } from '../../support/until.ts';

type Entry = { readonly atMs: number } & (
  | { readonly kind: 'wrote'; readonly writer: number; readonly member: string }
  | { readonly kind: 'event'; readonly version: number }
  | { readonly kind: 'failed' | 'watch-ended'; readonly error: string }
  | { readonly kind: 'locked' | 'lock-lost' | 'login' | 'watch-stream' }
);

export type EntryKind = Entry['kind'];

export type Harm = {
  readonly failedCalls: readonly string[];
  readonly locksLost: number;
  readonly watchEnds: readonly string[];
  /** The events whose key's version is not the one after the previous event's. */
  readonly eventsOutOfStep: number;
};

export class Journal implements Disposable {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #entries: Entry[] = [];
  readonly #otherLines: string[] = [];

  /** The command is the application, or follows its log. */
  constructor(name: string, program: string, args: readonly string[]) {
    this.name = name;
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    this.#child = child;
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on('line', (line) => {
        if (/^\{.*\}$/.test(line)) this.#entries.push(JSON.parse(line) as Entry);
        else this.#otherLines.push(line);
      });
    }
  }

  /** The id of the member that took the last write. */
  get member(): string | undefined {
    return this.#entries.findLast((entry) => entry.kind === 'wrote')?.member;
  }

  /** Waits until the application has a new write, a new event, and new proof of its lock. */
  works(): Promise<void> {
    return this.shows(['wrote', 'event', 'locked'], Date.now());
  }

  /** Waits until the application has an entry of each of these kinds. */
  async shows(kinds: readonly EntryKind[], fromMs = 0): Promise<void> {
    await until(`${this.name} notes ${kinds.join(', ')}`, () => {
      if (kinds.every((kind) => this.timesOf(kind, fromMs).length > 0)) return true;
      throw new Error(JSON.stringify([this.#entries.slice(-5), this.#otherLines.slice(-15)]));
    });
  }

  timesOf(kind: EntryKind, fromMs: number): readonly number[] {
    return this.#between(fromMs).flatMap((entry) => (entry.kind === kind ? entry.atMs : []));
  }

  harm(fromMs = 0): Harm {
    const entries = this.#between(fromMs);
    const errors = (kind: 'failed' | 'watch-ended'): string[] =>
      entries.flatMap((entry) => (entry.kind === kind ? entry.error : []));
    let eventsOutOfStep = 0;
    let next: number | undefined;
    for (const entry of this.#entries) {
      if (entry.kind === 'watch-ended') next = undefined;
      if (entry.kind !== 'event') continue;
      if (entry.atMs >= fromMs && entry.version !== (next ?? entry.version)) eventsOutOfStep += 1;
      next = entry.version + 1;
    }
    return {
      failedCalls: errors('failed'),
      locksLost: entries.filter(({ kind }) => kind === 'lock-lost').length,
      watchEnds: errors('watch-ended'),
      eventsOutOfStep,
    };
  }

  writesPerSecond(fromMs: number, toMs: number): number {
    const writes = this.#between(fromMs, toMs).filter(({ kind }) => kind === 'wrote');
    return (1_000 * writes.length) / (toMs - fromMs);
  }

  /** The longest time in which one of the writers had no success. */
  longestStallMs(fromMs: number, toMs: number): number {
    const writes = this.#entries.filter((entry) => entry.kind === 'wrote');
    const byWriter = [...Map.groupBy(writes, ({ writer }) => writer).values()];
    return Math.max(...byWriter.map((own) => longestGapMs(own, fromMs, toMs)));
  }

  longestSilenceMs(fromMs: number, toMs: number): number {
    const events = this.#entries.filter(({ kind }) => kind === 'event');
    return longestGapMs(events, fromMs, toMs);
  }

  toString(): string {
    return [...this.#entries.map((entry) => JSON.stringify(entry)), ...this.#otherLines].join('\n');
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }

  #between(fromMs: number, toMs = Infinity): readonly Entry[] {
    return this.#entries.filter(({ atMs }) => fromMs <= atMs && atMs <= toMs);
  }
}

function longestGapMs(entries: readonly Entry[], fromMs: number, toMs: number): number {
  const within = entries.map(({ atMs }) => atMs).filter((ms) => fromMs <= ms && ms <= toMs);
  const ends = [...within, toMs];
  return ends.reduce((longest, ms, at) => Math.max(longest, ms - (ends[at - 1] ?? fromMs)), 0);
}
