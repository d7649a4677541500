import { z } from 'zod';

/** A limit as a request gives it. */
export const typedLimit = z
  .union([z.number(), z.string().max(40)])
  .describe('A number, or a text with a unit such as `41 °F`. With US units, a bare number needs `storedUnits`.');

export const storedUnits = z
  .boolean()
  .optional()
  .describe('Bare numbers in limits are in the stored units, whichever units the site shows.');

/** The fields that the requests of alert rules and automations share. */
export const ruleLimits = { hysteresis: z.union([z.number().min(0), z.string().max(40)]).optional(), storedUnits };

export const mayWait = z
  .boolean()
  .optional()
  .describe('Accepts a metric that its device has not sent yet. A device that has not reported is always accepted.');
