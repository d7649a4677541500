import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { Span } from '../../../core/base/time/index.ts';
import type { Tariff } from '../../../core/history/index.ts';
import { metricOf } from '../../../core/protocol/index.ts';
import type { Series } from '../../engine/index.ts';
import { TIME_MAX_NS, TIME_MIN_NS } from '../plan/index.ts';
import type { Stored } from './stored.ts';

/** A row of the list that gateways store in `lattice_sensors`. */
export interface Facts
  extends Record<'site' | 'device' | 'metric' | 'label' | 'location' | 'title' | 'quantity' | 'unit', string> {
  isState: boolean;
  isEvent?: boolean;
  isLive: boolean;
  isListed?: boolean;
  /** A value in `unit` is `stored × scale + shift`. */
  scale: number;
  shift: number;
  /** When the sensor began to report in its present unit. */
  startNs: bigint;
  /** The periods in which a counter was calibrated with a different scale factor. The cost of consumption in them is unknown. */
  rescaled: Span[];
}

export interface SensorList {
  /** By device. */
  sensors: Map<string, Facts[]>;
  tariff?: Tariff | undefined;
}

const NS_PER_S = 1_000_000_000n;
const COLUMNS =
  'device metric label location title quantity held live start symbol scale shift rescaled tariff event'.split(' ');
const PLAIN_QUANTITY = /^(?:temperature|humidity|co2|moisture|power)$/;
const spansSchema = z.array(z.tuple([z.number(), z.number()])).catch([]);

/** Default facts for a sensor, derived from its device and metric names alone. */
export function plainFacts(site: string, device: string, metric: string): Facts {
  const quantity = PLAIN_QUANTITY.test(metric) ? metric : '-';
  // Assume no unit for `battery`, which may be in percent or in volts.
  const unit = metric === 'battery' ? '' : (metricOf(metric)?.symbol ?? '');
  const names = { site, device, metric, label: device, location: '-', title: metric, quantity, unit };
  return { ...names, isState: false, isLive: false, scale: 1, shift: 0, startNs: TIME_MIN_NS, rescaled: [] };
}

const known = new WeakMap<Series, { endNs: bigint; list: SensorList }>();

/** A site's newest complete list. One from the future, as after a clock step, serves only if there is no other. */
export async function readList(stored: Stored, nowNs: bigint): Promise<SensorList> {
  const endUntil = (toNs: bigint) => stored.end('list_version', { fromNs: TIME_MIN_NS, toNs }, true);
  const endNs = ((await endUntil(nowNs + NS_PER_S)) ?? (await endUntil(TIME_MAX_NS)))?.timeNs;
  const [list, series]: [SensorList, Series] = [{ sensors: new Map() }, stored.series[0] as Series];
  const cached = known.get(series);
  if (endNs === undefined) return list;
  if (cached?.endNs === endNs) return cached.list;
  // A list's rows are 1 ns apart, starting on a whole second, and are followed by an end marker at `endNs`. So the sub-second part of
  // `endNs` is the number of rows.
  const count = endNs % NS_PER_S;
  const range = { fromNs: endNs - count, toNs: endNs - 1n, descending: false, rowsMax: Number(count) };
  const rows = await stored.page(
    COLUMNS.map((name) => `list_${name}`),
    range,
  );
  const site = series.tags.get('site') ?? '';
  for (const [, device, metric, label, location, title, quantity, held, live, start, ...added] of rows) {
    const [symbol, scale, shift, rescaled, tariff, event] = added;
    const [plain, isState] = [plainFacts(site, String(device), String(metric)), Number(held) > 0];
    if (tariff) list.tariff = tryParseJson(String(tariff)) as Tariff | undefined;
    list.sensors.getOrInsert(plain.device, []).push({
      ...plain,
      label: String(label ?? device),
      location: String(location ?? '-'),
      title: String(title ?? metric),
      // A row without `scale` has no unit conversion. Omit a quantity that may need one, or a probe in °F would be charted as °C.
      quantity: scale !== null || isState || quantity === metric ? String(quantity) : '-',
      unit: String(symbol ?? plain.unit),
      isState,
      isEvent: event === 1,
      isListed: true,
      isLive: live === 1,
      scale: Number(scale ?? 1),
      shift: Number(shift),
      startNs: start ? BigInt(Math.ceil(Number(start))) * NS_PER_S : TIME_MIN_NS,
      rescaled: rescaled ? spansSchema.parse(tryParseJson(String(rescaled))) : [],
    });
  }
  if (rows.length === range.rowsMax) known.set(series, { endNs, list });
  return list;
}
