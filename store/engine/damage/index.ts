export { Damage } from './damage.ts';
export { distrust, seekOldLosses } from './derived.ts';
export { describeFrame } from './holes.ts';
export { LogLoss } from './log-loss.ts';
export { Scrub } from './scrub.ts';
