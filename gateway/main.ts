import pino from 'pino';
import { loadConfig } from '../core/base/config/index.ts';
import { hostService } from '../core/base/process/index.ts';
import { systemRandom } from '../core/base/random/index.ts';
import { systemClock } from '../core/base/time/index.ts';
import { gatewayConfigSchema } from './config.ts';
import { startGateway } from './gateway.ts';
import type { GatewayDeps } from './wiring/deps.ts';

export async function runGateway(configFile: string, piInstaller?: GatewayDeps['piInstaller']): Promise<number> {
  return hostService(() => {
    const config = loadConfig(configFile, gatewayConfigSchema);
    const log = pino({ level: config.log.level, base: { gateway: config.id } });
    return startGateway(config, { clock: systemClock, random: systemRandom(), log, piInstaller });
  });
}
