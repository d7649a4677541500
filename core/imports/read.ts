import type { FileOptions, TextFile } from '../inputs/data-files/index.ts';
import type { MetricUnit } from '../inputs/data-files/units.ts';
import { liveTarget } from '../inputs/index.ts';
import { deviceId } from '../protocol/index.ts';
import { bodiesOf } from './bodies.ts';
import { csvHistory } from './csv-history.ts';
import { type LayoutOptions, laidOut } from './influx-layout.ts';
import { InfluxMapping } from './influx-mapping.ts';
import { ImportKinds } from './kinds.ts';
import { type MeterOptions, MeterRows } from './meter-rows.ts';
import { ownPieces } from './own-export.ts';
import { openOwnExport } from './own-records.ts';
import { formatOf, type ImportFormat, pointLines, TimestampScaler } from './sources.ts';

export type ReadOptions = FileOptions & LayoutOptions & MeterOptions & { format?: ImportFormat; kind?: string[] };

/** Converts a file to line protocol. The other results are complete once `pieces` has ended. Throws FILE_INVALID. */
export async function readImport(file: TextFile, options: ReadOptions, ownSite: string, timeZone: string) {
  const { report } = file;
  if (/\.parquet$/i.test(report.name)) throw report.error('this is Parquet; export CSV or NDJSON instead');
  const own = await openOwnExport(file, options);
  const format = own?.format ?? options.format ?? (await formatOf(file));
  const units: MetricUnit[] = [];
  const scaler = new TimestampScaler(report, options.precision);
  const devices = new Set<string>();
  const site = deviceId(options.site ?? ownSite);
  const series = new InfluxMapping(options, site, report);
  const kinds = new ImportKinds(options.kind ?? [], report);
  const isInstant = kinds.given.length > 0 && kinds.given.every(({ kind }) => kind !== 'amount');
  const meters = new MeterRows({ site, report, kinds, units, options });
  const pieces = kinds.watch(
    own
      ? ownPieces(own, options, { site, report, devices, units })
      : format === 'csv'
        ? bodiesOf(
            pointLines(
              csvHistory(
                file,
                { ...options, isInstant, liveTarget: options.keepNames ? undefined : liveTarget },
                timeZone,
                meters,
              ),
              { site, report, devices },
            ),
          )
        : laidOut(file, options, scaler, series),
  );
  return { format, scaler, devices, series, kinds, units, meters, pieces };
}
