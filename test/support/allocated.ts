import { GCProfiler, getHeapStatistics } from 'node:v8';

/** The heap bytes that `work` allocates, collected or not. Unlike time, this measure of work does not depend on the machine's load. */
export function allocatedBytes(work: () => void): number {
  const profiler = new GCProfiler();
  profiler.start();
  let bytes = -getHeapStatistics().used_heap_size;
  try {
    work();
  } finally {
    bytes += getHeapStatistics().used_heap_size;
    for (const { beforeGC, afterGC } of profiler.stop().statistics)
      bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  }
  return bytes;
}
