import { expect, it } from 'vitest';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import { hashOf, RecentReadings } from '../../../../gateway/pipeline/ingest/retries.ts';
import { ReadingBatch, SeriesTable } from '../../../../gateway/series/index.ts';

const NOW_MS = 1_800_000_000_000;
type Metrics = Record<string, MetricValue>;

function device() {
  const [row, recent, batch] = [new SeriesTable().rowOf('home', 'd1'), new RecentReadings(), new ReadingBatch()];
  const isNew = (metrics: Metrics, tsMs = NOW_MS, receivedMs = tsMs): boolean => {
    const reading = { site: 'home', device: 'd1', boot: undefined, seq: undefined, tsMs, metrics };
    const stamped = { ...reading, timeQuality: 'est', tieBreak: batch.count } as const;
    const index = batch.append(row.shapeOf(metrics), stamped, receivedMs, 0);
    return recent.add(batch, index, hashOf(batch, index));
  };
  return { recent, isNew };
}

it.each([
  [true, false],
  ['open', 'closed'],
  [1, 0],
])('keeps a state that returns within one timestamp: %j, %j and back', (one, other) => {
  const { isNew } = device();
  expect([one, one, other, one, one].map((state) => isNew({ state, rssi: -60 }))).toEqual([
    true,
    false,
    true,
    true,
    false,
  ]);
});

it.each<Metrics>([{}, { valve: true }, { meter: 'north' }, { errors: 0 }])(
  'recognizes the retry of two amounts with one timestamp, beside %j',
  (others) => {
    const { isNew } = device();
    expect([60, 20, 60, 20].map((litres) => isNew({ litres, ...others }))).toEqual([true, true, false, false]);
  },
);

it.each([
  { intervalMs: 60_000, lagMs: 0, kept: 2 },
  { intervalMs: 60_000, lagMs: 20_000, kept: 2 },
  { intervalMs: 1_000, lagMs: 0, kept: 11 },
  { intervalMs: 1, lagMs: 0, kept: 256 },
])('remembers only the last readings: %o', ({ intervalMs, lagMs, kept }) => {
  const { recent, isNew } = device();
  for (let at = 1; at <= 300; at++) isNew({ level: at }, NOW_MS + at * intervalMs, NOW_MS + at * intervalMs + lagMs);
  expect(recent.horizonMs).toBe(NOW_MS + (300 - kept) * intervalMs);
});
