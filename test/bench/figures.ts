/** The ratio of our median to the peer's, and the range of the per-round ratios. */
export interface Ratio {
  median: number;
  min: number;
  max: number;
}

/** One result, in the format that all benchmarks print with --json. */
export interface Figure {
  name: string;
  value: number;
  unit: string;
  goal: string;
  ok: boolean;
  /** The peer's value. */
  peer: number;
  /** Null when the peer's value is 0. */
  ratio: Ratio | null;
}

/** `ours` and `peers` hold the rounds in the same order, and `statistic` reduces rounds to one value. Null if a peer value is 0. */
export function ratioOf<Round>(
  ours: readonly Round[],
  peers: readonly Round[],
  statistic: (rounds: readonly Round[]) => number,
): Ratio | null {
  const peerValues = peers.map((peer) => statistic([peer]));
  if (peerValues.includes(0)) return null;
  const rounds = ours.map((own, at) => statistic([own]) / (peerValues[at] as number));
  return {
    median: rounded(statistic(ours) / statistic(peers), 3),
    min: rounded(Math.min(...rounds), 3),
    max: rounded(Math.max(...rounds), 3),
  };
}

export function median(values: readonly number[]): number {
  if (values.length === 0) throw new RangeError('No value has no median.');
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] as number;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] as number) + upper) / 2;
}

/** Nearest-rank percentile. `part` is in (0, 1]. */
export function percentile(values: readonly number[], part: number): number {
  if (values.length === 0) throw new RangeError('No value has no percentile.');
  return values.toSorted((a, b) => a - b)[Math.ceil(values.length * part) - 1] as number;
}

export function rounded(value: number, digits: number): number {
  return Number(value.toFixed(digits));
}
