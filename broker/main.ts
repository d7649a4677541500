import { type Logger, pino } from 'pino';
import { loadConfig } from '../core/base/config/index.ts';
import { hostService, type Service } from '../core/base/process/index.ts';
import { systemRandom } from '../core/base/random/index.ts';
import { systemClock } from '../core/base/time/index.ts';
import { type Broker, createBroker } from './broker.ts';
import { type BrokerConfig, brokerConfigSchema } from './config/config.ts';
import type { BrokerDeps } from './wiring/broker-data.ts';
import { BrokerTime } from './wiring/time/broker-time.ts';

/** Runs a broker in this process until it is stopped. Resolves with the exit code. */
export async function runBroker(configFile: string): Promise<number> {
  return hostService(async () => {
    const config = loadConfig(configFile, brokerConfigSchema);
    const log = pino({
      level: process.env['LATTICE_LOG_LEVEL'] ?? 'info',
      base: { part: 'broker', broker: config.id },
    });
    return startBroker(config, log);
  });
}

/** The broker's clock follows mesh time if `time` is configured. */
export async function startBroker(
  config: BrokerConfig,
  log: Logger,
  timeServerReady: Promise<unknown> = Promise.resolve(),
  sitePeers?: BrokerDeps['sitePeers'],
): Promise<Service & { broker: Broker }> {
  const random = systemRandom();
  const time = config.time && new BrokerTime(config, { clock: systemClock, random: random.fork('time'), log });
  const clockUncertaintyMs = (): number => time?.clock.uncertaintyMs() ?? 0;
  const deps = { clock: time?.clock ?? systemClock, clockUncertaintyMs, timeTrust: time?.trust, random, log };
  const broker = await createBroker(config, { ...deps, sitePeers });
  await broker.start();
  time?.watchSystemClock();
  void timeServerReady.then(() => time?.start());
  log.info(broker.addresses, 'the broker is ready');
  const stop = async (): Promise<void> => {
    await broker.stop();
    time?.stop();
  };
  return { detail: { ...broker.addresses }, stop, broker };
}
