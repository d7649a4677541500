import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';

/**
 * The machine memory and heap budgeted for each device. A device with three metrics uses about 4 KB of heap, and twice that if it numbers
 * and timestamps its readings.
 */
const DEVICE_BYTES = { memory: 25_000, heap: 16_000 };
/** The range of `deviceCapacity`. The maximum limits how long it takes to save or scan the state of all devices. */
const DEVICES = { min: 20_000, max: 250_000 };

/** How many devices a node can track, rounded down to thousands. Without a cgroup memory limit, `cgroupBytes` is 0 or a huge number. */
export function deviceCapacity(machineBytes: number, cgroupBytes: number, heapBytes: number): number {
  const memoryBytes = Math.min(machineBytes, cgroupBytes || machineBytes);
  const devices = Math.min(memoryBytes / DEVICE_BYTES.memory, heapBytes / DEVICE_BYTES.heap, DEVICES.max);
  return Math.max(DEVICES.min, 1_000 * Math.floor(devices / 1_000));
}

/** How many devices this machine has the memory to track. Limits that grow with the number of devices are multiples of this value. */
export const DEVICES_MAX = deviceCapacity(totalmem(), process.constrainedMemory(), getHeapStatistics().heap_size_limit);
