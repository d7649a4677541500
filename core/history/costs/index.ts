export { billOf } from './bill.ts';
export { type Price, type PriceKey, priceId, pricesOf, priceText, UNITS_OF, unitFactor, unitsFor } from './prices.ts';
