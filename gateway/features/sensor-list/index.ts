export { sensorPoints } from './points.ts';
export { sensorsOf, withRescaled } from './sensors.ts';
export { type SensorListOptions, SensorListWriter } from './writer.ts';
