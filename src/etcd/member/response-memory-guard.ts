import type { Log } from '../../base/log.ts';
import { MemoryLimitError } from '../../proto/errors.ts';
import type { ResponseMemoryGuard } from '../scheduling/memory-account.ts';
import type { NodeMemory } from './process-memory.ts';

const MIB = 1024 * 1024;
/**
 * Smaller responses are never refused. Memory is measured each time that larger responses have
 * grown by this much.
 */
const STEP_BYTES = 2 * MIB;
/**
 * An eighth of the limit, but at most this much, is kept for writes, sockets and the pages being
 * read.
 */
const RESERVE_BYTES_MAX = 128 * MIB;

/**
 * Refuses a response before it gets the member killed at its memory limit. The measure is the
 * process's memory, so it covers all responses that are being built or wait for slow clients.
 * It follows a limit that is lowered in place, but not one that is raised: the heap cannot grow
 * with it. Undefined without a limit at the start.
 */
export function responseMemoryGuard(
  memory: Pick<NodeMemory, 'anonymousBytes' | 'limitBytes' | 'perform'>,
  startLimitBytes: number | undefined,
  log: Log,
): ResponseMemoryGuard | undefined {
  if (startLimitBytes === undefined) return undefined;
  let unmeasuredBytes = 0;
  return (answerBytes, addedBytes, neededBytes = 0) => {
    if (answerBytes < STEP_BYTES) return;
    unmeasuredBytes += addedBytes > 0 ? addedBytes : neededBytes;
    if (unmeasuredBytes < STEP_BYTES) return;
    unmeasuredBytes = 0;
    const limitBytes = Math.min(startLimitBytes, memory.limitBytes() ?? Infinity);
    const usableBytes = limitBytes - Math.min(limitBytes / 8, RESERVE_BYTES_MAX);
    if (memory.anonymousBytes() + neededBytes <= usableBytes) return;
    // V8 frees dead buffers on another thread; the second collection waits for that.
    memory.perform('collect');
    memory.perform('collect-young');
    memory.perform('trim');
    // Some room must be left, or each further step would cost another collection.
    if (memory.anonymousBytes() + neededBytes + 2 * STEP_BYTES <= usableBytes) return;
    const fields = { 'response-bytes': answerBytes, 'memory-limit-bytes': limitBytes };
    log.warn('refused a response that does not fit into the memory limit', fields);
    throw new MemoryLimitError(answerBytes, limitBytes);
  };
}
