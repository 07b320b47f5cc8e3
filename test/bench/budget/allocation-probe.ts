/** Loaded into a member. At a signal, it logs the bytes of all objects that it has ever made. */
import { GCProfiler, getHeapStatistics } from 'node:v8';

const collections = new GCProfiler();
let freedBytes = 0;

collections.start();
process.on('SIGWINCH', () => {
  for (const { beforeGC, afterGC } of collections.stop().statistics)
    freedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  collections.start();
  console.log(`allocated ${freedBytes + getHeapStatistics().used_heap_size}`);
});
