export { Alerts } from './alerts.ts';
export { anomaliesConfigSchema } from './config.ts';
export { Detector } from './detector.ts';
