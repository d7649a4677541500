import { bucketStart, DAY_MS, HOUR_MS, inBuckets, type Span } from '../../../../core/base/time/index.ts';
import { applyEdits, HEADER_FIELDS, msOf, selectsField, selectsValue } from '../../../../core/history/index.ts';
import { byKey, keyOf, valuesOf } from '../../../../core/hub/history.ts';
import { MEASUREMENTS, type Point } from '../../../../core/protocol/index.ts';
import type { Archive } from '../../../archive/archive.ts';
import type { Guard } from '../readings/guard.ts';
import { deviceOf, fewNames } from './records.ts';
import type { Page, Vault } from './vault.ts';

/* Finds the readings and rollups that a change is about to remove. */

export type Edit = Parameters<Guard['beforeEdit']>[1];

export const hourOf = (point: Point): Span => [
  bucketStart(msOf(point), HOUR_MS),
  bucketStart(msOf(point), HOUR_MS) + HOUR_MS,
];
export const hourKey = (point: Point): string => `${deviceOf(point)} ${hourOf(point)[0]}`;
export const named = (point: Point, device: string): Point => ({ ...point, tags: { ...point.tags, device } });
export const only = (point: Point, isWanted: (field: string) => boolean): Point => ({
  ...point,
  fields: Object.fromEntries(Object.entries(point.fields).filter(([field]) => isWanted(field))),
});
export const extentOf = (spans: Span[]): Span => spans.reduce((a, b) => [Math.min(a[0], b[0]), Math.max(a[1], b[1])]);
export const instantOf = (point: Point): Span => [msOf(point), msOf(point) + 1];
const metricOf = (field: string): string => field.slice(0, field.lastIndexOf('_'));

/** Whether `others` have another value for one of the fields of `points`. */
export function conflicts(points: Point[], others: Point[], isNumeric: boolean): boolean {
  const values = valuesOf(points, isNumeric);
  return [...valuesOf(others, isNumeric)].some(
    ([value, [field]]) => !values.has(value) && points.some(({ fields }) => field in fields),
  );
}

/** The stored points that match one of `points` in device and time: to the millisecond by default, or within the span from `spanOf`. */
export async function storedAt(
  archive: Archive,
  points: Point[],
  {
    spanOf = instantOf,
    policy,
    onRead,
  }: { spanOf?: typeof hourOf; policy?: string; onRead?(points: number): void } = {},
): Promise<Point[]> {
  const placeOf = (point: Point): string => `${deviceOf(point)} ${spanOf(point)[0]}`;
  const [wanted, found] = [new Set(points.map(placeOf)), [] as Point[][]];
  for (const day of Map.groupBy(points, (point) => bucketStart(msOf(point), DAY_MS)).values()) {
    const [site, device, spans] = [[day[0]?.tags['site'] as string], fewNames(day.map(deviceOf)), day.map(spanOf)];
    const series = { tags: device[0] === '*' ? { site } : { site, device }, policy };
    for await (const page of archive.pages(series, extentOf(spans))) {
      if (!spans.some(([fromMs, toMs]) => fromMs < page[1] && toMs > page[0])) continue;
      const read = await archive.read(series, page);
      onRead?.(read.length);
      found.push(read.filter((point) => wanted.has(placeOf(point))));
    }
  }
  return found.flat();
}

/** Yields undo pages for these hourly rollups, and for the same fields of the minute rollups in those hours. */
export async function* rollupPages(archive: Archive, hours: Point[], isBacked: boolean): AsyncGenerator<Page> {
  for (let at = 0; at < hours.length; at += 48) {
    const part = new Map(hours.slice(at, at + 48).map((hour) => [hourKey(hour), hour]));
    const minutes = await storedAt(archive, [...part.values()], { spanOf: hourOf, policy: '1m' });
    const before = minutes.map((one) => only(one, (field) => part.get(hourKey(one))?.fields[field] !== undefined));
    yield { policy: '1m', before, isBacked };
    yield { policy: '1h', before: [...part.values()], isBacked };
  }
}

/**
 * Yields undo pages for everything that an edit will change. They include the rollups that an undo could not recompute: those whose
 * readings are gone or older than `expiringMs`. Without `expiringMs`, they include no rollups.
 */
export async function* pagesOfEdit(vault: Vault, site: string, edit: Edit, expiringMs?: number): AsyncGenerator<Page> {
  const { archive } = vault;
  const [device, toMs] = edit.kind === 'delete' ? [edit.devices, edit.toMs] : [[edit.from, edit.to], edit.atMs + 1];
  const [whole = [0, 0] as Span] = inBuckets([[Math.max(0, edit.fromMs ?? 0), toMs]], HOUR_MS);
  const tags = { site: [site], device };
  const hasRollups = expiringMs !== undefined && (await vault.levels()).length > 0;
  const days = [
    ...(await archive.days({ tags }, whole)),
    ...(hasRollups ? await archive.days({ tags, policy: '1h' }, whole) : []),
  ];
  for (const dayMs of new Map(days).keys()) {
    const span: Span = [Math.max(whole[0], dayMs), Math.min(whole[1], dayMs + DAY_MS)];
    const counts = new Map<string, number>();
    for await (const page of archive.pages({ tags }, span)) {
      const points = await archive.read({ tags }, page);
      for (const key of points.flatMap((one) =>
        Object.keys(one.fields).map((field) => `${hourKey(one)} ${field}_count`),
      ))
        counts.set(key, (counts.get(key) ?? 0) + 1);
      yield readingsPage(
        points.filter((one) => msOf(one) >= (edit.fromMs ?? 0) && msOf(one) < toMs),
        edit,
        Boolean(archive.victoria),
      );
    }
    if (!hasRollups) continue;
    const { before, added = [] } = hoursPage(await archive.read({ tags, policy: '1h' }, span), edit);
    const isBacked = (hour: Point): boolean =>
      Object.entries(hour.fields).every(
        ([field, count]) =>
          !field.endsWith('_count') || Number(count) <= (counts.get(`${hourKey(hour)} ${field}`) ?? 0),
      );
    for (const [is, hours] of Map.groupBy(before, isBacked))
      yield* rollupPages(archive, is ? hours.filter((hour) => msOf(hour) < expiringMs) : hours, is);
    yield { policy: '1h', before: [], added };
  }
}

function readingsPage(points: Point[], edit: Edit, isNumeric: boolean): Page {
  if (edit.kind === 'delete') {
    const before = points.flatMap((point) => {
      const { measurement, fields } = applyEdits(point, [{ ...edit, devices: [deviceOf(point)] }]);
      if (measurement === MEASUREMENTS.deletion) return point;
      return fields === point.fields ? [] : only(point, (field) => HEADER_FIELDS.has(field) || !(field in fields));
    });
    return { before };
  }
  const [held, moved] = [byKey(points, isNumeric), points.filter((point) => deviceOf(point) === edit.from)];
  // If the target already has a reading at that timestamp, the moved reading is stored a nanosecond later.
  const added = moved
    .map((point): Point => ({ ...named(point, edit.to), fields: {} }))
    .flatMap((one) => (held.has(keyOf(one, isNumeric)) ? [one, { ...one, timeNs: one.timeNs + 1n }] : one));
  return { before: [...moved, ...[...byKey(added, isNumeric).keys()].flatMap((key) => held.get(key) ?? [])], added };
}

function hoursPage(hours: Point[], edit: Edit): Page {
  if (edit.kind !== 'delete') {
    const added = hours
      .filter((one) => deviceOf(one) === edit.from)
      .map((one) => ({ ...named(one, edit.to), fields: {} }));
    return { before: hours.filter((one) => added.some(({ timeNs }) => timeNs === one.timeNs)), added };
  }
  const mayHold = ({ fields }: Point, metric: string): boolean => {
    const [min, max, { value = Number.NaN }] = [Number(fields[`${metric}_min`]), Number(fields[`${metric}_max`]), edit];
    return (
      selectsField(edit, metric) && (selectsValue(edit, min) || selectsValue(edit, max) || (min < value && value < max))
    );
  };
  const selected = hours.map((hour) => only(hour, (field) => mayHold(hour, metricOf(field))));
  return { before: selected.filter(({ fields }) => Object.keys(fields).length > 0) };
}
