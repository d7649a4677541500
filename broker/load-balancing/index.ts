export { Balancer } from './balancer.ts';
export { clientUrls } from './client-urls.ts';
export { staysWhileDraining } from './drain.ts';
export { DrainMark } from './drain-mark.ts';
export { followHealths } from './healths.ts';
export { loopBusyMeter } from './loop-busy.ts';
export { weightOf } from './weight.ts';
