import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../core/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../core/files/index.ts';
import { HEALTH_INTERVAL_MS, SHARD_COUNT } from '../../core/protocol/index.ts';
import { writeLabelPoints } from '../admin/index.ts';
import { AlertService, type AlertServiceOptions } from '../alerts/index.ts';
import type { GatewayConfig } from '../config.ts';
import { isCaughtUp } from '../pipeline/accounting/index.ts';
import type { GatewayDeps } from './deps.ts';
import { DowntimeWatch } from './downtime.ts';
import type { FleetParts } from './fleet.ts';
import type { Readings } from './readings.ts';
import type { SiteParts } from './site.ts';

const LOW_WEAR_FACTOR = 10;
/** Extra lag allowed in devices' last-seen times, for the feed's fetch interval and CRDT replication. */
const SEEN_SLACK_MS = 2_000;
const LOSSES_MAX = 32;
const FULL_PERCENT = 99.9;
/** Finds the id of a store group's member in its output's name. */
const EMBEDDED = /^embedded ([^/]+)\//;

export interface AlertPartsOptions extends Pick<AlertServiceOptions, 'publish' | 'stores' | 'automationProblems'> {
  config: GatewayConfig;
  deps: GatewayDeps;
  site: SiteParts;
  fleet: FleetParts;
  readings: Readings;
  owns: (shard: number) => boolean;
}

/** Creates the alert service, or returns undefined without consensus. Open `site` and `fleet` first. */
export function createAlerts(options: AlertPartsOptions): AlertService | undefined {
  const { config, deps, site, fleet, readings, owns, publish, stores } = options;
  const { agreement, author, meshClock: clock } = site;
  if (agreement === undefined || author === undefined || fleet.state === undefined) return undefined;
  const { delivery } = readings.recovered;
  const seenMs = Array.from(fleet.state.devices.lastSeen(config.site), ([, atMs]) => atMs);
  const downtime = new DowntimeWatch(config, deps, site, seenMs);
  let percent: number | undefined;
  const isDiskFull = (): boolean => (percent ?? 0) >= FULL_PERCENT || codeOf(readings.fault) === 'DISK_FULL';
  const storageFault = (): string | undefined => {
    if (isDiskFull()) return 'the disk is full';
    if (!readings.replicator.isStoreUp) return 'the store is down';
    if (!delivery.journals.all.some(({ state }) => state === 'up')) return 'no broker is reachable';
    return readings.refusal;
  };
  const service = new AlertService({
    site: config.site,
    gateway: config.id,
    timeZone: config.timeZone,
    machines: config.machines,
    keys: config,
    storage: () => ({ stored: readings.recovered.tally.written.stored, fault: storageFault() }),
    alongside: (engine) => downtime.run(engine),
    automationProblems: options.automationProblems,
    agreement,
    author,
    publish,
    stores,
    clock,
    random: deps.random.fork('alerts'),
    log: deps.log,
    disk: alertFile(join(config.dataDir, 'alerts.json'), deps.log),
    devices: fleet.state.devices,
    entryOf: (device) => fleet.device(config.site, device, readings.registry.get(config.site, device)),
    freshnessOf: (device) => fleet.state?.devices.latest(config.site, device, undefined)?.freshness,
    seenLagMs: SEEN_SLACK_MS + config.state.lastValueIntervalMs * (config.buffer.wear === 'low' ? LOW_WEAR_FACTOR : 1),
    trust: site.timeTrust,
    detector: () => readings.alerts.detector,
    report: async () => {
      const journals = delivery.journals.all.filter(({ state }) => state !== 'lost');
      const read = journals.filter(({ state }) => state === 'up');
      const isCurrent = read.length > 0 && read.every((journal) => isCaughtUp(journal, clock.wallMs()));
      const gaps = delivery
        .status(owns)
        .gaps.sort((a, b) => b.toMs - a.toMs)
        .slice(0, LOSSES_MAX);
      percent = await diskPercent(config.dataDir);
      return {
        currentShards: isCurrent ? [...Array(SHARD_COUNT).keys()].filter(owns) : [],
        brokers: journals.map(({ broker, state }) => ({ id: broker, isUp: state === 'up' })),
        isStoreUp: readings.replicator.status().every(({ isUp }) => isUp),
        storesDown: readings.replicator
          .status()
          .flatMap(({ name, isUp }) => (isUp ? [] : (EMBEDDED.exec(name)?.[1] ?? name))),
        singleCopy: [...readings.singleCopyMs]
          .filter(([, atMs]) => Math.abs(clock.wallMs() - atMs) < 3 * HEALTH_INTERVAL_MS)
          .map(([broker]) => `${broker} acknowledges with one copy`),
        diskPercent: percent,
        isDiskFull: isDiskFull(),
        ...(await downtime.report()),
        losses: gaps.map(({ node, cause, toMs }) => ({ node, cause, atMs: toMs })),
      };
    },
  });
  const labels = {
    site: config.site,
    group: agreement.coordinator,
    devices: fleet.state.devices,
    clock,
    log: deps.log,
  };
  let tenure: AbortController | undefined;
  agreement.onLeadership((token) => {
    tenure?.abort();
    if (token === undefined) return;
    tenure = new AbortController();
    const signal = AbortSignal.any([tenure.signal, service.engine.signal]);
    for (const store of stores) void writeLabelPoints({ ...labels, store }, signal);
  });
  readings.watcher = service.engine.watcher;
  readings.excursions = service.engine.excursions;
  fleet.state.settings.onChange(() => service.engine.watcher.reindex());
  return service;
}

/** An unreadable file is ignored, since the KV store has the original. */
function alertFile(path: string, log: Logger): AlertServiceOptions['disk'] {
  return {
    save: (text) => writeMirrored(path, text),
    load: async () => {
      try {
        const saved = await loadMirrored(path, (content) => JSON.parse(content.toString()));
        return saved?.version === 1 && Array.isArray(saved.records) ? saved : undefined;
      } catch (error) {
        log.warn({ path, reason: messageOf(error) }, 'ignoring an unreadable file');
        return undefined;
      }
    },
  };
}

/** The disk's usage in percent, computed as `df` does. */
async function diskPercent(directory: string): Promise<number | undefined> {
  const disk = await statfs(directory).catch(() => undefined);
  if (disk === undefined || disk.blocks === 0) return undefined;
  const used = disk.blocks - disk.bfree;
  return Math.round((1_000 * used) / (used + disk.bavail)) / 10;
}
