import { performance } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { bulkWork } from '../core/base/process/index.ts';
import { type Clock, repeat, type Timer } from '../core/base/time/index.ts';

const CHECK_INTERVAL_MS = 1_000;
/** The event loop utilization at or above which a check counts as busy. */
const BUSY_SHARE_MIN = 0.3;
/** Consecutive busy checks before the heap may grow, so that a short burst, such as a fleet reconnecting, does not enlarge it. */
const BUSY_CHECKS_MIN = 5;
/** How far the old generation may grow between two full collections. V8's flag takes it as a percentage of the heap. */
const GROWTH_BYTES = { quiet: 18 * 1024 * 1024, busy: 48 * 1024 * 1024 };
/** The least growth allowed between full collections, as a percentage of the heap, since a larger heap costs more to collect. */
const PERCENT_MIN = { quiet: 15, busy: 20 };

export interface HeapGrowthPorts {
  clock: Clock;
  /** Returns the event loop's cumulative active (non-idle) time. */
  activeMs?: () => number;
  heapBytes?: () => number;
  isBulkWorkRunning?: () => boolean;
  setFlags?: (flags: string) => void;
}

/**
 * Lets the V8 heap grow, to save garbage collections, only while the node is busy. By default V8 grows the young generation
 * whenever enough objects survive, as at startup. V8 shrinks it unaided. bin/launcher/small-memory.js sets its size range and the
 * initial flags.
 */
export function growHeapWhenBusy({
  clock,
  activeMs = () => performance.eventLoopUtilization().active,
  heapBytes = () => getHeapStatistics().used_heap_size,
  isBulkWorkRunning = () => bulkWork.running > 0,
  setFlags = setFlagsFromString,
}: HeapGrowthPorts): Timer {
  let last = { atMs: clock.monotonicMs(), activeMs: activeMs(), flags: '' };
  let busyChecks = 0;
  return repeat(clock, CHECK_INTERVAL_MS, () => {
    const now = { atMs: clock.monotonicMs(), activeMs: activeMs() };
    if (now.activeMs - last.activeMs < BUSY_SHARE_MIN * (now.atMs - last.atMs)) busyChecks = 0;
    else if (!isBulkWorkRunning()) busyChecks++;
    const isBusy = busyChecks >= BUSY_CHECKS_MIN;
    const load = isBusy ? 'busy' : 'quiet';
    const percent = Math.max(PERCENT_MIN[load], Math.round((100 * GROWTH_BYTES[load]) / heapBytes()));
    const flags = `--semi-space-growth-factor=${isBusy ? 2 : 1} --heap-growing-percent=${percent}`;
    if (flags !== last.flags) setFlags(flags);
    last = { ...now, flags };
  });
}
