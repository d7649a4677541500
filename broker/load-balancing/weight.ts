export interface Load {
  connections: number;
  connectionsMax: number;
  /** Messages queued for sessions, and the total capacity. */
  queued: number;
  queuedMax: number;
  /** Event loop utilization, 0 to 1. */
  loopBusy: number;
  /** The 99th percentile of the time from a message's arrival to its fsync. */
  commitP99Ms: number;
}

/** The commit latency that counts as 50% load. */
const COMMIT_HALF_MS = 100;
/** Weights are rounded to tenths, because every change goes to every client. 0 is reserved for a draining broker. */
const STEPS = 10;

/** Spare capacity, 0.1 to 1, determined by the most loaded resource. */
export function weightOf(load: Load): number {
  const used = Math.max(
    load.connections / load.connectionsMax,
    load.queuedMax === 0 ? 0 : load.queued / load.queuedMax,
    load.loopBusy,
    load.commitP99Ms / (load.commitP99Ms + COMMIT_HALF_MS),
  );
  return Math.max(1, Math.round((1 - used) * STEPS)) / STEPS;
}
