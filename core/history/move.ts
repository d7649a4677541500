import { z } from 'zod';

/** The site's leader posts here to move a part of one device's history to another name in one embedded store. */
export const MOVE_PATH = '/store/move';

export const moveStepRequestSchema = z.object({
  database: z.string(),
  site: z.string(),
  from: z.string(),
  to: z.string().regex(/^[^\\\p{Cc}\p{Cs}]{1,1024}$/u),
  fromMs: z.int().min(-9e12),
  /** Not included. */
  toMs: z.int().max(9e12),
});
export type MoveStepRequest = z.output<typeof moveStepRequestSchema>;

export const moveStepSchema = z.object({
  /** The next stretch of the device's history; absent at the end. */
  span: z.tuple([z.number(), z.number()]).optional(),
  /** Whether the store has moved `span` itself. If not, the caller must copy it. */
  isMoved: z.boolean(),
});
export type MoveStep = z.output<typeof moveStepSchema>;
