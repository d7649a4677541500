import { formatSeriesKey } from '../../../core/line-protocol/index.ts';
import type { Series } from '../../engine/index.ts';
import type { Facts } from './sensor-list.ts';

type Described = Facts & { site: string; currency?: string };
export type SeriesOf<T> = Series & { sensor: T };

/** A series for each sensor. Pass only those that the user may see, since a name shows whether others resemble it. */
export function seriesOf<T extends Described>(view: string, sensors: readonly T[]): SeriesOf<T>[] {
  const names = displayNames(sensors);
  return sensors.map((sensor, id) => {
    const tags = new Map<string, string>(sensor.currency === undefined ? [] : [['currency', sensor.currency]])
      .set('device', sensor.device)
      .set('kind', sensor.isState ? 'state' : 'number')
      .set('label', sensor.label)
      .set('live', String(sensor.isLive))
      .set('location', sensor.location)
      .set('metric', sensor.metric)
      .set('quantity', sensor.quantity)
      .set('sensor', names[id] as string)
      .set('site', sensor.site || '-')
      .set('title', sensor.title)
      .set('unit', sensor.unit || '-');
    return {
      id,
      tags,
      sensor,
      get key() {
        return formatSeriesKey({ measurement: view, tags });
      },
    };
  });
}

/** Names that are unique within a quantity, and no longer than that requires. */
function displayNames(sensors: readonly Described[]): string[] {
  const named = sensors.map((sensor) => ({ sensor, name: sensor.label }));
  const siblings = Map.groupBy(named, ({ sensor }) => `${sensor.site}\n${sensor.device}\n${sensor.quantity}`);
  for (const some of siblings.values())
    for (const one of some)
      if (some.length > 1 || ['-', 'door'].includes(one.sensor.quantity)) one.name += `: ${one.sensor.title}`;
  // A longer name may in turn be another sensor's label.
  for (let isChanged = true; isChanged; ) {
    isChanged = false;
    for (const some of Map.groupBy(named, ({ sensor, name }) => `${sensor.quantity}\n${name}`).values()) {
      const tag = DISTINCTIONS.find((key) => some.some(({ sensor }) => sensor[key] !== some[0]?.sensor[key]));
      if (tag === undefined) continue;
      for (const one of some) one.name += ` (${one.sensor[tag]})`;
      isChanged = true;
    }
  }
  return named.map(({ name }) => name);
}

const DISTINCTIONS = ['site', 'device', 'metric', 'unit'] as const;
