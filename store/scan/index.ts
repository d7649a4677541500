/*
 * Reads one page of a device's numeric values directly from the engine's columns, bypassing InfluxQL. The read is synchronous, so no write
 * can interleave with it; pages are kept small so as not to block the event loop for long.
 */

import { type ScanPage, type ScanRequest, STEP_PARTS } from '../../core/clients/store-client/index.ts';
import { MEASUREMENTS, rollupField } from '../../core/protocol/index.ts';
import type { Engine, Measurement, Series } from '../engine/index.ts';
import { partsOf, seriesWithTag } from '../influxql/index.ts';
import { PageBuilder } from './page-builder.ts';

const NS_PER_MS = 1_000_000n;

/**
 * Finds the measurement and series to scan; either is absent if nothing is stored. Returns undefined if the caller must use InfluxQL: for
 * text, booleans, a device with several series, an unknown database, or a measurement that may have been lost with a damaged file.
 */
export function scanTargetOf(
  engine: Engine,
  { database: name, level, site, device, fields }: ScanRequest,
): { measurement?: Measurement; series?: Series | undefined } | undefined {
  const database = engine.database(name);
  const measurement = (level ? database?.policy(level) : database?.defaultPolicy)?.measurement(MEASUREMENTS.reading);
  if (measurement === undefined) return database && engine.damage.losses().length === 0 ? {} : undefined;
  const found = seriesWithTag(measurement.series(), 'device', device).filter(({ tags }) => tags.get('site') === site);
  const isNumeric = fields.every((field) => /float|integer/.test(measurement.fields.get(field)?.type ?? 'float'));
  return isNumeric && found.length <= 1 ? { measurement, series: found[0] } : undefined;
}

/** Reads one page of a device's numeric values directly from storage. Returns undefined if only an InfluxQL query can serve the request. */
export function scan(engine: Engine, request: ScanRequest): ScanPage | undefined {
  const target = scanTargetOf(engine, request);
  if (target === undefined) return undefined;
  const { measurement, series } = target;
  const range = { fromNs: BigInt(request.fromMs) * NS_PER_MS, toNs: BigInt(request.toMs) * NS_PER_MS - 1n };
  const page = new PageBuilder(request);
  const [field, { stepMs, level }] = [measurement?.fields.get(request.fields[0] as string), request];
  if (measurement && series) {
    // Use only hourly rollups as a shortcut. For most sensors, minute rollups are no cheaper to read than the raw readings.
    const hourly = { rollups: () => measurement.rollups().filter((rollup) => rollup.level === '1h') };
    const grid = { lengthNs: BigInt(stepMs ?? 1) * NS_PER_MS, offsetNs: 0n };
    const parts = field && !level ? partsOf(hourly, [{ name: 'last', field, size: 0 }], range, grid) : undefined;
    for (const { rollup, ...part } of parts ?? [{ ...range, rollup: undefined }]) {
      const source = rollup?.measurement ?? measurement;
      const names = rollup && field ? STEP_PARTS.map((each) => rollupField(field.name, each)) : request.fields;
      const [own, ids] = [source.find(series.key), names.map((name) => source.fields.get(name)?.id)];
      if (!own || page.nextMs !== undefined || ids.every((id) => id === undefined)) continue;
      for (const run of source.runs(own, { ...part, descending: false })) {
        if (!page.add(run, ids)) return undefined;
        if (page.nextMs !== undefined) break;
      }
    }
    if (parts?.find(({ rollup }) => rollup)?.rollup?.isOutdated()) return scan(engine, request);
  }
  const warnings = measurement?.warnings?.(range, series ? [series] : []) ?? [];
  return { columns: page.columns(), nextMs: page.nextMs, rowsRead: page.rowsRead, warnings };
}
