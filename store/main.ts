import { pino } from 'pino';
import { loadConfig } from '../core/base/config/index.ts';
import { hostService } from '../core/base/process/index.ts';
import { systemClock } from '../core/base/time/index.ts';
import { storeConfigSchema } from './config.ts';
import { startStore } from './service.ts';

/**
 * Runs the embedded store until the process is stopped, and resolves with the exit code. Sends `{url, db}` to the parent once
 * listening. Throws CONFIG_INVALID, DATA_LOCKED or PORT_TAKEN.
 */
export async function runStore(configFile: string): Promise<number> {
  return hostService(() => {
    const config = loadConfig(configFile, storeConfigSchema);
    const log = pino({ name: 'store', level: process.env['LATTICE_LOG_LEVEL'] ?? 'info' });
    return startStore(config, { clock: systemClock, log });
  });
}
