export { billOf } from './bill.ts';
export {
  type Price,
  type PriceKey,
  priceId,
  pricesOf,
  priceText,
  type Tariff,
  UNITS_OF,
  unitFactor,
  unitsFor,
} from './prices.ts';
