export { DdSketch, RELATIVE_ERROR } from './dd-sketch.ts';
export { DISTINCT_ERROR, HyperLogLog } from './hyper-log-log.ts';
