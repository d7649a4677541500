import { z } from 'zod';
import { artifactNameSchema, artifactVersionSchema } from '../../../../core/device/artifacts/index.ts';

/** Immutable once the rollout starts. */
export const planSchema = z.object({
  id: z.string(),
  name: artifactNameSchema,
  version: artifactVersionSchema,
  /** `site/device`, in rollout order. Empty if all of a deployment's devices are absent. */
  devices: z.array(z.string()),
  /** Cumulative device counts per wave. */
  waves: z.array(z.int().min(0)).min(1),
  /** The share of notified devices that may fail before the rollout halts. */
  failingMax: z.number().min(0).max(1),
  /** Timeout after which a device counts as failed. */
  patienceMs: z.number().min(1),
  /** Set if the rollout targets only whole sites (`site/*`). A device that turns out not to accept the artifact is then skipped. */
  isForAll: z.boolean().optional(),
  /** The id of the standing deployment that this rollout serves. */
  deployment: z.string().optional(),
  /** Set if an earlier rollout of the deployment has completed. A device that goes offline is then skipped, and does not count as failed. */
  isProven: z.boolean().optional(),
  /** The deployment's devices that could not be reached at the start, and so are left to a later rollout. */
  absent: z.array(z.string()).optional(),
  by: z.string(),
  startedAtMs: z.number(),
});
export type Plan = z.infer<typeof planSchema>;

export const progressSchema = z.object({
  /**
   * `telling`: notifying the wave's devices. `watching`: awaiting their outcomes. `halting`: cancelling the update on devices
   * that have not started.
   */
  phase: z.enum(['telling', 'watching', 'halting', 'halted', 'done']),
  /** 0-based. */
  wave: z.int().min(0),
  /** Increments on each resume, so that devices retry. */
  attempt: z.int().min(1),
  /** When the whole wave had been notified, in epoch ms; 0 until then. */
  toldAtMs: z.number(),
  /** Indexes of the devices that were offline when notified. The rollout does not wait for them. */
  away: z.array(z.int()),
  /** Indexes of the devices that timed out, or had failed when the rollout ended. They count as failed until they update. */
  silent: z.array(z.int()),
  reason: z.string().exactOptional(),
});
export type Progress = z.infer<typeof progressSchema>;

/**
 * `isInstalled`: the device has reported success. `hasMovedOn`: its report is about a later version. `isProgramDown`: its readings arrive,
 * but its program is not running. `state`: what it is doing.
 */
export type Outcome =
  | {
      is: 'updated' | 'waiting' | 'skipped';
      isInstalled?: boolean;
      hasMovedOn?: boolean;
      isProgramDown?: boolean;
      state?: string;
    }
  | { is: 'failed'; reason: string };

/** `away`: the device was offline when notified, and gets the release when it reconnects. */
export type DeviceStatus =
  { is: 'updated' | 'waiting' | 'away' | 'skipped' } | { is: 'failed'; reason: string; isSilent: boolean };
