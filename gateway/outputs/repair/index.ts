export { absentFrom } from './digest.ts';
export { pointsOf, type RepairCounts, type RepairOptions, repair } from './repair.ts';
export type { ExactSeries, RepairSide, RepairWriteOptions } from './side.ts';
