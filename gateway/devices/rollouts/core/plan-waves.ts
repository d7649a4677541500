import { createHash } from 'node:crypto';

/** Cumulative device counts per wave, strictly increasing and ending with all devices. A small fleet gets fewer waves. */
export function planWaves(devices: number, wanted: readonly { share?: number; count?: number }[]): number[] {
  const waves: number[] = [];
  for (const { share, count } of [...wanted, { share: 1 }]) {
    const told = Math.min(devices, Math.max(1, count ?? Math.ceil((share ?? 1) * devices)));
    if (told > (waves.at(-1) ?? 0)) waves.push(told);
  }
  return waves;
}

/**
 * Orders devices by a seeded shuffle, so that waves do not correlate with location. Those in `first` come first; offline devices
 * come last, since they give no feedback.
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
