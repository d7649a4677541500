/**
 * Intervals for each `buffer.wear` setting. Checkpoints list every device, so they are infrequent. The shorter `promptMs` applies
 * when a checkpoint would free a log segment, or save counts that the brokers do not have.
 */
export const PACES = {
  normal: { fetchMs: 500, promptMs: 1_000, checkpointMs: 15_000, retainStatesMs: 60_000 },
  low: { fetchMs: 2_000, promptMs: 10_000, checkpointMs: 60_000, retainStatesMs: 600_000 },
};
