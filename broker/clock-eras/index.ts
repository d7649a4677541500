export { ClockEras } from './clock-eras.ts';
export { eraFile } from './era-file.ts';
