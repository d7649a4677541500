export { Calibration, forEachOutOfRange } from './calibration.ts';
export { CLEAR_ALL, type DeviceChange, MetricSettings, type Period } from './settings.ts';
