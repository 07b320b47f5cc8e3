/** Loaded into a member. At a signal, it logs the totals that strace cannot see. */
import { GCProfiler, getHeapStatistics } from 'node:v8';

export type Totals = Record<'turns' | 'allocatedBytes' | 'copiedBytes', number>;

const collections = new GCProfiler();
let freedBytes = 0;
let copiedBytes = 0;

function countCopies(
  owner: object,
  name: string,
  bytesOf: (result: never, first: never) => number,
) {
  const copy = Reflect.get(owner, name) as (...given: never[]) => never;
  Reflect.set(owner, name, function (this: unknown, ...given: never[]) {
    const result = copy.apply(this, given);
    copiedBytes += bytesOf(result, given[0] as never);
    return result;
  });
}

const lengthOf = (bytes: unknown): number => (bytes instanceof Uint8Array ? bytes.length : 0);
countCopies(Uint8Array.prototype, 'set', (_, source) => lengthOf(source));
countCopies(Uint8Array.prototype, 'slice', lengthOf);
countCopies(Buffer.prototype as object, 'copy', Number);
countCopies(Buffer, 'concat', lengthOf);
countCopies(Buffer, 'from', (_, source) => lengthOf(source));

collections.start();
process.on('SIGWINCH', () => {
  for (const { beforeGC, afterGC } of collections.stop().statistics)
    freedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  collections.start();
  const totals: Totals = {
    turns: performance.nodeTiming.uvMetricsInfo.loopCount,
    allocatedBytes: freedBytes + getHeapStatistics().used_heap_size,
    copiedBytes,
  };
  console.log(`totals ${JSON.stringify(totals)}`);
});
