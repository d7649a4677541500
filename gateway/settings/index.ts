export { changeSettings, checkChange } from './change.ts';
export { LiveSettings } from './live-settings.ts';
export { changePrices, readPrices } from './prices.ts';
export { KEYS as SETTING_KEYS } from './record.ts';
export { countBefore, growthPerDay } from './storage.ts';
