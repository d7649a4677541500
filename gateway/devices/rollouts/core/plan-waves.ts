import { createHash } from 'node:crypto';

/**
 * How many devices have been told after each wave: shares and numbers of all, in growing order, and all of them at last. At least one more with
 * each wave, so that a small fleet has fewer.
 */
export function planWaves(devices: number, wanted: readonly { share?: number; count?: number }[]): number[] {
  const waves: number[] = [];
  for (const { share, count } of [...wanted, { share: 1 }]) {
    const told = Math.min(devices, Math.max(1, count ?? Math.ceil((share ?? 1) * devices)));
    if (told > (waves.at(-1) ?? 0)) waves.push(told);
  }
  return waves;
}

/**
 * In an order that depends on nothing that devices have in common, such as their room; `first` in front, and those that are offline at the end,
 * since they would tell nothing.
 */
export function shuffled(
  devices: readonly string[],
  { first, isOffline, seed }: { first: readonly string[]; isOffline: (device: string) => boolean; seed: string },
): string[] {
  const rank = (device: string): string =>
    `${Number(isOffline(device))} ${createHash('sha256').update(`${seed} ${device}`).digest('hex')}`;
  const others = devices.filter((device) => !first.includes(device)).map((device) => ({ device, rank: rank(device) }));
  return [...first, ...others.sort((one, other) => (one.rank < other.rank ? -1 : 1)).map(({ device }) => device)];
}
