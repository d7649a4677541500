import { bucketStart, DAY_MS } from '../../base/time/index.ts';
import { MINUTE_MS } from '../../base/time/units.ts';
import { utcOffsetMs } from '../../base/time/zones.ts';
import { WEEKDAYS } from '../../protocol/alerts/alert-selection.ts';
import { parseTimestamp } from '../../protocol/payload/timestamps.ts';
import type { Consumption, OnShare } from '../consumption/index.ts';
import { periodsOf, QUARTER_MS } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import { type Charge, type Cost, type Price, type Spot, unitFactor } from './prices.ts';
import { isDuring, isOn, type Weekday } from './rates.ts';
import type { SpotPrices } from './spot-prices.ts';

// biome-ignore lint/style/noRestrictedGlobals: calendar arithmetic, which reads no clock
const Calendar = Date;
/** A cost is marked as estimated if the consumption spans more than this time and the rate changes within it. */
const EXACT_MS_MAX = 2 * QUARTER_MS;

/** A cost, followed by two parts that it already includes: the standing charge (added) and the credit for exported energy (subtracted). */
export type ItemizedCost = [...Cost, standing: number | null, credit: number | null];

const msOfDay = (time: string): number => (Number(time.slice(0, 2)) * 60 + Number(time.slice(3))) * MINUTE_MS;

function daysIn(per: 'day' | 'month' | 'year', localMs: number): number {
  const date = Temporal.Instant.fromEpochMilliseconds(localMs).toZonedDateTimeISO('UTC');
  return { day: 1, month: date.daysInMonth, year: date.daysInYear }[per];
}

/** A zone's offset without daylight saving, in either hemisphere. */
function winterOffsetMs(timeZone: string, atMs: number): number {
  const year = new Calendar(atMs).getUTCFullYear();
  return Math.min(...[0, 6].map((month) => utcOffsetMs(timeZone, Calendar.UTC(year, month))));
}

/** Computes a counter's cost, period by period, from the amounts that `consumptionOf` reports. `prices` comes from `pricesOf`. */
export function billOf(
  prices: Price[],
  { unit, kind }: { unit: string; kind: string },
  timeZone: string,
  spots: SpotPrices,
  onCharge?: (charge: Charge) => void,
) {
  const marketOf = (spot: Spot | undefined, per: string) =>
    spot && {
      spot,
      table: spots.of(spot),
      slotMs: spot.minutes * MINUTE_MS,
      factor: (unitFactor(unit, spot.per ?? per) * (spot.factor ?? 1)) / (spot.cents ? 100 : 1),
    };
  const tariffs = prices.map((price) => ({
    ...price,
    fromMs: Number(parseTimestamp(price.from, timeZone)),
    factor: unitFactor(unit, price.per),
    rates: price.rates.map((rate) => ({ ...rate, from: msOfDay(rate.from), to: msOfDay(rate.to) })),
    markets: [marketOf(price.spot, price.per), marketOf(price.credit?.spot, price.per)],
  }));
  const handoversMs = [...new Set(prices.flatMap(({ during = [] }) => during.flat()))].sort((a, b) => a - b);
  const tariffAt = (timeMs: number) =>
    tariffs.find(
      ({ fromMs, during }) => fromMs <= timeMs && during?.some(([from, to]) => from <= timeMs && timeMs < to) !== false,
    );
  const applied: ReturnType<typeof tariffAt>[] = [];
  /** The current period's running totals. A total becomes NaN if some of the consumption had no price. */
  const sums = { use: 0, standing: 0, credit: 0, isEstimated: false };
  /** For each market price, the start of the first time slot in which it was needed but had no value. */
  const missing = new Map<Spot, number>();

  /** The fixed price and credit at `atMs`, and a time until which they stay the same. */
  const rateAt = (atMs: number) => {
    // Time zone rules are slow, so they are looked up once for a day on which the clocks do not change.
    const dayMs = bucketStart(atMs, DAY_MS);
    const isSteady = utcOffsetMs(timeZone, dayMs) === utcOffsetMs(timeZone, dayMs + 2 * DAY_MS);
    const [tariff, wallMs] = [tariffAt(atMs), atMs + utcOffsetMs(timeZone, isSteady ? dayMs : atMs)];
    const localMs = tariff?.winterTime ? atMs + winterOffsetMs(timeZone, atMs) : wallMs;
    const [clockMs, date] = [localMs - bucketStart(localMs, DAY_MS), new Calendar(localMs)];
    const { amount, rates = [], credit, isExport } = tariff ?? {};
    const day = WEEKDAYS.at(date.getUTCDay() - 1) as Weekday;
    const rate = rates.find(
      (each) => isDuring(clockMs, each) && isOn(each, day, each.season ? date.toISOString().slice(5, 10) : ''),
    );
    let edgeMs = isSteady ? DAY_MS : bucketStart(clockMs, QUARTER_MS) + QUARTER_MS;
    // A new tariff can take effect at midnight on the site's wall clock, so end there too. With `winterTime`, `clockMs` ignores daylight
    // saving and reaches midnight at a different time.
    edgeMs = Math.min(edgeMs, clockMs + bucketStart(wallMs, DAY_MS) + DAY_MS - wallMs);
    for (const { from, to } of rates)
      edgeMs = Math.min(edgeMs, from > clockMs ? from : edgeMs, to > clockMs ? to : edgeMs);
    return {
      tariff,
      atMs,
      untilMs: Math.min(atMs + edgeMs - clockMs, handoversMs.find((ms) => ms > atMs) ?? Number.POSITIVE_INFINITY),
      use: Number(rate?.amount ?? amount),
      credit: isExport && rate ? -rate.amount : (credit?.amount ?? (isExport ? Number.NaN : 0)),
    };
  };

  let known: ReturnType<typeof rateAt> | undefined;
  const onShare: OnShare = (fromMs, _toMs, share, endMs) => {
    const isReturned = kind === 'net' && share < 0;
    const amount = isReturned ? -share : share;
    const toMs = Math.max(endMs, fromMs + 1);
    let firstRate: number | undefined;
    for (let atMs = fromMs; atMs < toMs && !Number.isNaN(sums.use + sums.credit);) {
      if (known === undefined || atMs < known.atMs || atMs >= known.untilMs) known = rateAt(atMs);
      let { tariff, untilMs } = known;
      const isCredit = isReturned || tariff?.isExport === true;
      const market = amount === 0 ? undefined : tariff?.markets[isCredit ? 1 : 0];
      const fixed = isCredit ? known.credit : known.use;
      let rate = fixed * Number(tariff?.factor);
      // An export meter that runs backwards measures more than just export, so its cost is unknown.
      if (isReturned && tariff?.isExport) rate = Number.NaN;
      if (market !== undefined) {
        const slot = Math.floor(atMs / market.slotMs);
        const value = market.table.values.get(slot);
        if (value === undefined && !missing.has(market.spot)) missing.set(market.spot, slot * market.slotMs);
        rate += (value ?? Number.NaN) * market.factor;
        untilMs = Math.min(untilMs, (slot + 1) * market.slotMs);
        sums.isEstimated ||= market.table.estimated.has(slot);
      }
      const cost = (rate * amount * (Math.min(untilMs, toMs) - atMs)) / (toMs - fromMs);
      if (isCredit) sums.credit += cost;
      else sums.use += cost;
      if (tariff && amount !== 0 && (tariff.credit || !isCredit))
        onCharge?.({
          kind: isCredit ? 'credit' : 'use',
          amount: (tariff.factor * amount * (Math.min(untilMs, toMs) - atMs)) / (toMs - fromMs),
          per: tariff.per,
          price: market ? null : fixed,
          cost: isCredit ? -cost : cost,
          currency: tariff.currency,
        });
      if (!applied.includes(tariff)) applied.push(tariff);
      firstRate ??= rate;
      sums.isEstimated ||= rate !== firstRate && amount !== 0 && toMs - fromMs > EXACT_MS_MAX;
      atMs = untilMs;
    }
  };

  /** The midnights in a range at which a standing charge is due, from the day of the supply's first reading on. */
  const duesIn = ({ fromMs, toMs }: TimeRange, firstMs: number): number[] => {
    const [days, duesMs] = [periodsOf('1d', timeZone), [] as number[]];
    const startMs = Math.max(fromMs, firstMs, Math.min(...tariffs.map((each) => each.fromMs)));
    for (let dayMs = days.at(startMs).fromMs; dayMs < toMs; dayMs = days.at(dayMs).toMs)
      if (dayMs >= fromMs && tariffAt(dayMs)?.standing) duesMs.push(dayMs);
    return duesMs;
  };

  /**
   * Ends a period: returns the cost of the consumption since the last call, plus the standing charge for the days in `duesMs`. Adds
   * `no-price` or `cost-estimated` to the period's notes where they apply.
   */
  const close = ({ amount, notes }: Consumption, duesMs: readonly number[] = []): ItemizedCost => {
    for (const dayMs of duesMs) {
      const tariff = tariffAt(dayMs);
      const { amount: charge = 0, per = 'day' } = tariff?.standing ?? {};
      const cost = charge / daysIn(per, dayMs + utcOffsetMs(timeZone, dayMs));
      sums.standing += cost;
      if (tariff) onCharge?.({ kind: 'standing', amount: 1, per, price: charge, cost, currency: tariff.currency });
      applied.push(tariff);
    }
    const [{ use, standing, credit, isEstimated }, currency] = [sums, applied[0]?.currency];
    const isPriced = !Number.isNaN(use + credit) && currency && applied.every((each) => each?.currency === currency);
    const names = [...new Set(applied.splice(0).map((each) => each?.quantity ?? each?.origin ?? 'own'))].join(' ');
    if (!isPriced || isEstimated) notes.add(isPriced ? 'cost-estimated' : 'no-price');
    Object.assign(sums, { use: 0, standing: 0, credit: 0, isEstimated: false });
    // The cost is also unknown for an amount from before a change of scale, since that amount may be in another unit.
    if (!isPriced || amount === null || notes.has('old-scale')) return [null, null, null, null, null];
    return [use + standing - credit, currency, names, standing, credit];
  };
  const hasOddRates = tariffs.some(({ rates }) => rates.some(({ from, to }) => from % QUARTER_MS || to % QUARTER_MS));
  return { onShare, close, duesIn, tariffAt, missing, hasOddRates, edgesMs: handoversMs };
}
