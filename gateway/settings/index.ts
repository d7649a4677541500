export { changeSettings, checkChange, SITE_SETTINGS } from './change.ts';
export { LiveSettings } from './live-settings.ts';
export { KEYS as SETTING_KEYS } from './record.ts';
export { countBefore, growthPerDay } from './storage.ts';
