import { z } from 'zod';

/** 2000-01-01. A smaller number is in seconds, or from an unset clock. */
const MESH_TIME_MS_MIN = 946_684_800_000;
/** The end of the year 9999. */
const MESH_TIME_MS_MAX = 253_402_300_799_999;

/** The body of `POST /time/set`: the master's external reference, its system clock, or a time in Unix ms. */
export const timeTargetSchema = z.strictObject({
  to: z.union([z.literal(['reference', 'wall']), z.number().min(MESH_TIME_MS_MIN).max(MESH_TIME_MS_MAX)]),
});
export type TimeTarget = z.infer<typeof timeTargetSchema>['to'];
