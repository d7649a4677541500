import { queryStore } from '../../../cli/clients/store-query.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { percentile, rounded } from '../figures.ts';
import type { Generator } from './generator.ts';
import { nanoseconds, Observer, type Sighting } from './observer.ts';
import type { Store } from './side.ts';

/** A stored reading may be this old, at the 99th percentile. */
export const LATENCY_MS_MAX = 1_000;
/** Where the median of the last third is later than that of the first by more, a queue grows, and the rate would not hold for long. */
const GROWTH_MS_MAX = 250;
/** Readings of observed devices a second that are enough for a percentile; more would cost the store more than they tell. */
const OBSERVED_PER_SECOND = 200;
const OBSERVED = { min: 8, max: 50 };
/** Between the order and the first reading. */
const LEAD_MS = 100;
const POLL_MS = 250;

export interface Extent {
  warmUpMs: number;
  measureMs: number;
  /** What is not in the store when it has had nothing new for so long counts as missing. */
  quietMs: number;
}

/** What came of one rate. */
export interface Trial {
  perSecond: number;
  isHeld: boolean;
  acknowledged: number;
  stored: number;
  p50Ms: number;
  p99Ms: number;
}

/** Publishes at a rate, and looks at what the store shows meanwhile and has in the end. Resolves once nothing is on its way any more. */
export async function tryRate(
  to: Store,
  generator: Generator,
  devices: readonly string[],
  perSecond: number,
  { warmUpMs, measureMs, quietMs, isPlain }: Extent & { isPlain: boolean },
): Promise<Trial> {
  const startMs = Math.ceil(systemClock.wallMs()) + LEAD_MS;
  // Plain readings are timestamped by the receiver, whose clock may be slightly behind.
  const sinceMs = startMs - LEAD_MS / 2;
  const observer = new Observer(to, systemClock, observedOf(devices, perSecond), sinceMs, isPlain);
  const durationMs = warmUpMs + measureMs;
  const stretch = { boot: isPlain ? undefined : `b${startMs}`, startMs, perSecond, durationMs };
  const { sent, acknowledged } = await generator.publish(stretch);
  const stored = await settledCount(to, isPlain ? 'n' : 'seq', sinceMs, acknowledged, quietMs);
  await observer.stop();
  const sightings = observer.sightings.filter(({ tsMs }) => tsMs >= startMs + warmUpMs);
  const latencies = sightings.map(({ latencyMs }) => latencyMs);
  const isSeen = latencies.length > 0;
  const p99Ms = isSeen ? rounded(percentile(latencies, 0.99), 0) : Number.POSITIVE_INFINITY;
  const isWhole = sent === Math.round((perSecond * durationMs) / 1_000) && sent === acknowledged;
  const isSteady = isSeen && growthMs(sightings) <= GROWTH_MS_MAX;
  return {
    perSecond,
    acknowledged,
    stored,
    p99Ms,
    p50Ms: isSeen ? rounded(percentile(latencies, 0.5), 0) : Number.POSITIVE_INFINITY,
    isHeld: isWhole && stored === acknowledged && p99Ms < LATENCY_MS_MAX && isSteady,
  };
}

/** How much later the last third is than the first, by their medians, in ms. */
export function growthMs(sightings: readonly Sighting[]): number {
  const inOrder = sightings.toSorted((a, b) => a.tsMs - b.tsMs).map(({ latencyMs }) => latencyMs);
  const third = Math.ceil(inOrder.length / 3);
  return percentile(inOrder.slice(-third), 0.5) - percentile(inOrder.slice(0, third), 0.5);
}

/** So that they publish evenly in time, and are of all shards. */
function observedOf(devices: readonly string[], perSecond: number): string[] {
  const wanted = Math.round((OBSERVED_PER_SECOND * devices.length) / perSecond);
  const count = Math.min(devices.length, Math.max(OBSERVED.min, Math.min(OBSERVED.max, wanted)));
  return Array.from({ length: count }, (_, at) => devices[Math.floor((at * devices.length) / count)] as string);
}

/** How many readings since then the store has, once it has so many or no more have come for a while. */
export async function settledCount(
  to: Store,
  field: string,
  sinceMs: number,
  wanted: number,
  quietMs: number,
): Promise<number> {
  let count = -1;
  let changedMs = systemClock.monotonicMs();
  for (;;) {
    const [series] = await queryStore(
      to,
      `SELECT count("${field}") FROM "reading" WHERE time >= ${nanoseconds(sinceMs)}`,
    );
    const next = Number(series?.values[0]?.[1] ?? 0);
    const nowMs = systemClock.monotonicMs();
    if (next !== count) changedMs = nowMs;
    count = next;
    if (count >= wanted || nowMs - changedMs > quietMs) return count;
    await delay(systemClock, POLL_MS);
  }
}
