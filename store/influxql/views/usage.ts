import { MINUTE_MS } from '../../../core/base/time/units.ts';
import { billOf, type Price, periodsOf, pricesOf, QUARTER_MS, SpotPrices } from '../../../core/history/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { Field, ScanRange, ScanRow } from '../../engine/index.ts';
import type { Aggregation, Computed } from '../computed.ts';
import { TIME_MAX_NS, TIME_MIN_NS } from '../plan/index.ts';
import { PAGE_ROWS, Reader, withReader } from '../reader.ts';
import { type FoldRange, windowAt } from '../vector/index.ts';
import { listsOf, measurementAt, type ViewContext } from './catalogue.ts';
import { type Facts, plainFacts } from './sensor-list.ts';
import type { SeriesOf } from './series.ts';
import { spotReader } from './spot-reader.ts';
import { Stored } from './stored.ts';
import { type Figure, Summaries } from './summaries.ts';
import { fits, msOf, nsOf } from './tiers.ts';

/** A counter's consumption in one currency. Consumption without a price is assigned to the first of the counter's `currencies`. */
export interface Meter extends Facts {
  stored: Stored;
  currency: string;
  currencies: string[];
  prices: Price[];
  timeZone: string;
}
type Series = SeriesOf<Meter>;

const STORED_FIELDS = ['amount', 'exported', 'doubtful', 'unknown'];
const ROUNDING = 3e-8;
const UNPRICED = 'some consumption has no price or no figure, and is omitted from the costs';
export const USAGE_FIELDS = [...STORED_FIELDS, 'cost'];

export async function metersOf(context: ViewContext): Promise<Meter[]> {
  const [{ home, sees = () => true }, lists] = [context, await listsOf(context)];
  const measurement =
    measurementAt(home, '1h', MEASUREMENTS.consumption) ?? measurementAt(home, 'raw', MEASUREMENTS.consumption);
  return (measurement?.series() ?? []).flatMap((series) => {
    const [site = '', device = '', metric = '', unit = ''] = ['site', 'device', 'metric', 'unit'].map((key) =>
      series.tags.get(key),
    );
    if (!sees(site, device, metric)) return [];
    const { sensors, tariff } = lists.get(site) ?? {};
    const [{ label = device, location = '-' } = {}] = sensors?.get(device) ?? [];
    const listed = sensors?.get(device)?.find((each) => each.metric === metric);
    const facts = { ...(listed ?? plainFacts(site, device, metric)), label, location, unit: unit === '-' ? '' : unit };
    const [prices, timeZone] = [pricesOf(tariff?.prices ?? [], facts), tariff?.timeZone ?? 'UTC'];
    const currencies = prices.length > 0 ? [...new Set(prices.map(({ currency }) => currency))].reverse() : ['-'];
    const stored = new Stored(context, measurement!, [series]);
    // Reset `startNs`, which marks the sensor's last change of unit. Consumption is stored in a separate series for each unit, so the rows
    // from before that change are valid too.
    return currencies.map((currency) => ({
      ...facts,
      startNs: TIME_MIN_NS,
      stored,
      currency,
      currencies,
      prices,
      timeZone,
    }));
  });
}

/** `lattice_usage`: the stored consumption of each quarter hour, at the prices in the sensor list. */
export class Usage implements Computed<Series> {
  readonly #context: ViewContext;
  /** The market prices, by site. */
  readonly #spots = new Map<string, SpotPrices>();

  constructor(context: ViewContext) {
    this.#context = context;
  }

  async page({ sensor }: Series, fields: readonly Field[], range: ScanRange): Promise<ScanRow[]> {
    const rows: ScanRow[] = [];
    const hasCosts = sensor.prices.length > 0 && fields.some(({ name }) => name === 'cost');
    for await (const page of this.#quarters(sensor, range, range.descending)) {
      for (const row of page) {
        if (hasCosts && Number.isNaN(row.at(-1))) this.#context.warnings.add(UNPRICED);
        const values = fields.map(({ id }) => (Number.isNaN(row[id + 1]) ? null : (row[id + 1] ?? null)));
        if (values.length > 0 && values.every((value) => value === null)) continue;
        if (rows.push([row[0], ...values]) === range.rowsMax) return rows;
      }
    }
    return rows;
  }

  async fold(series: readonly Series[], request: Aggregation): Promise<Figure[][] | undefined> {
    const [{ calls, grid }, { warnings }] = [request, this.#context];
    if (!fits(grid, QUARTER_MS)) warnings.add('consumption is stored by quarter hour, and each counts at its start');
    if (calls.some(({ name }) => name !== 'sum')) return undefined;
    return withReader(this.#context, async (reader) => {
      const results: Figure[][] = [];
      for (const { field } of calls) {
        const summaries = new Summaries(reader);
        for (const { sensor } of series) summaries.add('sum', await this.#sums(sensor, field, request));
        const sums = summaries.results('sum');
        const known = sums.filter(({ value }) => !Number.isNaN(value));
        if (known.length < sums.length) warnings.add('a period has no cost if a part of it has no price or no figure');
        results.push(known);
      }
      return results;
    });
  }

  async #sums(meter: Meter, { id, name }: Field, { grid, range }: Aggregation): Promise<Figure[]> {
    if (meter.currencies.length === 1 && (name !== 'cost' || meter.prices.length === 0))
      return (await meter.stored.fold([['sum', name]], range, grid))[0] as Figure[];
    const sums: Figure[] = [];
    for await (const page of this.#quarters(meter, range, false)) {
      for (const row of page) {
        const [value, window, last] = [row[id + 1] as number | null, windowAt(grid, row[0]), sums.at(-1)];
        if (value === null) continue;
        if (last?.window === window) last.value += value;
        else sums.push({ window, value });
      }
    }
    return sums;
  }

  /**
   * The period for which the tariff's fixed (standing) charge is added to this series' cost. It starts at the supply's first row, and ends
   * now, or on the day when a change of unit started a new series for the same counter.
   */
  async #chargedSpan({ stored, timeZone, prices }: Meter): Promise<[firstMs: number, endMs: number]> {
    const [
      {
        measurement,
        series: [own],
      },
      nowMs,
    ] = [stored, msOf(this.#context.nowNs)];
    const [first, startsMs] = [
      { fromNs: TIME_MIN_NS, toNs: TIME_MAX_NS, descending: false, rowsMax: 1 },
      new Map<unknown, number>(),
    ];
    const registers = prices.flatMap(({ standing, registers = [] }) => (standing ? registers : []));
    let supplyMs = Number.POSITIVE_INFINITY;
    for (const one of measurement.series()) {
      const isOwn = ['device', 'metric'].every((key) => one.tags.get(key) === own?.tags.get(key));
      const isShared = registers.some(
        ({ device, metric }) => one.tags.get('device') === device && one.tags.get('metric') === metric,
      );
      if (one.tags.get('site') !== own?.tags.get('site') || !(isOwn || isShared)) continue;
      const [row] = await new Stored(this.#context, measurement, [one]).page(STORED_FIELDS, first);
      if (row && isOwn) startsMs.set(one.key, msOf(row[0]));
      if (row) supplyMs = Math.min(supplyMs, msOf(row[0]));
    }
    const [firstMs, days] = [startsMs.get(own?.key), periodsOf('1d', timeZone)];
    if (firstMs === undefined) return [0, 0];
    return [
      firstMs === Math.min(...startsMs.values()) ? supplyMs : firstMs,
      Math.min(nowMs + 1, ...[...startsMs.values()].flatMap((ms) => (ms > firstMs ? days.at(ms).fromMs : []))),
    ];
  }

  /** Pages of rows with USAGE_FIELDS. A cost is NaN if it is unknown. */
  async *#quarters(meter: Meter, { fromNs, toNs }: FoldRange, descending: boolean): AsyncGenerator<ScanRow[]> {
    const { site, prices, unit, timeZone, rescaled } = meter;
    const spots = this.#spots.getOrInsertComputed(site, () => new SpotPrices(spotReader(this.#context, site)));
    const bill = billOf(prices, { unit, kind: 'net' }, timeZone, spots);
    const plain = billOf(prices, { unit, kind: 'total' }, timeZone, spots);
    const charged = prices.some(({ standing }) => standing) && (await this.#chargedSpan(meter));
    if (bill.hasOddRates) this.#context.warnings.add('costs are estimates where a rate starts within a quarter hour');
    const [reader, notes] = [new Reader(this.#context), new Set<string>()];
    for (;;) {
      const range = { fromNs, toNs, descending, rowsMax: PAGE_ROWS };
      const rows = await meter.stored.page([...STORED_FIELDS, 'minutes'], range);
      await reader.passed(rows.length);
      const lastNs = rows[PAGE_ROWS - 1]?.[0];
      const timesMs = rows.map(([timeNs]) => msOf(timeNs));
      // An hour's or a day's amount is stored at its start, but priced over its `minutes`.
      const endsMs = new Map(rows.map((row) => [row[0], msOf(row[0]) + (Number(row.pop()) * MINUTE_MS || QUARTER_MS)]));
      await spots.load(prices, [Math.min(...timesMs), Math.max(...endsMs.values())]);
      const [startNs, endNs] = descending ? [lastNs ?? fromNs, toNs] : [fromNs, lastNs ?? toNs];
      const duesMs = new Set(
        charged
          ? bill.duesIn({ fromMs: msOf(startNs - 1n) + 1, toMs: Math.min(msOf(endNs) + 1, charged[1]) }, charged[0])
          : [],
      );
      for (const ms of duesMs) if (!timesMs.includes(ms)) rows.push([nsOf(ms), ...STORED_FIELDS.map(() => null)]);
      if (rows.length > timesMs.length) rows.sort(([a], [b]) => Number(descending ? b - a : a - b));
      yield rows.filter((row) => {
        const [timeNs, net, exported, , unknown] = row;
        // The imported amount is `net` + `exported`. The two are rounded separately, so treat a tiny sum as no import at all.
        const isReturned = exported && Number(net) + Number(exported) < ROUNDING;
        const [fromMs, amount] = [msOf(timeNs), isReturned ? 0 : Number(net) + Number(exported)];
        const [toMs, isDue, { onShare, close }] = [fromMs + QUARTER_MS, duesMs.has(fromMs), exported ? bill : plain];
        onShare(fromMs, toMs, amount, endsMs.get(timeNs) ?? toMs);
        if (exported) onShare(fromMs, toMs, -Number(exported), toMs);
        const [cost] = close({ fromMs, toMs, amount, notes }, isDue ? [fromMs] : []);
        // The cost is unknown where the counter had another calibration scale, since its consumption may not be in the price's unit.
        const isUnknown =
          unknown || ((amount || exported) && rescaled.some(([from, to]) => from < toMs && fromMs < to));
        row.push(isUnknown ? Number.NaN : net === null && !isDue ? null : (cost ?? Number.NaN));
        return (bill.tariffAt(fromMs)?.currency ?? meter.currencies[0]) === meter.currency;
      });
      if (notes.has('cost-estimated'))
        this.#context.warnings.add(
          'costs are estimates where an interval has several prices, or only their hourly mean',
        );
      if (lastNs === undefined) return;
      [fromNs, toNs] = descending ? [fromNs, lastNs - 1n] : [lastNs + 1n, toNs];
    }
  }
}
