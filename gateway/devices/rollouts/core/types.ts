import { z } from 'zod';
import { artifactNameSchema, artifactVersionSchema } from '../../../../core/device/artifacts/index.ts';

/** What is decided once, at the start. */
export const planSchema = z.object({
  id: z.string(),
  name: artifactNameSchema,
  version: artifactVersionSchema,
  /** `site/device`, in the order in which they get it. */
  devices: z.array(z.string()).min(1),
  /** How many of them have been told after each wave; the last is all. */
  waves: z.array(z.int().min(1)).min(1),
  /** Of those that were told: beyond that share it is halted. */
  failingMax: z.number().min(0).max(1),
  /** How long a device of a wave may take until it counts as failing. */
  patienceMs: z.number().min(1),
  by: z.string(),
  startedAtMs: z.number(),
});
export type Plan = z.infer<typeof planSchema>;

export const progressSchema = z.object({
  /**
   * `telling`: the devices of the wave are being told. `watching`: how they do. `halting`: those that have not begun are told to keep what
   * they run.
   */
  phase: z.enum(['telling', 'watching', 'halting', 'halted', 'done']),
  /** From 0. */
  wave: z.int().min(0),
  /** One more each time it is resumed, so that devices try again. */
  attempt: z.int().min(1),
  /** When all of the wave had been told, in ms since 1970; 0 before. */
  toldAtMs: z.number(),
  /** Devices that were offline then: nobody waits for them. By their place in the plan. */
  away: z.array(z.int()),
  /** Those that were not heard of in time; they count as failing as long as they are not updated. */
  silent: z.array(z.int()),
  reason: z.string().exactOptional(),
});
export type Progress = z.infer<typeof progressSchema>;

/** What a device says of the release. */
export type Outcome = { is: 'updated' | 'waiting' } | { is: 'failed'; reason: string };

/** How a device does in the roll-out. `away`: it was offline when it was told, and gets it when it is back. */
export type Standing = { is: 'updated' | 'waiting' | 'away' } | { is: 'failed'; reason: string; isSilent: boolean };
