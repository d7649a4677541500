import type { Clock } from '../core/base/time/index.ts';
import { builtInMethods, CallServer, MemoryCallRecords } from '../core/device/calls/index.ts';
import type { Link } from '../core/device/link/index.ts';
import type { DevicePlan } from './plan.ts';
import type { SimDevice } from './sim-device.ts';

export function answerCalls(
  { id: device, meta, model }: Pick<DevicePlan, 'id' | 'meta' | 'model'>,
  simulated: Pick<SimDevice, 'values'>,
  link: Pick<Link, 'publish'>,
  clock: Clock,
): CallServer {
  const machine = { identify: () => ({ device, ...meta }), read: () => simulated.values };
  return new CallServer({
    methods: model?.running.methods(machine) ?? builtInMethods(machine),
    records: new MemoryCallRecords(),
    clock,
    nowMs: () => clock.wallMs(),
    answer: (reply) =>
      new Promise((resolve) => {
        if (!link.publish('reply', JSON.stringify(reply), { qos: 1 }, resolve)) resolve();
      }),
  });
}
