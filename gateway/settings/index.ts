export { changeSettings, checkChange } from './change.ts';
export { LiveSettings } from './live-settings.ts';
export { countBefore, growthPerDay } from './storage.ts';
