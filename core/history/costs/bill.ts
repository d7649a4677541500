import { parseTimestamp, utcOffsetMs } from '../../protocol/payload/timestamps.ts';
import { bucketStart, DAY_MS } from '../../time/index.ts';
import type { Consumption, OnShare } from '../consumption/index.ts';
import { QUARTER_MS } from '../periods.ts';
import { type Cost, isDuring, type Price, unitFactor } from './prices.ts';

/** Consumption that is spread over a longer time and several rates gives an estimate. */
const EXACT_MS_MAX = 2 * QUARTER_MS;

const msOfDay = (time: string): number => (Number(time.slice(0, 2)) * 60 + Number(time.slice(3))) * 60_000;

/** Prices the shares that `consumptionOf` reports, period by period. `prices` is the result of `pricesOf`. */
export function billOf(prices: Price[], { unit, kind }: { unit: string; kind: string }, timeZone: string) {
  const tariffs = prices.map((price) => ({
    ...price,
    fromMs: Number(parseTimestamp(price.from, timeZone)),
    factor: unitFactor(unit, price.per),
    rates: price.rates.map(({ from, to, amount }) => ({ from: msOfDay(from), to: msOfDay(to), amount })),
  }));
  const handoversMs = [...new Set(prices.flatMap(({ during = [] }) => during.flat()))].sort((a, b) => a - b);
  const currencies = new Set<string | undefined>();
  const applied = new Set<string>();
  /** NaN once a share had no price. */
  let total = 0;
  let isEstimated = false;

  /** The price of one of the counter's units, and a time up to which it holds. */
  const rateAt = (timeMs: number) => {
    const {
      amount,
      factor,
      currency,
      quantity,
      rates = [],
    } = tariffs.find(
      ({ fromMs, during }) => fromMs <= timeMs && during?.some(([from, to]) => from <= timeMs && timeMs < to) !== false,
    ) ?? {};
    const offsetMs = utcOffsetMs(timeZone, timeMs);
    const midnightMs = bucketStart(timeMs + offsetMs, DAY_MS) - offsetMs;
    const clockMs = timeMs - midnightMs;
    const edgeMs =
      midnightMs + Math.min(DAY_MS, ...rates.flatMap(({ from, to }) => [from, to]).filter((ms) => ms > clockMs));
    const handoverMs = handoversMs.find((ms) => ms > timeMs) ?? edgeMs;
    const isSteady = utcOffsetMs(timeZone, edgeMs) === offsetMs;
    return {
      currency,
      quantity,
      rate: Number(rates.find((rate) => isDuring(clockMs, rate))?.amount ?? amount) * Number(factor),
      untilMs: Math.min(edgeMs, handoverMs, isSteady ? edgeMs : bucketStart(timeMs, QUARTER_MS) + QUARTER_MS),
    };
  };

  /** The last rate, since time zone rules are slow. */
  let known: (ReturnType<typeof rateAt> & { atMs: number }) | undefined;
  const onShare: OnShare = (fromMs, _toMs, share, endMs) => {
    // Exported energy is rarely paid at the price of imported energy, so it is not credited.
    const amount = kind === 'net' ? Math.max(0, share) : share;
    const toMs = Math.max(endMs, fromMs + 1);
    let firstRate: number | undefined;
    for (let atMs = fromMs; atMs < toMs && !Number.isNaN(total); ) {
      if (known === undefined || atMs < known.atMs || atMs >= known.untilMs) known = { ...rateAt(atMs), atMs };
      const { rate, currency, quantity = 'own', untilMs } = known;
      total += (rate * amount * (Math.min(untilMs, toMs) - atMs)) / (toMs - fromMs);
      currencies.add(currency);
      applied.add(quantity);
      firstRate ??= rate;
      isEstimated ||= rate !== firstRate && amount !== 0 && toMs - fromMs > EXACT_MS_MAX;
      atMs = untilMs;
    }
  };

  /** The cost of the shares since the last call. Adds to the period's notes. */
  const close = ({ amount, notes }: Consumption): Cost => {
    const [currency = null] = currencies;
    const isPriced = !Number.isNaN(total) && currencies.size === 1;
    // An amount in an earlier scale may be in another unit.
    const isKnown = isPriced && amount !== null && !notes.has('old-scale');
    const cost: Cost = isKnown ? [total, currency, [...applied].join(' ')] : [null, null, null];
    if (!isPriced || isEstimated) notes.add(isPriced ? 'cost-estimated' : 'no-price');
    [total, isEstimated] = [0, false];
    currencies.clear();
    applied.clear();
    return cost;
  };
  const hasOddRates = tariffs.some(({ rates }) => rates.some(({ from, to }) => from % QUARTER_MS || to % QUARTER_MS));
  return { onShare, close, hasOddRates, edgesMs: handoversMs };
}
