/**
 * Reads ahead while the consumer is busy, and then yields all that has arrived. Reading stops
 * once a batch has `sizeMax`. The caller must end `source` if it leaves early.
 */
export async function* inBatches<T>(
  source: AsyncIterable<T>,
  sizeOf: (item: T) => number,
  sizeMax: number,
): AsyncGenerator<readonly T[], void> {
  let batch = { items: [] as T[], size: 0, taken: Promise.withResolvers<void>() };
  let arrived = Promise.withResolvers<boolean>();
  let hasEnded = false;
  const fill = async (): Promise<void> => {
    for await (const item of source) {
      batch.items.push(item);
      batch.size += sizeOf(item);
      arrived.resolve(true);
      if (batch.size >= sizeMax) await batch.taken.promise;
    }
  };
  const end = (): void => {
    hasEnded = true;
    arrived.resolve(false);
  };
  const filled = fill();
  filled.then(end, end);
  while (await arrived.promise) {
    const { items, taken } = batch;
    batch = { items: [], size: 0, taken: Promise.withResolvers() };
    arrived = Promise.withResolvers();
    if (hasEnded) arrived.resolve(false);
    taken.resolve();
    yield items;
  }
  await filled;
}
