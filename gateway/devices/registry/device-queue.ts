import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import type { LiveDevice } from './live-device.ts';

/** Each queue's bit in `LiveDevice.queues`. */
const BITS = { announce: 1, state: 2, stale: 4, deferred: 8 } as const;
/** At this queue length (twice the registry's limit), devices that have left the registry are dropped from the queue. */
const LENGTH_MAX = 2 * DEVICES_MAX;

/** Changed devices, first in, first out, each at most once. Adding one that already waits costs a bit test. */
export class DeviceQueue {
  readonly #bit: number;
  #devices: LiveDevice[] = [];

  constructor(name: keyof typeof BITS) {
    this.#bit = BITS[name];
  }

  get size(): number {
    return this.#devices.length;
  }

  has(device: LiveDevice): boolean {
    return (device.queues & this.#bit) !== 0;
  }

  add(device: LiveDevice): void {
    if (this.has(device)) return;
    if (this.#devices.length >= LENGTH_MAX) this.#devices = this.#devices.filter(({ row }) => !row.isDeleted);
    device.queues |= this.#bit;
    this.#devices.push(device);
  }

  take(countMax = this.size): LiveDevice[] {
    const devices = this.#devices.splice(0, countMax);
    for (const device of devices) device.queues &= ~this.#bit;
    return devices;
  }
}
