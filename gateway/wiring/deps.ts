import type { Logger } from 'pino';
import type { Random } from '../../core/random/index.ts';
import type { Clock } from '../../core/time/index.ts';

export interface GatewayDeps {
  clock: Clock;
  random: Random;
  log: Logger;
}
