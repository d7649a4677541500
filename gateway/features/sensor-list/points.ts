import type { OutputDescriptor } from '../../../core/clients/store-client/index.ts';
import type { Tariff } from '../../../core/history/index.ts';
import { MEASUREMENTS, type Point } from '../../../core/protocol/index.ts';
import { clausesOf, startOf } from './clauses.ts';
import type { Sensor } from './sensors.ts';

/** Prefixes the field names, since a field named like any measurement's tag would break statements such as `DELETE WHERE device = 'x'`. */
const prefixed = (fields: Point['fields']): Point['fields'] =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [`list_${name}`, value]));

/**
 * The points for one version of a site's sensor list; `since` is its time in Unix seconds. The last point marks the version as complete,
 * and dashboards read only the newest complete one. With InfluxQL all points share one series, so that the list does not use up the store's
 * series limit.
 */
export function sensorPoints(
  site: string,
  sensors: Sensor[],
  since: number,
  output: OutputDescriptor,
  tariff?: Tariff,
): Point[] {
  const hasStrings = output.language !== 'metricsql';
  // How many days dashboards look back for the last value of an on/off state. InfluxDB 3 Core refuses queries of more than three days.
  const heldDays = hasStrings && !output.hasRollups ? 2 : 30;
  const changed = Map.groupBy(
    sensors.filter(({ start }) => start).sort((one, other) => other.start!.seconds - one.start!.seconds),
    ({ metric }) => metric,
  );
  const rows = sensors
    .filter(({ metric }) => hasStrings || !metric.endsWith('_text'))
    .map(
      (
        { scale, shift, row, unit, isState, isEvent, isLive, start, symbol, rescaled, ...names },
        at,
      ): Pick<Point, 'tags' | 'fields'> => {
        const { device, label, metric, title } = names;
        const [unitText, namesakes] = [start?.text ?? unit, changed.get(metric)];
        const starts = start && {
          start: start.seconds,
          ...(hasStrings && { start_choice: `${start.seconds}~~${start.text}` }),
        };
        const texts = {
          ...names,
          sensor: row === 0 ? '-' : title,
          held: String(isState ? heldDays : 0),
          // Options for Grafana's drop-down lists, as `VALUE~~DISPLAYED TEXT`.
          device_choice: `${device}~~${label === device ? label : `${label} (${device})`}`,
          metric_choice: `${metric}~~${unitText === '' ? title : `${title} (${unitText})`}`,
          // The row of the device that most recently changed this metric's unit lists all devices that have changed it.
          ...(namesakes?.[0]?.device === device && { changed: startOf(namesakes).changed }),
        };
        // Extra fields for the views in store/influxql/views/. Those convert a sensor's unit only if it has a `quantity`.
        const forViews = output.isEmbedded && {
          symbol,
          ...(names.quantity === '-' ? { scale: 1, shift: 0 } : { scale, shift }),
          ...(rescaled && { rescaled: JSON.stringify(rescaled) }),
          ...(at === 0 && tariff && { tariff: JSON.stringify(tariff) }),
        };
        return hasStrings
          ? {
              tags: { site },
              fields: { ...texts, row, live: Number(isLive), ...(isEvent && { event: 1 }), ...starts, ...forViews },
            }
          : {
              tags: { ...texts, site, row: String(row) },
              fields: { since, scale, shift, live: Number(isLive), ...starts },
            };
      },
    );
  const end = { tags: { site }, fields: { version: since, ...(hasStrings && clausesOf(site, sensors, heldDays)) } };
  return [...rows, end].map((point, at) => ({
    tags: point.tags,
    fields: hasStrings ? prefixed(point.fields) : point.fields,
    measurement: MEASUREMENTS.sensors,
    timeNs: BigInt(since) * 1_000_000_000n + BigInt(hasStrings ? at : 0),
  }));
}
