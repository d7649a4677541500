import { type MetricValue, storedMetrics } from '../../../../core/protocol/index.ts';
import { DeviceRegistry, type RegistryListener } from '../../../../gateway/devices/registry/index.ts';
import { ReadingBatch, SeriesTable } from '../../../../gateway/series/index.ts';

export interface NoteOptions {
  device?: string;
  atMs?: number;
  flags?: number;
  unavailable?: string[] | undefined;
  texts?: Record<string, string> | undefined;
}

/** A registry, and a function that feeds it one reading as the decoder does. */
export function liveRegistry(listener?: RegistryListener, devicesMax?: number) {
  const table = new SeriesTable();
  const registry = new DeviceRegistry(table, listener, devicesMax);
  const note = (values: Record<string, MetricValue>, options: NoteOptions = {}): void => {
    const { device = 'd1', atMs = 1, flags = 0, unavailable, texts } = options;
    const metrics = storedMetrics({ metrics: values, unavailable, texts });
    const shape = table.rowOf('home', device).shapeOf(metrics, Object.keys(values).length, unavailable);
    const reading = { site: 'home', device, boot: undefined, seq: undefined, tsMs: atMs, metrics };
    const batch = new ReadingBatch();
    batch.append(shape, { ...reading, timeQuality: 'sync' }, atMs, flags);
    registry.noteBatch(batch, 0, 1);
  };
  return { table, registry, note };
}
