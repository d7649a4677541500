import { delay, systemClock } from '../../../core/base/time/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { percentile, rounded } from '../figures.ts';
import type { Generator } from './generator.ts';
import { nanoseconds, Observer, type Sighting } from './observer.ts';
import type { Store } from './side.ts';

/** Limit on the p99 latency from device to store. */
export const LATENCY_MS_MAX = 1_000;
/**
 * If the median latency grows by more than this from the first third to the last, a queue is building and the rate is not
 * sustainable.
 */
const GROWTH_MS_MAX = 250;
/** Enough observed readings per second for a percentile, without loading the store. */
const OBSERVED_PER_SECOND = 200;
const OBSERVED = { min: 8, max: 50 };
/** Delay between the command to the generator and the first reading. */
const LEAD_MS = 100;
const POLL_MS = 250;

export interface Extent {
  warmUpMs: number;
  measureMs: number;
  /** Readings count as missing once the store has had nothing new for this long. */
  quietMs: number;
}

/** The result of one rate. */
export interface Trial {
  perSecond: number;
  isHeld: boolean;
  acknowledged: number;
  stored: number;
  p50Ms: number;
  p99Ms: number;
}

/** Publishes at a rate while observing the store, then counts the stored readings. Resolves once nothing is in flight. */
export async function tryRate(
  to: Store,
  generator: Generator,
  devices: readonly string[],
  perSecond: number,
  { warmUpMs, measureMs, quietMs, isPlain }: Extent & { isPlain: boolean },
): Promise<Trial> {
  const startMs = Math.ceil(systemClock.wallMs()) + LEAD_MS;
  // Look for readings from slightly earlier: plain ones are timestamped by the receiver, whose clock may be a little behind.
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

/** Median latency of the last third minus that of the first third, in ms. */
export function growthMs(sightings: readonly Sighting[]): number {
  const inOrder = sightings.toSorted((a, b) => a.tsMs - b.tsMs).map(({ latencyMs }) => latencyMs);
  const third = Math.ceil(inOrder.length / 3);
  return percentile(inOrder.slice(-third), 0.5) - percentile(inOrder.slice(0, third), 0.5);
}

/** Picks devices that are spread evenly in time and over the shards. */
function observedOf(devices: readonly string[], perSecond: number): string[] {
  const wanted = Math.round((OBSERVED_PER_SECOND * devices.length) / perSecond);
  const count = Math.min(devices.length, Math.max(OBSERVED.min, Math.min(OBSERVED.max, wanted)));
  return Array.from({ length: count }, (_, at) => devices[Math.floor((at * devices.length) / count)] as string);
}

/** Counts the readings since `sinceMs`, once there are `wanted` or the count has stopped growing. */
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
