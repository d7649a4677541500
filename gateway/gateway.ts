import { join } from 'node:path';
import { useEncryption } from '../core/base/encryption/index.ts';
import { ERROR_CODES, messageOf } from '../core/base/errors/index.ts';
import { machineBoot, makePrivateDirectory } from '../core/base/files/index.ts';
import type { Service } from '../core/base/process/index.ts';
import { delay, repeatAligned } from '../core/base/time/index.ts';
import { openLog } from '../core/base/wal/index.ts';
import { trustConfigured } from '../core/net/tls/index.ts';
import { HEALTH_INTERVAL_MS, HealthRetention, meshTopic } from '../core/protocol/index.ts';
import { consensusOf, type GatewayConfig, withStoreAccount } from './config.ts';
import { COLLECTIONS } from './features/collections.ts';
import { FEATURES } from './features/index.ts';
import { gatewayHealth } from './health.ts';
import { LOW_WEAR, logOptionsOf, unknownRecordFormat } from './pipeline/buffer/index.ts';
import { recover } from './pipeline/checkpoint/index.ts';
import { DeadLetterStore } from './pipeline/dead-letters/index.ts';
import {
  type Assembly,
  assemble,
  bufferDirectoryOf,
  checkGatewayFormats,
  type Feature,
  Features,
  type GatewayDeps,
  listen,
  localStatus,
  progressFileOf,
  type Services,
} from './wiring/index.ts';

const SUBSCRIBE_TIMEOUT_MS = 5_000;

export interface GatewayService extends Service {
  features: Features;
  services: Services;
}

/** Starts a gateway, which buffers the readings of its shards and copies them to the store. */
export async function startGateway(
  given: GatewayConfig,
  deps: GatewayDeps,
  listed: readonly Feature[] = FEATURES,
): Promise<GatewayService> {
  const config = withStoreAccount(given);
  const consensus = consensusOf(config);
  await useEncryption(config);
  trustConfigured(config.tls);
  await makePrivateDirectory(config.dataDir);
  await checkGatewayFormats(config);
  const buffer = await openLog(
    { directory: bufferDirectoryOf(config), ...logOptionsOf(config.buffer), checkRecord: unknownRecordFormat },
    { clock: deps.clock },
  );
  if (config.buffer.wear === 'low') deps.log.info(LOW_WEAR);
  try {
    for (const gap of buffer.gaps) deps.log.error({ code: 'BUFFER_DAMAGED', ...gap }, ERROR_CODES.BUFFER_DAMAGED.what);
    const recovered = await recover(progressFileOf(config), buffer, deps.log);
    const letters = await DeadLetterStore.open({ directory: join(config.dataDir, 'dead-letters'), clock: deps.clock });
    const [files, features] = [{ buffer, recovered, letters, boot: await machineBoot() }, new Features()];
    const assembly = await assemble({ config, consensus, deps, files, records: COLLECTIONS, features });
    await features.start(listed, assembly.services);
    return await run(assembly, features);
  } catch (error) {
    await buffer.close();
    throw error;
  }
}

async function run(assembly: Assembly, features: Features): Promise<GatewayService> {
  const { services: site } = assembly;
  const { clock } = site.deps;
  const { app, url } = await listen(site, features);
  await assembly.start();
  const retention = new HealthRetention();
  const health = repeatAligned(clock, HEALTH_INTERVAL_MS, () => publishHealth(assembly, retention));
  // Clients may publish once the gateway is ready, so wait for the subscription, but not indefinitely for an unreachable broker.
  await Promise.race([site.broker.client.subscribed, delay(clock, SUBSCRIBE_TIMEOUT_MS)]);
  let stopping: Promise<void> | undefined;
  return {
    detail: { id: site.config.id, http: url },
    features,
    services: site,
    stop: () => {
      health.cancel();
      stopping ??= assembly.stop(() => app.close());
      return stopping;
    },
  };
}

function publishHealth({ services, startedMs }: Assembly, retention: HealthRetention): void {
  const { config, broker, clock, log } = services;
  if (!broker.client.isUp) return;
  const health = gatewayHealth(localStatus(services, startedMs), Math.round(clock.wallMs()));
  broker
    .publish(meshTopic(config.site, config.id, 'health'), JSON.stringify(health), retention.shouldRetain(health), 0)
    .catch((error: unknown) => log.warn({ reason: messageOf(error) }, 'failed to publish health'));
}
