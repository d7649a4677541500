export { billOf } from './bill.ts';
export { type Billed, meterBillOf } from './meter-bill.ts';
export {
  type MetricName,
  namesIn,
  type Price,
  priceId,
  pricesOf,
  priceText,
  type Tariff,
  targetId,
  UNITS_OF,
  unitFactor,
  unitsFor,
  withDevices,
} from './prices.ts';
export { SpotPrices, type SpotReader } from './spot-prices.ts';
