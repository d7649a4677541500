export { Calibration, forEachOutOfRange } from './calibration.ts';
export { CLEAR_ALL, type DeviceChange, METRIC_COLLECTION, MetricSettings, type Period } from './settings.ts';
