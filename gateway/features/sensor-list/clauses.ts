import { quoteIdentifier as quoted } from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS, rollupField } from '../../../core/protocol/index.ts';
import type { Sensor } from './sensors.ts';

/**
 * The most distinct fields that a Grafana chart or table query selects. Each adds a column to every device's series in a chart's result.
 */
const FIELDS_MAX = { chart: 40, table: 200 };

const isConverted = ({ scale, shift }: Sensor): boolean => scale !== 1 || shift !== 0;
const conversion = (each: Sensor): string =>
  isConverted(each) ? ` * ${each.scale.toFixed(12)} + ${each.shift.toFixed(12)}` : '';
const columnOf = (each: Sensor): string => each.metric + (isConverted(each) ? ` (from ${each.unit || '°F'})` : '');
/** A regular expression without backslashes or quotes, since Grafana inserts it into JSON unescaped. */
const anyOf = (texts: string[]): string =>
  texts.map((text) => text.replace(/[^\p{L}\d_ :-]/gu, (mark) => (mark === '.' ? '[.]' : '.'))).join('|');

/** A pattern for the devices whose sensors have changed their unit, and the time of the last change. */
export function startOf(sensors: Sensor[]): { changed: string; start: string } {
  const changed = sensors.filter(({ start }) => start);
  const seconds = changed.reduce((latest, { start }) => Math.max(latest, start?.seconds ?? 0), 0);
  return { changed: anyOf(changed.map(({ device }) => device)), start: String(seconds || '') };
}

/**
 * Builds query fragments that dashboards read into variables, since InfluxQL cannot join readings with the sensor list to choose fields.
 * `latest` has the subqueries for current values. For temperature and humidity, `QUANTITY_raw` and `QUANTITY_rollup` select the means of
 * fields that measure the quantity under another name, and `QUANTITY_not` matches the series in which such a field means something else.
 * `QUANTITY_changed` and `QUANTITY_start` are from `startOf`.
 */
export function clausesOf(site: string, sensors: Sensor[], heldDays: number): Record<string, string> {
  const namesakes = Map.groupBy(sensors, ({ metric }) => metric);
  /** Groups sensors by `keyOf`, and keeps the `max` largest groups. `others` are the sensors outside a group with the same metric name. */
  const groupsOf = (selected: Sensor[], keyOf: (sensor: Sensor) => string, max: number) =>
    [...Map.groupBy(selected, keyOf).values()]
      .sort((one, other) => other.length - one.length)
      .slice(0, max)
      .map((group) => {
        const [first, members] = [group[0] as Sensor, new Set(group)];
        return { first, group, others: namesakes.get(first.metric)?.filter((each) => !members.has(each)) ?? [] };
      });
  const shown = sensors.filter(({ quantity }) => quantity !== '-');
  const last = ({ metric }: Sensor): string => `last(${quoted(metric)})`;
  // InfluxQL cannot select a bare constant, so the row id is written as `last(...) * 0 + id`. Both columns use the same `last()`, since
  // InfluxQL returns a point's timestamp only if the query has a single selector function.
  const columns = (each: Sensor): string =>
    `${last(each)}${conversion(each)} AS "${each.quantity}", ${last(each)} * 0 + ${each.row} AS "row"`;
  const bound = ({ start }: Sensor): string => (start ? ` AND time >= ${start.seconds}s` : '');
  const latest = groupsOf(shown, (each) => columns(each) + bound(each), FIELDS_MAX.table).map(
    ({ first, group, others }) => {
      const [operator, listed] = others.length < group.length ? ['!~', others] : ['=~', group];
      const devices = `"device" ${operator} /^(${anyOf(listed.map(({ device }) => device))})$/`;
      const where = `"site" = '${site}' AND ${devices} AND time > now() - ${first.isState ? heldDays : 1}d${bound(first)}`;
      return `, (SELECT ${columns(first)} FROM ""."${MEASUREMENTS.reading}" WHERE ${where} GROUP BY "device")`;
    },
  );
  const charts = ['temperature', 'humidity'].flatMap((name) => {
    const selected = shown.filter(({ quantity, metric }) => quantity === name && metric !== name);
    const groups = groupsOf(selected, columnOf, FIELDS_MAX.chart);
    const list = (mean: (field: string) => string): string =>
      groups.map(({ first }) => `, ${mean(first.metric)}${conversion(first)} AS ${quoted(columnOf(first))}`).join('');
    const sum = (field: string, part: 'sum' | 'count'): string => `sum(${quoted(rollupField(field, part))})`;
    const excluded = [
      ...(namesakes.get(name) ?? []).flatMap(({ quantity, device }) => (quantity === name ? [] : device)),
      ...groups.flatMap(({ first, others }) => others.map(({ device }) => `${device}: ${columnOf(first)}`)),
    ];
    return [
      [`${name}_raw`, list((field) => `mean(${quoted(field)})`)],
      [`${name}_rollup`, list((field) => `${sum(field, 'sum')} / ${sum(field, 'count')}`)],
      [`${name}_not`, anyOf(excluded)],
      ...Object.entries(startOf(shown.filter(({ quantity }) => quantity === name))).map(([key, text]) => [
        `${name}_${key}`,
        text,
      ]),
    ];
  });
  return { latest: latest.join(''), ...Object.fromEntries(charts) };
}
