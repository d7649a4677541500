import type { Driver } from './driver.ts';

/** Root file system usage in percent, as df computes it: used / (used + available). statfs(2). */
export const readDisk: Driver = async (fs) => {
  const space = await fs.space('.');
  if (space === undefined) return [];
  const { usedBytes, availableBytes } = space;
  if (usedBytes + availableBytes === 0) return [];
  return [{ sensor: 'statfs', metric: 'disk_used', value: (100 * usedBytes) / (usedBytes + availableBytes) }];
};
