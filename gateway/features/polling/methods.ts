import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type Method, method } from '../../../core/device/calls/index.ts';
import type { Point, ScheduledJob } from '../../../core/inputs/polling/index.ts';
import { type DeviceCommand, isSameText } from '../../../core/protocol/index.ts';

/** A command that has waited this long for its endpoint is dropped, even if its caller would wait longer. */
const WAIT_MS_MAX = 10_000;

const onOff = z.union([z.boolean(), z.literal([0, 1]).transform(Boolean)], 'must be true or false');

/** The calls that a polled device answers. `gpio` is the shim's, which automations and `device switch` use. */
export function methodsOf(job: ScheduledJob, points: readonly Point[], clock: Clock): Record<string, Method> {
  const expiryOf = ({ notAfter = Number.POSITIVE_INFINITY }: DeviceCommand): number =>
    clock.monotonicMs() + Math.min(WAIT_MS_MAX, notAfter - clock.wallMs());
  const writable = points.filter((point) => point.writable !== undefined);
  const write = async (values: Record<string, unknown>, call: DeviceCommand): Promise<object> => {
    const writes = Object.entries(values).map(([name, given]) => {
      const point = writable.find((each) => isSameText(each.name, name));
      const value = (point?.writable === 'switch' ? onOff : z.number()).safeParse(given).data;
      if (point !== undefined && value !== undefined) return [point.name, value] as const;
      const others = writable.map((each) => each.name).join(', ') || 'none';
      const expected = point?.writable === 'switch' ? 'true or false' : 'a number';
      const reason = point ? `takes ${expected}` : `is not writable; the writable points are: ${others}`;
      throw new LatticeError('DEVICE_ARGUMENTS_INVALID', `${name} ${reason}.`);
    });
    const expiresMs = expiryOf(call);
    for (const [name, value] of writes) await job.write(name, value, expiresMs);
    // Reports the new state without waiting for the interval. A failure is reported as that of a poll.
    job.read(clock.monotonicMs() + WAIT_MS_MAX).catch(() => {});
    return Object.fromEntries(writes);
  };
  const values = z
    .record(z.string(), z.unknown())
    .refine((each) => Object.keys(each).length > 0, 'give {"POINT":VALUE}');
  return {
    read: method(z.strictObject({}), async (_, call) => (await job.read(expiryOf(call))).values),
    write: method(values, write, { hasEffect: true }),
    gpio: method(
      z.strictObject({ output: z.string(), value: onOff }),
      async ({ output, value }, call) => (await write({ [output]: value }, call)) && { output, value },
      { hasEffect: true },
    ),
  };
}
