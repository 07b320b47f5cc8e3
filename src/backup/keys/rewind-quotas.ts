/**
 * Refuses a rewind that a prefix's quota would stop half way. A rewind gives the keys under a
 * prefix their earlier values again.
 */
import { latin1Text, utf8Bytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { quotaBytesPerKey } from '../../base/reports/prefix-quotas.ts';
import { binaryBytes } from '../../base/text/human-bytes.ts';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { Code } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { QuotaUsage } from '../../proto/generated/etcdtspb.ts';
import { encodeKeyValue } from '../../proto/generated/mvccpb.ts';
import type { Expected } from './other-writers.ts';
import { isWritten } from './rewind-plan.ts';

const callMs = 60_000;
/**
 * After a start, a member needs time to count a prefix's usage. The rewind waits up to two minutes
 * for that.
 */
const countPollMs = 250;
const countPollsMax = 480;

/** What the rewind does to the keys of one quota. */
type Effect = { addedBytes: number; hasPuts: boolean; grows: boolean };

export async function assertFitsQuotas(
  connection: Connection,
  expected: Expected,
  clock: Pick<Clock, 'after'>,
  stop: AbortSignal,
): Promise<void> {
  let quotas = await enforcedQuotas(connection);
  const effects = effectsOn(quotas, expected);
  // A full prefix still accepts deletions and shorter values, so only growth needs room.
  const grows = ({ prefix }: QuotaUsage): boolean => effects.get(prefix)?.grows === true;
  for (let polls = 0; quotas.some((one) => grows(one) && !one.isCounted); polls += 1) {
    if (polls === countPollsMax) throw refusal("the member is still counting the prefix's usage");
    await clock.after(countPollMs, stop);
    quotas = await enforcedQuotas(connection);
  }
  for (const quota of quotas) {
    const { addedBytes = 0, hasPuts = false } = effects.get(quota.prefix) ?? {};
    const [name, bytes] = [JSON.stringify(quota.prefix), quota.usedBytes + addedBytes];
    if (grows(quota) && bytes > quota.sizeBytes) {
      const sizes = `${binaryBytes(bytes)} of its ${binaryBytes(quota.sizeBytes)}`;
      throw refusal(`prefix ${name} would use ${sizes}: raise its quota first`);
    }
    if (hasPuts && quota.isHistoryLimited) {
      throw refusal(
        `the history of prefix ${name} fills the store: export the old keys, compact, and rewind from that file`,
      );
    }
  }
}

function refusal(why: string): Error {
  return new Error(`${why}; nothing was written`);
}

async function enforcedQuotas(connection: Connection): Promise<readonly QuotaUsage[]> {
  try {
    const { quotas } = await connection.call(methods.Top.Quotas, {}, Date.now() + callMs);
    return quotas.filter(({ isEnforced }) => isEnforced);
  } catch (error) {
    if (error instanceof CallError && error.code === Code.unimplemented) return [];
    throw error;
  }
}

/**
 * Returns the effects by the quota's prefix. The stored size of a key includes its revision
 * numbers, for which the highest possible revision is assumed.
 */
function effectsOn(
  quotas: readonly QuotaUsage[],
  { plan, header }: Expected,
): ReadonlyMap<string, Effect> {
  const effects = new Map<string, Effect>();
  if (quotas.length === 0) return effects;
  const byStart = new Map(quotas.map(({ prefix }) => [latin1Text(utf8Bytes(prefix)), prefix]));
  const lengths = [...new Set(Array.from(byStart.keys(), ({ length }) => length))];
  const last = header.revision + plan.count(isWritten);
  for (const planned of plan.keysWith('delete', 'shrink', 'grow', 'create')) {
    const { key, step, oldBytes, storedBytes, version } = planned;
    const name = latin1Text(key);
    const prefix = lengths.map((length) => byStart.get(name.slice(0, length))).find(Boolean);
    if (prefix === undefined) continue;
    const effect = effects.get(prefix) ?? { addedBytes: 0, hasPuts: false, grows: false };
    effects.set(prefix, effect);
    if (step !== 'create') effect.addedBytes -= storedBytes + quotaBytesPerKey;
    if (step === 'delete') continue;
    const numbers = { createRevision: last, modRevision: last, version: version + 1 };
    const stored = encodeKeyValue({ key, value: Buffer.allocUnsafe(oldBytes), ...numbers });
    effect.addedBytes += stored.length + quotaBytesPerKey;
    effect.hasPuts = true;
    effect.grows ||= step !== 'shrink';
  }
  return effects;
}
