export { sensorPoints } from './points.ts';
export { sensorsOf } from './sensors.ts';
export { type SensorListOptions, SensorListWriter } from './writer.ts';
