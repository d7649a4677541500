import { type Clock, systemClock } from '../../../core/base/time/index.ts';
import { createInputs, inputsSchema } from '../../../core/inputs/index.ts';
import { type ClockEra, FeedMessages, ReadingPoint, shardOf } from '../../../core/protocol/index.ts';
import type { SharedState } from '../../../gateway/cluster/crdt/index.ts';
import { DeviceRegistry } from '../../../gateway/devices/registry/index.ts';
import { Calibration, MetricSettings } from '../../../gateway/metrics/index.ts';
import { DedupIndex } from '../../../gateway/pipeline/accounting/index.ts';
import { Decoder } from '../../../gateway/pipeline/ingest/decoder.ts';
import { keyOf, type ShardProgress } from '../../../gateway/pipeline/ingest/index.ts';
import { SeriesTable, type Stage } from '../../../gateway/series/index.ts';

export const NOW_MS = Date.UTC(2026, 2, 8);

/** Metric settings on a clock that stands at `time.nowMs`, and whose timers fire at once. */
export function settingsOf(shared: SharedState, time = { nowMs: NOW_MS }): MetricSettings {
  const clock: Clock = { ...systemClock, monotonicMs: () => 0, setTimer: (_ms, run) => systemClock.setTimer(0, run) };
  return new MetricSettings({ shared, clock, nowMs: () => time.nowMs, isAlone: () => false });
}

export type Message = [payload: string, receivedMs: number, topic?: string];

/** A gateway's decoder with the calibration stage. Tracing turns the plans off. */
export function pipeline(
  settings: MetricSettings,
  { isTracing = false, eras = [] as ClockEra[], stages = [] as Stage[] } = {},
) {
  const [table, dedupIndex] = [new SeriesTable(), new DedupIndex()];
  const registry = new DeviceRegistry(table);
  const counts = { stored: 0, plain: 0, duplicates: 0, rejected: 0, dropped: 0, lost: 0, overwritten: 0, uncertain: 0 };
  const shards = Array(64).fill({ counts, replayEnd: 0, inheritedEnd: 0 }) as ShardProgress[];
  const calls = { general: 0 };
  const decoder = new Decoder({
    table,
    dedupIndex,
    observer: { isTracing, decoded: () => {}, buffered: () => {} },
    decoding: {
      site: 'home',
      timeZone: 'UTC',
      trustedAccounts: ['admin'],
      inputs: createInputs(inputsSchema.parse({})),
    },
    stages: [new Calibration(() => settings), ...stages],
    registry: {
      noteUpdate: () => calls.general++,
      noteAvailability: () => {},
      noteMeta: () => {},
      remove: () => {},
      noteBatch: (...range) => registry.noteBatch(...range),
    },
  });
  let offset = 0;
  const decode = (...list: Message[]) => {
    const messages = FeedMessages.of(
      list.map(([payload, receivedMs, topic = 'mesh/v1/home/d/state']) => ({
        shard: shardOf('home', 'd'),
        offset: offset++,
        sequence: offset,
        receivedMs,
        isClockSynced: true,
        eraTag: eras[0]?.tag,
        account: 'admin',
        topic,
        payload: Buffer.from(payload),
      })),
    );
    const { batch } = decoder.decodeFetched({ origin: 'b', messages, eras, shards, backlogEndMs: 0 }, Infinity);
    const readings = batch.shapes.map((_, index) => batch.reading(index));
    for (const key of readings.flatMap((reading) => keyOf(reading) ?? [])) dedupIndex.take(key);
    const fields = readings.map((reading) => {
      const { tq: _tq, seq: _seq, boot: _boot, ...rest } = new ReadingPoint(reading).fields;
      return rest;
    });
    return { batch, fields };
  };
  return { decode, registry, counts, calls };
}
