import type { Logger } from 'pino';
import type { NodeAdmin } from '../../core/operations/nodes.ts';
import type { PiInstaller } from '../../core/operations/pi.ts';
import type { Restorer } from '../../core/operations/recovery.ts';
import type { Random } from '../../core/random/index.ts';
import type { Clock } from '../../core/time/index.ts';

export interface GatewayDeps {
  clock: Clock;
  random: Random;
  log: Logger;
  piInstaller?: (() => Promise<PiInstaller>) | undefined;
  restorer?: Restorer | undefined;
  nodeAdmin?: NodeAdmin | undefined;
}
