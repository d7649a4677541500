import { z } from 'zod';
import { DAY_MS } from '../../base/time/index.ts';
import type { Values } from '../../protocol/index.ts';
import { logsMethod, type RecentLines } from './logs-method.ts';
import { type Method, method } from './method.ts';
import type { Timing } from './switch.ts';

/** A device's capabilities. Each one that is present enables a method. */
export interface Machine {
  identify: () => Promise<Record<string, unknown>> | Record<string, unknown>;
  /** Current values; null for a sensor without one. */
  read?: () => Promise<Values> | Values;
  /** The last log lines, oldest first. */
  logs?: (linesMax: number) => RecentLines;
  setGpio?: (output: string, value: boolean, timing: Timing) => Promise<void>;
  reboot?: () => Promise<void>;
}

const nothing = z.strictObject({});
const PULSE_MS_MAX = 60_000;

const gpioSchema = z
  .strictObject({
    output: z.string().min(1).max(64),
    value: z.union([z.boolean(), z.literal([0, 1]).transform(Boolean)]),
    pulseMs: z.int().min(1).max(PULSE_MS_MAX).optional(),
    leaseMs: z.int().min(1).max(DAY_MS).optional(),
  })
  .refine(
    ({ value, pulseMs, leaseMs }) => !leaseMs || (value && !pulseMs),
    'leaseMs needs the value 1, and no pulseMs',
  );

export function builtInMethods({ identify, read, logs, setGpio, reboot }: Machine): Record<string, Method> {
  const methods: Record<string, Method> = {
    ping: method(nothing, () => 'pong'),
    identify: method(nothing, async () => ({ ...(await identify()), methods: Object.keys(methods) })),
  };
  if (read !== undefined) methods['read'] = method(nothing, read);
  if (logs !== undefined) methods['logs'] = logsMethod(logs);
  if (setGpio !== undefined) {
    const set = async ({ output, value, ...timing }: z.output<typeof gpioSchema>) => {
      await setGpio(output, value, timing);
      return { output, value: timing.pulseMs === undefined ? value : !value };
    };
    methods['gpio'] = method(gpioSchema, set, { hasEffect: true });
  }
  if (reboot !== undefined) {
    methods['reboot'] = method(nothing, () => 'rebooting', { hasEffect: true, afterwards: reboot });
  }
  return methods;
}
