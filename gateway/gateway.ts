import { join } from 'node:path';
import { useEncryption } from '../core/encryption/index.ts';
import { ERROR_CODES, messageOf } from '../core/errors/index.ts';
import { machineBoot, makePrivateDirectory } from '../core/files/index.ts';
import type { Service } from '../core/process/index.ts';
import { HEALTH_INTERVAL_MS, HealthRetention, meshTopic } from '../core/protocol/index.ts';
import { delay, repeatAligned } from '../core/time/index.ts';
import { trustConfigured } from '../core/tls/index.ts';
import { openLog } from '../core/wal/index.ts';
import type { Consensus } from './cluster/bootstrap/index.ts';
import { consensusOf, type GatewayConfig, withStoreAccount } from './config.ts';
import { COLLECTIONS } from './features/collections.ts';
import { FEATURES } from './features/index.ts';
import { gatewayHealth } from './health.ts';
import { LOW_WEAR, logOptionsOf, unknownRecordFormat } from './pipeline/buffer/index.ts';
import { recover } from './pipeline/checkpoint/index.ts';
import { DeadLetterStore } from './pipeline/dead-letters/index.ts';
import {
  bufferDirectoryOf,
  checkGatewayFormats,
  type Feature,
  type GatewayDeps,
  listen,
  localStatus,
  progressFileOf,
  Site,
} from './wiring/index.ts';

const SUBSCRIBE_TIMEOUT_MS = 5_000;

export interface GatewayService extends Service {
  agreement: Consensus;
  features: Site['features'];
  switches: Site['switches'];
  requestAudit: Site['requestAudit'];
}

/** Starts a gateway, which buffers the readings of its shards and copies them to the store. */
export async function startGateway(
  given: GatewayConfig,
  deps: GatewayDeps,
  features: readonly Feature[] = FEATURES,
): Promise<GatewayService> {
  const config = withStoreAccount(given);
  consensusOf(config);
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
    return await run(
      new Site(config, deps, { buffer, recovered, letters, boot: await machineBoot() }, COLLECTIONS),
      features,
    );
  } catch (error) {
    await buffer.close();
    throw error;
  }
}

async function run(site: Site, features: readonly Feature[]): Promise<GatewayService> {
  const { clock } = site.deps;
  await site.open();
  await site.features.start(features, site);
  const { app, url } = await listen(site);
  await site.start();
  const retention = new HealthRetention();
  const health = repeatAligned(clock, HEALTH_INTERVAL_MS, () => publishHealth(site, retention));
  // Clients may publish once the gateway is ready, so wait for the subscription, but not indefinitely for an unreachable broker.
  await Promise.race([site.broker.client.subscribed, delay(clock, SUBSCRIBE_TIMEOUT_MS)]);
  let stopping: Promise<void> | undefined;
  return {
    detail: { id: site.config.id, http: url },
    agreement: site.cluster.agreement,
    features: site.features,
    switches: site.switches,
    requestAudit: site.requestAudit,
    stop: () => {
      health.cancel();
      stopping ??= site.stop(() => app.close());
      return stopping;
    },
  };
}

function publishHealth(site: Site, retention: HealthRetention): void {
  const { config, broker, clock, log } = site;
  if (!broker.client.isUp) return;
  const health = gatewayHealth(localStatus(site), Math.round(clock.wallMs()));
  broker
    .publish(meshTopic(config.site, config.id, 'health'), JSON.stringify(health), retention.shouldRetain(health), 0)
    .catch((error: unknown) => log.warn({ reason: messageOf(error) }, 'failed to publish health'));
}
