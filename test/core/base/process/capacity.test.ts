import { expect, it } from 'vitest';
import { deviceCapacity } from '../../../../core/base/process/capacity.ts';

const GIB = 2 ** 30;

it.each([
  ['a small board', GIB / 4, 0, GIB / 8, 20_000],
  ['a machine without a cgroup', 2 * GIB, 0, 2 * GIB, 85_000],
  ['an unlimited cgroup', 2 * GIB, 2 ** 64, 2 * GIB, 85_000],
  ['a container on a large machine', 64 * GIB, GIB, 4 * GIB, 42_000],
  ['a small V8 heap', 64 * GIB, 0, GIB / 2, 33_000],
  ['a large machine', 64 * GIB, 0, 4 * GIB, 250_000],
])('sizes the device limit for %s', (_name, machineBytes, cgroupBytes, heapBytes, devices) => {
  expect(deviceCapacity(machineBytes, cgroupBytes, heapBytes)).toBe(devices);
});
