import { VirtualClock } from '../../../core/base/time/index.ts';
import {
  type Engine,
  type EngineLimits,
  type EngineOptions,
  type FieldValue,
  openEngine,
} from '../../../store/engine/index.ts';
import { perform } from '../../../store/engine/maintenance/index.ts';

export const LIMITS: EngineLimits = {
  seriesMax: 1_000,
  newSeriesPerHourMax: 1_000,
  fieldsPerMeasurementMax: 10,
  malformedReportedMax: 3,
  writeQueueBytesMax: 1_000_000,
  bodyBytesMax: 1_000_000,
  headBytesMax: 10_000_000,
  cacheBytesMax: 100_000,
};

/** An engine that flushes and merges in the test's own thread. */
export function openHere(dataDir: string, options: Partial<EngineOptions> = {}): Promise<Engine> {
  return openEngine({
    dataDir,
    clock: new VirtualClock(),
    limits: LIMITS,
    helper: () => ({ run: perform, close: async () => {}, abandon: async () => {} }),
    ...options,
  });
}

/** Values by series, timestamp and field. */
export type Model = Map<string, Map<bigint, Record<string, FieldValue>>>;

/** Everything that a database's default policy holds, read page by page. */
export function contentsOf(engine: Engine, descending = false, rowsMax = 1_000): Model {
  const model: Model = new Map();
  for (const found of engine.database('db')?.defaultPolicy?.measurements() ?? []) {
    const fields = [...found.fields.values()];
    for (const series of found.series()) {
      const points = new Map<bigint, Record<string, FieldValue>>();
      model.set(series.key, points);
      let [fromNs, toNs] = [-(2n ** 62n), 2n ** 62n];
      let last: bigint | undefined;
      for (;;) {
        const rows = found.page(series, fields, { fromNs, toNs, descending, rowsMax });
        for (const [time, ...values] of rows) {
          if (last !== undefined && (descending ? time >= last : time <= last))
            throw new Error(`${time} after ${last}`);
          last = time;
          const point: Record<string, FieldValue> = {};
          fields.forEach(({ name }, at) => {
            if (values[at] !== null) point[name] = values[at] as FieldValue;
          });
          points.set(time, point);
        }
        if (rows.length === 0 || last === undefined) break;
        if (descending) toNs = last - 1n;
        else fromNs = last + 1n;
      }
    }
  }
  return model;
}
