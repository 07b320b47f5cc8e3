import type { Bucket } from '../storage/backend/backend.ts';
import type { WalkFinding } from '../storage/backend/checksums/damage.ts';
import type { ReplaceableBackend } from '../storage/backend/replaceable-backend.ts';
import type { Machine } from './machine.ts';

export type StoreWalk = Pick<Machine, 'clock' | 'turns' | 'stores'> & {
  readonly backend: ReplaceableBackend;
  readonly only?: readonly Bucket[];
  /** Milliseconds of rest for each millisecond of work. It is asked at every pause. */
  readonly restPerWork: () => number;
  readonly signal: AbortSignal;
  readonly found: (finding: WalkFinding) => void;
};

/** A client's request takes several turns of the event loop, and waits for a slice in each. */
const sliceMs = 0.5;
/** Shorter rests would wake the member more often than its clients do. */
const restMs = { least: 10, most: 1_000 };
/**
 * lmdb reuses no page while a walk runs, so writes make the file grow. After this much growth, the
 * walk stops resting.
 */
const hurryBytes = 64 * 1024 * 1024;
const roomCheckMs = 1_000;

/**
 * Walks a store, that is, checks all of its pages and records, while clients use it. Returns true
 * if it has found no damage. It rejects if the walk cannot finish, for example after an I/O error,
 * which proves nothing about the store.
 */
export async function walkStore(walk: StoreWalk): Promise<boolean> {
  const { backend, only, found } = walk;
  let isClean = true;
  const walkOnce = async (suspects: ReadonlySet<string>): Promise<ReadonlySet<string>> => {
    const doubted = new Set<string>();
    const report = (finding: WalkFinding): void => {
      const { totalOf } = finding;
      if (totalOf !== undefined && !suspects.has(totalOf)) return void doubted.add(totalOf);
      isClean = false;
      found(finding);
    };
    await backend.walk({ only, pause: pauseOf(walk), found: report });
    return doubted;
  };
  // Damage counts only if a second read confirms it. For a count or a sum, that takes a second
  // walk.
  const doubted = await walkOnce(new Set());
  if (doubted.size > 0 && (await walkOnce(doubted)).size > 0 && isClean) {
    throw new Error('two walks of the store found different sums wrong');
  }
  return isClean;
}

function pauseOf({ backend, clock, turns, stores, restPerWork, signal }: StoreWalk) {
  const beganBytes = backend.sizeBytes();
  let sliceStartMs = clock.monotonicMs();
  let roomCheckedMs = sliceStartMs;
  let owedMs = 0;
  return async (): Promise<void> => {
    signal.throwIfAborted();
    const nowMs = clock.monotonicMs();
    if (nowMs - sliceStartMs < sliceMs) return;
    const grownBytes = backend.sizeBytes() - beganBytes;
    if (grownBytes > 0 && nowMs - roomCheckedMs >= roomCheckMs) {
      roomCheckedMs = nowMs;
      const freeBytes = await stores.freeBytes(backend.dir);
      if (grownBytes > freeBytes) throw new Error('the volume has no room for a longer walk');
    }
    if (grownBytes < hurryBytes) owedMs += (nowMs - sliceStartMs) * restPerWork();
    if (owedMs < restMs.least) await turns.yieldToLoop();
    else {
      await clock.after(Math.min(owedMs, restMs.most), signal);
      owedMs = 0;
    }
    sliceStartMs = clock.monotonicMs();
  };
}
