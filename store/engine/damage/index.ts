export { Damage } from './damage.ts';
export { LogLoss } from './log-loss.ts';
