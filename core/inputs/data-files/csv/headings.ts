import { isConvertible, standardUnit } from '../../../protocol/payload/units.ts';
import { isUnit } from './numbers.ts';

/** Headings with a special meaning, normalized by `keyOf`, the likeliest first. */
export const HEADINGS = {
  time: 'time timestamp datetime ts lastchanged lastupdated createdat receivedat recordedat date unixtime epoch messdatum zeitstempel datumzeit datum zeit uhrzeit fecha hora heure 时间 日時 время дата horodate startdatum'.split(
    ' ',
  ),
  device: 'device deviceid devicename sensorid stationid stationsid station nodeid moteid'.split(' '),
  metric: 'entityid statisticid field series metric valuetype parameter variable'.split(' '),
  value: ['value', 'state'],
  /** These headings mark the value column only if another column names the metric. */
  amount: 'volume reading usage consumption amount result val wert messwert verbrauch valeur valor waarde'.split(' '),
  unit: 'unit units unitofmeasurement uom einheit unité unidad eenheid'.split(' '),
  year: ['year', 'yyyy', 'yy', 'yr'],
} as const;

/** Words in the heading of an interval's end. */
export const END =
  /(?<![a-z])(?:to|until|bis|tot|till?|fine?|hasta|do|au)(?:date|time|dato)?(?![a-z])|(?<![a-z])(?:ei?nd|stop|slut|loppu)|(?:period|interval)end/i;

const STATISTIC =
  /^(?:value)?(?:m(?:in|ax)(?:imum)?|mean|avg|average|median|mittel|first|last|low|high|sum|value)(?:value|wert)?$/;

/** The columns with several figures of one quantity, which share the unit in the row's unit column. */
export function statisticColumns(headings: readonly string[]): number[] {
  const keys = headings.map(keyOf);
  // Beside `sum`, `state` is a meter's reading, as in Home Assistant's statistics. Elsewhere it is mostly a status.
  const hasSum = keys.includes('sum');
  return [...keys.keys()].filter((at) => STATISTIC.test(keys[at] as string) || (hasSum && keys[at] === 'state'));
}

/** A heading without case, punctuation, unit and time zone. */
export function keyOf(heading: string): string {
  return heading.toLowerCase().replace(/[([].*|(?<=.)(?:utc|gmt|local)[\d:+ -]*$|_[mun]?s$|[^\p{L}\p{N}]/gu, '');
}

/** Returns the index of the heading that matches the earliest of `keys`. */
export function findColumn(headings: readonly string[], keys: readonly string[]): number | undefined {
  const present = headings.map(keyOf);
  return keys.map((key) => present.indexOf(key)).find((column) => column >= 0);
}

/** Whether these are the headings of `lattice data export`. */
export function isOwnExport(headings: readonly string[]): boolean {
  return /^time,device,metric,.*,time_utc(?:,|$)/.test(headings.join());
}

/** Whether a row is the header of a table from InfluxDB 2. */
export function isFluxHeader(cells: readonly string[]): boolean {
  return cells.includes('result') && cells.includes('table');
}

/** Whether a row is an InfluxDB 2 annotation, such as `#datatype`, which precedes a table's header. */
export function isAnnotation(cells: readonly string[]): boolean {
  return /^#(?:group|datatype|default)(?:,|$)/.test(cells[0] ?? '');
}

/** The column that the user named, exactly or else loosely. */
export function namedColumn(headings: readonly string[], name: string): number | undefined {
  return headings.includes(name) ? headings.indexOf(name) : findColumn(headings, [keyOf(name)].filter(Boolean));
}

/** Splits `Temperature (°C)`, `Power [kW]` or `Temp, °F`. The unit is empty if there is none. */
export function splitUnit(written: string): { quantity: string; unit: string } {
  const heading = written.replace(/\bk W(h?)\b/i, 'kW$1');
  const bracketed = /^(.{1,100}?)[ _]?[([](.{1,20})[)\]]$/.exec(heading);
  const [, quantity = '', unit = ''] =
    bracketed ?? /^(.{1,100}?)(?:,| in| \/)? (?![A-Z]$)(\S{1,12})$/.exec(heading) ?? [];
  // Only brackets make a looser spelling a unit, since a heading's last word may be anything. `(In)` is a place or a
  // direction, and a temperature's `(Grad)` is no angle.
  if (bracketed && !/^(?:.|in|grad)$/i.test(unit) && !isUnit(unit) && isConvertible(standardUnit(unit)))
    return { quantity, unit: standardUnit(unit) };
  return isUnit(unit) ? { quantity, unit: unit.replace('º', '°').normalize('NFKC') } : { quantity: heading, unit: '' };
}
