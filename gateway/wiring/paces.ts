import { AWAITED_PER_SECOND } from '../../core/protocol/index.ts';

/**
 * Intervals for each `buffer.wear` setting, which limits disk writes. Checkpoints list every device, so they are infrequent. The shorter
 * `promptMs` replaces `checkpointMs` when a checkpoint would free a segment of the buffer, or save delivery counts that could not be
 * rebuilt from the brokers after a crash.
 */
export const PACES = {
  normal: {
    fetchMs: 500,
    awaitedPerSecond: AWAITED_PER_SECOND,
    promptMs: 1_000,
    checkpointMs: 15_000,
    retainStatesMs: 60_000,
  },
  low: { fetchMs: 2_000, awaitedPerSecond: 10, promptMs: 10_000, checkpointMs: 60_000, retainStatesMs: 600_000 },
};
