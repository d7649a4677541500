import { pino } from 'pino';
import { loadConfig } from '../../core/base/config/index.ts';
import { hostService, parentCaller } from '../../core/base/process/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { consoleConfigSchema } from './config.ts';
import { startConsole } from './console.ts';
import { FAULTS_VARIABLE } from './model/faults.ts';

/** Runs the console until the process is stopped. Resolves with the exit code. */
export function runConsole(configFile: string): Promise<number> {
  return hostService(async () => {
    const config = loadConfig(configFile, consoleConfigSchema);
    const log = pino({
      name: 'console',
      level: process.env['LATTICE_LOG_LEVEL'] ?? 'info',
      redact: ['*.siteKey', '*.credentials', '*.accessToken', '*.password'],
    });
    const isDemo = process.env[FAULTS_VARIABLE] === '1' && process.connected;
    return startConsole(config, { clock: systemClock, log, ...(isDemo && { faults: parentCaller() }) });
  });
}
