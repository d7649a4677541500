import { z } from 'zod';
import type { Values } from '../../protocol/index.ts';
import { logsMethod, type RecentLines } from './logs-method.ts';
import { type Method, method } from './method.ts';

/** A device's capabilities. Each one that is present enables a method. */
export interface Machine {
  identify: () => Promise<Record<string, unknown>> | Record<string, unknown>;
  /** Current values; null for a sensor without one. */
  read?: () => Promise<Values> | Values;
  /** The last log lines, oldest first. */
  logs?: (linesMax: number) => RecentLines;
  /** Sets the named output, and reverts it after pulseMs if given. */
  setGpio?: (output: string, value: boolean, pulseMs: number | undefined) => Promise<void>;
  reboot?: () => Promise<void>;
}

const nothing = z.strictObject({});
const PULSE_MS_MAX = 60_000;

const gpioSchema = z.strictObject({
  output: z.string().min(1).max(64),
  value: z.union([z.boolean(), z.literal([0, 1]).transform(Boolean)]),
  pulseMs: z.int().min(1).max(PULSE_MS_MAX).optional(),
});

export function builtInMethods({ identify, read, logs, setGpio, reboot }: Machine): Record<string, Method> {
  const methods: Record<string, Method> = {
    ping: method(nothing, () => 'pong'),
    identify: method(nothing, async () => ({ ...(await identify()), methods: Object.keys(methods) })),
  };
  if (read !== undefined) methods['read'] = method(nothing, read);
  if (logs !== undefined) methods['logs'] = logsMethod(logs);
  if (setGpio !== undefined) {
    const set = async ({ output, value, pulseMs }: z.output<typeof gpioSchema>) => {
      await setGpio(output, value, pulseMs);
      return { output, value: pulseMs === undefined ? value : !value };
    };
    methods['gpio'] = method(gpioSchema, set, { hasEffect: true });
  }
  if (reboot !== undefined) {
    methods['reboot'] = method(nothing, () => 'rebooting', { hasEffect: true, afterwards: reboot });
  }
  return methods;
}
