/** How the trials make their calls: typed, many at once, in groups and in random order. */
import type { Random } from '../../../src/base/random.ts';
import type { Method } from '../../../src/client/channel.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';

export function call<Q, R>(
  client: EtcdClient,
  method: Method<Q, R>,
  request: NoInfer<Q>,
): Promise<R> {
  return client.call(method.path, method.encodeRequest(request), method.decodeResponse);
}

/** Enough calls at once to fill a member's turns, and far fewer than it queues. */
const callsAtOnce = 64;

export async function forEachAtOnce<T>(
  all: readonly T[],
  work: (one: T) => Promise<unknown>,
): Promise<void> {
  const waiting = all.values();
  const lane = async (): Promise<void> => {
    for (const one of waiting) await work(one);
  };
  await Promise.all(Array.from({ length: callsAtOnce }, lane));
}

export function inGroups<T>(all: readonly T[], size: number): T[][] {
  return [...Map.groupBy(all, (_, i) => Math.floor(i / size)).values()];
}

export function shuffled<T>(random: Random, all: readonly T[]): T[] {
  const ranked = all.map((one) => ({ one, rank: random.below(2 ** 32) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ one }) => one);
}
