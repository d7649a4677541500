import { converterOf, isConvertible, isUnitSymbol, metricOf, standardUnit } from '../../../protocol/index.ts';

type Tags = ReadonlyMap<string, string>;

export const isEntity = (tags: Tags): boolean => tags.has('domain') && tags.has('entity_id');
const isUnitText = (text: string): boolean => isConvertible(standardUnit(text)) || isUnitSymbol(text);

/** A line's tags as `mapSeries` should see them: only a unit is under a unit's key, and none is a reading. */
export function plainTags(measurement: string, sent: Tags, fields: readonly string[]): Tags {
  const metrics = [measurement, ...fields].filter((name) => metricOf(name));
  // `unit` may also name equipment, as in `unit=north`, `unit=1` or `unit=A`.
  const isUnit = (text: string): boolean =>
    /^[A-D\d]$/i.test(text) && metrics.length > 0
      ? metrics.some((name) => converterOf(name, text))
      : text !== '1' && isUnitText(text);
  const tags = new Map<string, string>();
  for (const [key, value] of sent) {
    // Telegraf's upsd has a tag for each status flag that is set.
    if (key.startsWith('status_') && value === 'true') continue;
    tags.set(/^units?$/i.test(key) && !isUnit(value) ? `${key}_name` : key, value);
  }
  // Home Assistant names the measurement after the unit.
  if (isEntity(tags) && isUnitText(measurement) && !tags.has('unit')) tags.set('unit', measurement);
  return tags;
}
