import { setFlagsFromString } from 'node:v8';

const MARKER = '--heap-growing-percent=30';
const YOUNG_MAX = '--max-semi-space-size=8';
/** With so small a young generation, waking helper threads costs more CPU than they save. */
const FEW_THREADS = ['--no-parallel-scavenge', '--v8-pool-size=1'];
/** Node.js exits on a flag that its V8 lacks, so only the V8 of Node.js 26 gets the following ones. */
const IS_KNOWN_V8 = process.versions.v8.startsWith('14.6.');
/** V8 otherwise takes a page of rows that survives one young collection as a sign to allocate all later ones in the old generation. */
const NO_PRETENURING = IS_KNOWN_V8 ? ['--no-allocation-site-pretenuring'] : [];
/** At V8's thresholds, a quiet node spends a tenth of its CPU on optimizing code that runs only a few times a second. */
const LATE_JIT = IS_KNOWN_V8
  ? [
      '--invocation-count-for-maglev=4000',
      '--invocation-count-for-maglev-with-delay=6000',
      '--invocation-count-for-turbofan=12000',
    ]
  : [];
/** V8 otherwise waits 30 s before it releases the garbage of the start-up. */
const EARLY_RELEASE = IS_KNOWN_V8 ? ['--gc-memory-reducer-start-delay-ms=8000'] : [];
/**
 * glibc otherwise keeps an arena for each thread, and holds on to large buffers that were freed (mallopt(3)). The threshold lies
 * below the store's decoded columns (up to 64 KiB), which fragment the heap with each compaction, and above OpenSSL's buffers (17 KiB).
 */
const MALLOC = { MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '32768', MALLOC_TRIM_THRESHOLD_: '1048576' };

/**
 * Replaces this process with one whose V8 and malloc favour low memory; both read their options only at startup. The pid stays.
 * Returns if that has been done or is impossible: with an IPC channel, which it would close.
 * @returns {void}
 */
export function execWithSmallMemory() {
  const { execPath, execArgv, argv, env } = process;
  // V8 accepts a factor of 1 only at run time. server/heap-growth.ts raises it under load.
  if (execArgv.includes(MARKER)) setFlagsFromString('--semi-space-growth-factor=1');
  // V8 reads this when it creates a heap, so it now applies only to worker threads.
  if (execArgv.includes(YOUNG_MAX)) setFlagsFromString('--max-semi-space-size=4');
  if (execArgv.includes(MARKER) || process.send !== undefined) return;
  const young = env['NODE_OPTIONS']?.includes('semi-space') ? [] : ['--min-semi-space-size=2', YOUNG_MAX];
  const flags = [
    MARKER,
    ...young,
    ...NO_PRETENURING,
    ...LATE_JIT,
    ...EARLY_RELEASE,
    ...FEW_THREADS,
    '--disable-warning=ExperimentalWarning',
  ];
  process.execve?.(execPath, [execPath, ...flags, ...execArgv, ...argv.slice(1)], { ...MALLOC, ...env });
}
