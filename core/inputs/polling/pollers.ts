import { z } from 'zod';
import { LatticeError } from '../../base/errors/index.ts';
import type { Poller } from './descriptor.ts';
import { http } from './http/index.ts';
import { modbus } from './modbus/index.ts';

export const POLLERS = { modbus, http } satisfies Record<string, Poller>;

const EVERY_MS = { min: 100, max: 86_400_000 };
const RANGE = 'The interval must be from 100ms to 1d';

const pollingSchema = z.object({
  kind: z.enum(Object.keys(POLLERS) as (keyof typeof POLLERS)[]),
  everyMs: z.int(RANGE).min(EVERY_MS.min, RANGE).max(EVERY_MS.max, RANGE),
  /** The only gateway that may poll the device. Default: any. */
  node: z.string().optional(),
  settings: z.unknown(),
});
/** How a device is polled. It is the `poll` of the device's account record, which is encrypted. */
export type Polling = z.output<typeof pollingSchema>;

/** Throws USAGE. The message never quotes a setting, which may be secret. */
export function parsePolling(json: unknown): Polling & { poller: Poller } {
  const polling = parse(pollingSchema, json);
  const poller: Poller = POLLERS[polling.kind];
  return { ...polling, settings: parse(poller.schema, polling.settings), poller };
}

function parse<T>(schema: z.ZodType<T>, json: unknown): T {
  const result = schema.safeParse(json);
  if (result.success) return result.data;
  throw new LatticeError('USAGE', result.error.issues.map(({ message }) => message.replace(/\.?$/, '.')).join(' '));
}
