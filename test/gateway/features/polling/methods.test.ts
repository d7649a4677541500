import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { registerMapSchema } from '../../../../core/inputs/modbus/index.ts';
import type { Point, ScheduledJob } from '../../../../core/inputs/polling/index.ts';
import type { DeviceCommand } from '../../../../core/protocol/index.ts';
import { methodsOf } from '../../../../gateway/features/polling/methods.ts';

it("accepts a point's name in decomposed Unicode in a map", () => {
  const { registers } = registerMapSchema.parse({ registers: [{ name: 'lu\u0308fter', coil: 0 }] });
  expect(registers).toMatchObject([{ name: 'l\u00fcfter' }]);
});

it('writes a point that is named in the other Unicode form', async () => {
  const job = { write: vi.fn(), read: async () => ({}) };
  const points = [{ name: 'l\u00fcfter', writable: 'switch' }] as Point[];
  const { write } = methodsOf(job as unknown as ScheduledJob, points, new VirtualClock(0));
  await write?.prepare({ 'lu\u0308fter': true }, {} as DeviceCommand)();
  expect(job.write).toHaveBeenCalledWith('l\u00fcfter', true, expect.any(Number));
});
