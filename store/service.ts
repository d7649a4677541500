import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import type { MessagePort } from 'node:worker_threads';
import type { FastifyBaseLogger } from 'fastify';
import { Authenticator, type Identity } from '../core/auth/index.ts';
import { useEncryption } from '../core/base/encryption/index.ts';
import { messageOf } from '../core/base/errors/index.ts';
import { listenError, type Service } from '../core/base/process/index.ts';
import { type Clock, HOUR_MS, OnDemandTimer, repeat } from '../core/base/time/index.ts';
import { hostOf } from '../core/net/index.ts';
import { secureApp, trustConfigured } from '../core/net/tls/index.ts';
import { followAccounts } from '../core/site/accounts/index.ts';
import type { StoreProcessConfig } from './config.ts';
import { daysReader } from './days.ts';
import { openEngine } from './engine/index.ts';
import { openGroup } from './group/index.ts';
import { buildStoreApp } from './http/index.ts';
import { RunningQueries } from './influxql/index.ts';
import { serveLocally } from './local/serve.ts';
import { RollupChecker } from './rollups/checker.ts';
import { Scrubber } from './scrubber.ts';

export interface StoreService extends Service {
  detail: { url: string; db: string };
}

const SPACE_MS = { interval: 30_000, afterDeletion: 2_000 };
/**
 * How often the per-day summaries of stored readings are updated in the background, and the largest share of time that this may take.
 * Keeping them current saves `lattice status` from waiting for them.
 */
const SUMMARIES = { intervalMs: 600_000, dutyCycle: 0.01 };
const NS_PER_HOUR = 3_600_000_000_000n;

/** Opens the files and listens, also at `localPort` for a `LocalStore`. Throws DATA_LOCKED, PORT_TAKEN, DISK_FAILED. */
export async function startStore(
  config: StoreProcessConfig,
  deps: { clock: Clock; log: FastifyBaseLogger; localPort?: MessagePort },
): Promise<StoreService> {
  const { clock, log, localPort } = deps;
  const { host, port } = config.listen;
  const { durationHours, checkIntervalMs } = config.retention;
  await useEncryption(config);
  trustConfigured(config.tls);
  const authenticator = new Authenticator({ ...config, clock });
  const accounts = followAccounts({ ...config, directory: authenticator.directory, clock, log, role: 'store' });
  const engine = await openEngine({
    dataDir: config.dataDir,
    clock,
    limits: config.limits,
    onRepaired: (file) => log.warn({ file }, 'repaired a damaged file; nothing was lost'),
    onClockAhead: (aheadMs) =>
      log.warn(
        { aheadHours: Math.round(aheadMs / HOUR_MS) },
        "clock is far ahead of this store's last activity; retention is paused for an hour",
      ),
  });
  const { limits, site } = config;
  const running = new RunningQueries(limits.queryMemoryBytesMax);
  const shared = await openGroup(config, { engine, running, clock, log });
  const days = daysReader(engine, config, clock);
  const localHosts = config.admin.localOnly ? (config.group?.members ?? []).map(({ url }) => hostOf(url)) : undefined;
  const appDeps = {
    localHosts,
    async auditDeletion({ username, role }: Identity, request: string, database: string): Promise<void> {
      if (role !== 'operator') return;
      const what = { request: request.slice(0, 1_000), database: database.slice(0, 100) };
      await accounts.audit({
        act: 'store.delete',
        details: { ...what, by: username, performedMs: Math.round(clock.wallMs()) },
      });
    },
    engine,
    days,
    authenticator,
    limits,
    running,
    clock,
    site,
    log,
    shared,
    dataDir: config.dataDir,
  };
  const app = buildStoreApp(appDeps);
  // Saves the connection listeners before TLS wraps them, since in-process connections need no TLS.
  const plainListeners = app.server.listeners('connection') as ((socket: Duplex) => void)[];
  try {
    await engine.createDatabase(config.database);
    if (durationHours !== undefined) {
      const durationNs = BigInt(Math.round(durationHours * 3600)) * (NS_PER_HOUR / 3_600n);
      const policy = engine.database(config.database)?.defaultPolicy;
      if (policy !== undefined && policy.durationNs !== durationNs) {
        await engine.alterPolicy(config.database, policy.name, { durationNs });
      }
    }
    secureApp(app, config.tls, log);
    await app.listen({ host, port });
  } catch (error) {
    shared?.group.close();
    await engine.close();
    throw listenError(error, host, port);
  }
  if (localPort !== undefined) {
    serveLocally(localPort, appDeps, (socket) => {
      for (const listener of plainListeners) listener.call(app.server, socket);
    });
  }
  const expiry = repeat(clock, checkIntervalMs, async () => {
    try {
      const points = await engine.expire();
      if (points > 0) log.info({ points }, 'deleted points beyond retention');
    } catch (error) {
      log.error({ reason: messageOf(error) }, 'retention failed');
    }
  });
  let summarizeAtMs = 0;
  const summarizing = repeat(clock, SUMMARIES.intervalMs, async () => {
    const startMs = clock.monotonicMs();
    if (startMs < summarizeAtMs) return;
    summarizeAtMs = Number.POSITIVE_INFINITY;
    // Ignore a failure here: the next request that needs the summaries will report it.
    await days({}).catch(() => {});
    summarizeAtMs = startMs + (clock.monotonicMs() - startMs) / SUMMARIES.dutyCycle;
  });
  const keepSpace = () =>
    engine.space.maintain().catch((error) => log.warn({ reason: messageOf(error) }, 'failed to free disk space'));
  let keeping = keepSpace();
  const spaceSoon = new OnDemandTimer(clock, SPACE_MS.afterDeletion, () => (keeping = keeping.then(keepSpace)));
  const spaceCheck = repeat(clock, SPACE_MS.interval, () => spaceSoon.arm());
  engine.space.onDeletion = () => spaceSoon.arm();
  const checker = new RollupChecker({ engine, seriesCount: () => engine.stats().series, clock, log });
  checker.start();
  const scrubber = new Scrubber({ engine, group: shared?.group, clock, log });
  scrubber.start();
  accounts.start();
  const bound = (app.server.address() as AddressInfo).port;
  let stopped: Promise<void> | undefined;
  const url = `${config.tls?.required ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${bound}`;
  log.info({ url, db: config.database }, 'store listening');
  return {
    detail: { url, db: config.database },
    stop() {
      localPort?.close();
      for (const timer of [expiry, summarizing, spaceCheck, spaceSoon]) timer.cancel();
      scrubber.stop();
      shared?.group.close();
      stopped ??= Promise.all([app.close(), checker.stop(), accounts.stop()])
        .then(() => engine.close())
        .then(() => keeping);
      return stopped;
    },
  };
}
