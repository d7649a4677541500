import { inSlices } from '../../../core/base/structures/index.ts';
import { formatSeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import { VIEWS } from '../../../core/protocol/index.ts';
import type { Series } from '../../engine/index.ts';
import type { Reader } from '../reader.ts';
import { BYTES } from '../sizes.ts';
import type { Facts } from './sensor-list.ts';

/** The tag keys of every view. Only `lattice_usage` also has `currency`. */
const TAGS = [
  'device',
  'kind',
  'label',
  'live',
  'location',
  'metric',
  'quantity',
  'sensor',
  'site',
  'title',
  'unit',
] as const;
type Tag = (typeof TAGS)[number] | 'currency';

export const tagKeysOf = (view: string): readonly Tag[] => (view === VIEWS.usage ? ['currency', ...TAGS] : TAGS);

type Described = Facts & { currency?: string };
export type SeriesOf<T> = Series & { sensor: T };

/** A weak cache of recently built series lists, so that the queries of a dashboard's panels can share one list. */
let recent: WeakRef<{ view: string; sensors: readonly Described[]; series: Promise<Series[]> }>[] = [];
const RECENT_MAX = 8;
/** Protects an entry of `recent` from garbage collection for as long as a statement references its series. */
const inUse = new WeakMap<Series[], object>();

/**
 * Returns a series for each sensor. Pass only the sensors that the user may see: a display name gets a suffix if another sensor has the
 * same name, so a suffix could reveal a hidden sensor.
 */
export async function seriesOf(view: string, sensors: readonly Described[], reader: Reader): Promise<Series[]> {
  const isSame = (others: readonly Described[]) =>
    others.length === sensors.length && others.every((one, at) => one === sensors[at]);
  const known = recent.map((each) => each.deref()).find((each) => each?.view === view && isSame(each.sensors));
  if (known) return known.series;
  reader.hold(sensors.length * BYTES.group);
  const entry = { view, sensors, series: build(view, sensors) };
  recent = [new WeakRef(entry), ...recent].slice(0, RECENT_MAX);
  inUse.set(await entry.series, entry);
  return entry.series;
}

async function build(view: string, sensors: readonly Described[]): Promise<Series[]> {
  const [names, all] = [displayNames(sensors), [] as Series[]];
  for await (const slice of inSlices(sensors))
    for (const sensor of slice) all.push(new SensorSeries(view, all.length, sensor, names[all.length] as string));
  return all;
}

class SensorSeries implements Series {
  readonly id: number;
  readonly tags: Map<string, string>;
  readonly sensor: Described;
  readonly #view: string;
  #key: string | undefined;

  constructor(view: string, id: number, sensor: Described, name: string) {
    [this.#view, this.id, this.sensor] = [view, id, sensor];
    this.tags = new Map<Tag, string>(sensor.currency === undefined ? [] : [['currency', sensor.currency]])
      .set('device', sensor.device)
      .set('kind', sensor.isEvent ? 'event' : sensor.isState ? 'state' : 'number')
      .set('label', sensor.label)
      .set('live', String(sensor.isLive))
      .set('location', sensor.location)
      .set('metric', sensor.metric)
      .set('quantity', sensor.quantity)
      .set('sensor', name)
      .set('site', sensor.site || '-')
      .set('title', sensor.title)
      .set('unit', sensor.unit || '-');
  }

  get key(): string {
    this.#key ??= formatSeriesKey({ measurement: this.#view, tags: this.tags });
    return this.#key;
  }
}

/**
 * Returns a display name for each sensor: its label, extended as needed to distinguish it from other sensors that measure the same
 * quantity, such as temperature.
 */
function displayNames(sensors: readonly Described[]): string[] {
  const named = sensors.map((sensor) => ({ sensor, name: sensor.label }));
  const siblings = Map.groupBy(named, ({ sensor }) => `${sensor.site}\n${sensor.device}\n${sensor.quantity}`);
  for (const some of siblings.values())
    for (const one of some)
      if (some.length > 1 || ['-', 'door'].includes(one.sensor.quantity)) one.name += `: ${one.sensor.title}`;
  // Repeat until nothing changes, since a lengthened name may collide with another sensor's label.
  for (let isChanged = true; isChanged;) {
    isChanged = false;
    for (const some of Map.groupBy(named, ({ sensor, name }) => `${sensor.quantity}\n${name}`).values()) {
      if (some.length === 1) continue;
      const tag = DISTINCTIONS.find((key) => some.some(({ sensor }) => sensor[key] !== some[0]?.sensor[key]));
      if (tag === undefined) continue;
      for (const one of some) one.name += ` (${one.sensor[tag]})`;
      isChanged = true;
    }
  }
  return named.map(({ name }) => name);
}

const DISTINCTIONS = ['site', 'device', 'metric', 'unit'] as const;
