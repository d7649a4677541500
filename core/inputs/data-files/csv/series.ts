import { standardUnit } from '../../../protocol/index.ts';
import { mapSeries } from '../influx-series.ts';
import type { FileOptions } from '../options.ts';
import { recognize } from '../quantities.ts';
import { firstSpellings } from '../spellings.ts';
import type { Columns } from './columns.ts';
import { cellAt } from './records.ts';

export interface Series {
  /** The device name; empty if the file has no device column. */
  device: string;
  /** Empty unless a column names the metric. */
  metric: string;
  /** Unique for a device and metric. */
  key: string;
  /** The unit; empty if the series states none. */
  unit: string;
  /** Whether the series is an attribute of a Home Assistant entity rather than a reading. */
  isAttribute?: boolean;
  /** The metric's name if another series has taken `metric`. */
  source?: string;
}

const WHOLE_TABLE: Series = { device: '', metric: '', key: '', unit: '' };

/** Returns a function that maps a row to its series. It caches every series, so the caller must limit their number. */
export function seriesReader(
  headings: readonly string[],
  columns: Columns,
  options: FileOptions,
): (cells: readonly string[]) => Series {
  const { device, metric, influxTags } = columns;
  const identity = [...device, ...metric, ...(influxTags ?? [])];
  if (identity.length === 0) return () => WHOLE_TABLE;
  const known = new Map<string, Series>();
  const taken = new Set<string>();
  const spelled = firstSpellings();
  return (cells) => {
    let key = cellAt(cells, identity[0]);
    for (let at = 1; at < identity.length; at++) key += `\n${cellAt(cells, identity[at])}`;
    const found = known.get(key) ?? known.get(key.normalize());
    if (found !== undefined) return found;
    const series = { key, ...(influxTags ? influxSeries : plainSeries)(cells, headings, columns, options) };
    [series.device, series.metric] = [spelled(series.device), spelled(series.metric)];
    if (taken.has(`${series.device}\n${series.metric}`)) series.metric = series.source ?? series.metric;
    // If different labels map to one device and metric (two hosts with one topic), name the device after all the labels.
    for (const among of [influxTags ?? [], identity])
      if (taken.has(`${series.device}\n${series.metric}`))
        series.device = among.map((at) => cells[at]).join('.') || series.device;
    taken.add(`${series.device}\n${series.metric}`);
    known.set(key, series).set(key.normalize(), series);
    return series;
  };
}

function plainSeries(cells: readonly string[], headings: readonly string[], columns: Columns): Omit<Series, 'key'> {
  // An InfluxDB 1 export has all tags in one column (`host=pi,room=hall`); join their values with dots.
  const label = (at: number): string =>
    headings[at] === 'tags'
      ? cellAt(cells, at).replace(/(^|,)[^=,]+=/g, (_, comma) => comma && '.')
      : cellAt(cells, at);
  const join = (among: number[]): string => among.map(label).filter(Boolean).join('.');
  const name = join(columns.metric.filter((at) => at !== columns.unit));
  const unit = columns.metric.includes(columns.unit ?? -1) ? standardUnit(cellAt(cells, columns.unit)) : undefined;
  const metric = unit === undefined ? name : `${name || cellAt(headings, columns.value)}${unit && ` (${unit})`}`;
  // Use the known metric name if there is one, so that sensors in °C and in °F share it.
  return { device: join(columns.device), metric: (unit && recognize(metric)?.metric) || metric, unit: '' };
}

function influxSeries(
  cells: readonly string[],
  headings: readonly string[],
  columns: Columns,
  { liveTarget }: FileOptions,
): Omit<Series, 'key'> {
  const tags = new Map(columns.influxTags?.flatMap((at) => (cells[at] ? [[cellAt(headings, at), cells[at]]] : [])));
  const [measurement = '', field] = [tags.get('_measurement'), cellAt(cells, columns.metric[0])];
  tags.delete('_measurement');
  const deviceTags = columns.device.map((at) => cellAt(headings, at));
  const target = mapSeries({ measurement, tags, field }, { deviceTags });
  const live = liveTarget?.({ measurement, tags, field }, Number(cellAt(cells, columns.value)) || undefined);
  if (live !== undefined) return { ...live, device: deviceTags.length > 0 ? target.device : live.device };
  // Treat a Home Assistant entity as a metric rather than a device, as in Home Assistant's own CSV export.
  const entity = tags.has('domain') && deviceTags.length === 0 ? tags.get('entity_id') : undefined;
  return entity === undefined
    ? target
    : { ...target, device: '', metric: field === 'value' ? entity : `${entity}.${field}` };
}
