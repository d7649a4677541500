export { SensorListWriter } from './writer.ts';
