export { Damage } from './damage.ts';
export { LogLoss } from './log-loss.ts';
export { Scrub } from './scrub.ts';
