import { z } from 'zod';

/* What a Pi reports of its setup. The shim and the console's bundle import only the types. */

const itemSchema = z.object({
  kind: z.enum(['sensor', 'bus', 'serial', 'command', 'modbus', 'gpio input', 'gpio output']),
  name: z.string(),
  detail: z.string().describe('Has no secrets, so a command appears without its arguments.'),
  status: z.string().exactOptional().describe("An input's latest status. The gateway adds it."),
});
export type SetupItem = z.output<typeof itemSchema>;

const outcomeSchema = z.object({
  version: z.number(),
  state: z.enum(['queued', 'waiting', 'testing', 'applied', 'refused', 'rolled back']),
  reason: z.string().exactOptional(),
});
export type ChangeOutcome = z.output<typeof outcomeSchema>;

export const setupReportSchema = z.object({
  key: z.string().describe('The public key to which changes are encrypted. It identifies this installation.'),
  items: z.array(itemSchema),
  omitted: z.number().describe('The number of items for which the shadow has no room.'),
  changes: z.array(outcomeSchema).describe('The latest changes, oldest first.'),
  needsReboot: z.boolean(),
});
export type SetupReport = z.output<typeof setupReportSchema>;

export const changeTargetSchema = z.object({
  site: z.string(),
  device: z.string().describe("The name in the device's login, which a rename does not change."),
  to: z.string().describe("The Pi's public key."),
  version: z.number(),
});
export type ChangeTarget = z.output<typeof changeTargetSchema>;
