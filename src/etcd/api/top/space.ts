import type { Clock } from '../../../base/clock.ts';
import { Pace } from '../../../base/pace.ts';
import { Code, EtcdError, LoadingError, StatusError } from '../../../proto/errors.ts';
import type {
  SpaceReport,
  SpaceRequest,
  SpaceResponseInit,
} from '../../../proto/generated/etcdtspb.ts';
import { limits } from '../../config/limits.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';
import { scanPacing } from '../../state/mvcc/version-scan.ts';
import { nameBytesMax, truncatedKey } from '../../telemetry/calls/names.ts';
import { depthByDefault } from './prefixes.ts';
import { SpaceScan } from './space-scan.ts';
import { idleTimeoutMs } from './traffic.ts';

type SpaceParts = {
  /** The current store; a snapshot from the leader replaces it. */
  readonly store: () => MvccStore;
  readonly clock: Clock;
  readonly yieldToLoop: () => Promise<void>;
};

/**
 * Reports are kept for this many combinations of prefix and depth. A further combination is refused
 * while all of them are being scanned.
 */
const questionsMax = 8;
/**
 * After a scan, the next one waits this many times as long. An `etcd-ts top` that stays open thus
 * causes scanning for at most a twentieth of the time.
 */
const pausePerScan = 19;
const pauseMsMin = 10_000;

type Question = {
  askedMs: number;
  /** Set while a scan waits or runs. */
  scan?: SpaceScan | undefined;
  failure?: Error | undefined;
  last?: { readonly report: SpaceReport; readonly compacted: number; readonly dueMs: number };
};

/**
 * Runs the scans of the store that `etcd-ts top` asks for, to see which prefixes take the space. It
 * runs one scan at a time, and keeps the results.
 */
export class Space {
  readonly #parts: SpaceParts;
  /** Least recently asked first. */
  readonly #questions = new Map<string, Question>();
  #scans: Promise<void> = Promise.resolve();

  constructor(parts: SpaceParts) {
    this.#parts = parts;
  }

  /** Throws the error of a failed scan once; the next call starts another. */
  report({ prefix, depth: asked, fresh }: SpaceRequest): SpaceResponseInit {
    if (prefix.length > nameBytesMax) {
      throw new StatusError(Code.invalidArgument, `a prefix has at most ${nameBytesMax} bytes`);
    }
    if (this.#parts.store().isLoading) throw new LoadingError();
    const depth = asked || depthByDefault;
    const question = this.#ask(`${depth} ${truncatedKey(prefix)}`);
    const { failure } = question;
    question.failure = undefined;
    if (failure !== undefined) throw failure;
    if (question.scan === undefined && this.#isDue(question, fresh)) {
      const scan = new SpaceScan(Uint8Array.from(prefix), depth);
      question.scan = scan;
      this.#scans = this.#scans.then(async () => {
        await this.#scan(question, scan).catch((error: unknown) => {
          if (!(error instanceof LoadingError)) question.failure = error as Error;
        });
        question.scan = undefined;
      });
    }
    return {
      isScanning: question.scan !== undefined,
      scannedKeys: question.scan?.total.liveKeys ?? 0,
      ...(question.last && { report: question.last.report }),
    };
  }

  #ask(name: string): Question {
    const questions = this.#questions;
    const question = questions.get(name) ?? { askedMs: 0 };
    if (!questions.delete(name) && questions.size >= questionsMax) {
      const idle = [...questions].find(([, { scan }]) => scan === undefined);
      if (idle === undefined) throw new EtcdError('RequestTooManyRequests');
      questions.delete(idle[0]);
    }
    questions.set(name, question);
    question.askedMs = this.#parts.clock.monotonicMs();
    return question;
  }

  #isDue(question: Question, isFresh: boolean): boolean {
    const { last, askedMs } = question;
    if (last === undefined) return true;
    const { currentRevision, compactRevision } = this.#parts.store();
    const isSame =
      last.report.firstRevision === currentRevision && last.compacted === compactRevision;
    if (isSame || (!isFresh && askedMs < last.dueMs)) return false;
    // The scan stays due if it is cut short.
    question.last = { ...last, dueMs: 0 };
    return true;
  }

  async #scan(question: Question, scan: SpaceScan): Promise<void> {
    const { store, clock, yieldToLoop } = this.#parts;
    const writes = (): number => store().currentRevision;
    const pace = new Pace({ clock, yieldToLoop, writes, ...scanPacing });
    const startMs = clock.monotonicMs();
    const { currentRevision: firstRevision, compactRevision: compacted } = store();
    const { versions } = scan;
    while (!versions.isComplete) {
      await pace.rest();
      if (clock.monotonicMs() - question.askedMs > idleTimeoutMs) return;
      if (store().ahead.isWorthwhile) await store().ahead.query(versions, limits.slowGetKeysMax);
      store().advanceScan(versions, clock);
    }
    const endMs = clock.monotonicMs();
    question.last = {
      report: { firstRevision, lastRevision: writes(), ...scan.finish() },
      compacted,
      dueMs: endMs + Math.max(pauseMsMin, (endMs - startMs) * pausePerScan),
    };
  }
}
