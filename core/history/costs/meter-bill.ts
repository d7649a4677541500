import type { Sees } from '../../auth/index.ts';
import { DAY_MS } from '../../base/time/index.ts';
import type { Consumption } from '../consumption/index.ts';
import type { Periods } from '../periods.ts';
import { ALL_TIME, clipped, type TimeRange } from '../selection.ts';
import type { Source } from '../source.ts';
import { type FieldRange, historyStartMs, summariesOf } from '../summaries.ts';
import { localTime } from '../text-formats.ts';
import { billOf, type ItemizedCost } from './bill.ts';
import { type Charge, type Price, pricesOf, targetId } from './prices.ts';
import { SpotPrices } from './spot-prices.ts';

type Site = {
  source: Source;
  nowMs: number;
  sees?: Sees | undefined;
  prices?: readonly Price[] | undefined;
  onCharge?: (charge: Charge) => void;
};
type Series = FieldRange & Record<'metric' | 'unit' | 'kind', string> & { era?: TimeRange | undefined };
export type Billed = Consumption & { cost?: ItemizedCost };

/** Caches market prices for one request, so that its meters do not each read them from the store. */
const spotsBySite = new WeakMap<Site, SpotPrices>();

/**
 * Prepares a counter's bill for an export, and loads the market prices that it needs. `site.source` must cover all history, not only
 * `series.era` (the period in which the counter had this unit and kind).
 */
export async function meterBillOf(site: Site, series: Series, timeZone: string) {
  const { source, nowMs, sees = () => true } = site;
  const prices = pricesOf(site.prices ?? [], series);
  const spots =
    spotsBySite.get(site) ??
    new SpotPrices(({ device, metric: field }, [fromMs, toMs], slotMs) =>
      sees(device, field) ? summariesOf(source, { device, field, fromMs, toMs }, slotMs) : [],
    );
  spotsBySite.set(site, spots);
  await spots.load(prices, [series.fromMs, Math.min(series.toMs, nowMs + DAY_MS)]);
  const open = () => billOf(prices, series, timeZone, spots, site.onCharge);
  const [bill, idle] = [open(), open()];
  const sharing = prices.flatMap(({ standing, registers = [] }) => (standing ? [series, ...registers] : []));
  let firstMs: number | undefined;
  for (const { device, metric } of new Map(sharing.map((each) => [targetId(each), each])).values()) {
    if (Number(firstMs) <= series.fromMs) break;
    firstMs =
      (await historyStartMs(source, { device, field: metric, ...ALL_TIME, toMs: firstMs ?? ALL_TIME.toMs })) ?? firstMs;
  }
  const past = clipped(clipped(series, series.era ?? ALL_TIME), { ...ALL_TIME, toMs: nowMs + 1 });
  const duesMs = firstMs === undefined ? [] : bill.duesIn(past, firstMs);
  const closed = ({ close }: typeof bill, period: Consumption): Billed => {
    const end = duesMs.findIndex((ms) => ms >= period.toMs);
    return { ...period, cost: close(period, duesMs.splice(0, end < 0 ? duesMs.length : end)) };
  };

  /** Adds the costs, and the periods that have a standing charge but no readings. */
  async function* over(
    counted: AsyncIterable<Consumption>,
    periods: Periods,
    warnings: string[],
  ): AsyncGenerator<Billed> {
    // Yields the periods before `toMs` that have a standing charge but no readings. They are priced on `idle`, a second bill that never
    // receives consumption, since `bill` has already accumulated the cost of the next period with readings.
    function* idleUntil(toMs: number) {
      const nothing = { amount: 0, exported: series.kind === 'net' ? 0 : undefined };
      while (Number(duesMs[0]) < toMs)
        yield closed(idle, { ...periods.at(Number(duesMs[0])), ...nothing, notes: new Set(['partial']) });
    }
    for await (const period of counted) {
      for (const each of idleUntil(period.fromMs)) yield each;
      yield closed(bill, period);
    }
    yield* idleUntil(ALL_TIME.toMs);
    for (const [spot, atMs] of bill.missing) {
      const isSeen = sees(spot.device, spot.metric);
      const text = `Some costs are unknown: ${isSeen ? `${targetId(spot)} has no price for ` : 'you have no access to the device that reports the price'}`;
      if (!warnings.some((each) => each.startsWith(text)))
        warnings.push(`${text}${isSeen ? localTime(atMs, timeZone).slice(0, 16) : ''}.`);
    }
  }
  return { ...bill, over, isTimed: prices.some(({ rates, spot, credit }) => rates.length > 0 || spot || credit?.spot) };
}
