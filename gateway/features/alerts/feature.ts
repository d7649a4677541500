import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from '../../../core/base/errors/index.ts';
import { stateFile } from '../../../core/base/files/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { linkBase } from '../../../core/net/index.ts';
import { HEALTH_INTERVAL_MS, SHARD_COUNT } from '../../../core/protocol/index.ts';
import { consoleOrigin, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { migratedAlertsFile } from '../../../migrations/alerts.ts';
import { Alerts } from '../../analytics/anomalies/index.ts';
import { restartLagMs } from '../../devices/live-state/index.ts';
import type { EditEvent } from '../../edits/index.ts';
import { WINDOWS_MAX } from '../../metrics/index.ts';
import { isCaughtUp } from '../../pipeline/accounting/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { DowntimeWatch } from './downtime-file.ts';
import { savedSchema } from './engine/fallback.ts';
import { AlertService, clockFindings, fillAlertMetrics } from './index.ts';
import { EventArchive } from './past/archive.ts';
import { alertRoutes } from './routes.ts';
import { alertSections } from './section.ts';
import { alarmAfterMs } from './setup/silence-limits.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    alerts: AlertService;
  }
}

const LOW_WEAR_FACTOR = 10;
/** Extra lag allowed in devices' last-seen times, for the feed's fetch interval and CRDT replication. */
const SEEN_SLACK_MS = 2_000;
const LOSSES_MAX = 32;
const FULL_PERCENT = 99.9;
/** Extracts the id of an embedded store from an output name of the form `embedded ID/...`. */
const EMBEDDED = /^embedded ([^/]+)\//;

const REREAD_MS = 10_000;

const NEEDS = [
  'authenticator',
  'broker',
  'cluster',
  'collections',
  'connected',
  'decoding',
  'deps',
  'devices',
  'fleet',
  'latest',
  'meshTime',
  'openNotifications',
  'owns',
  'readings',
  'scopes',
  'settings',
  'shards',
  'state',
  'store',
  'switches',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Anomaly detection, and the users' alert rules. */
export const alerts = defineFeature({
  name: 'alerts',
  needs: NEEDS,
  start(site) {
    const { config, broker, state } = site;
    const anomalies = new Alerts({ gatewayId: config.id, config: config.anomalies, publish: broker.publish });
    const service = createService(site, anomalies);
    const { engine } = service;
    state.settings.onChange(() => engine.watcher.reindex());
    site.readings.onShardsLost.push((shards) => anomalies.forget(shards));
    for (const each of service.collections.all) site.collections.add(each);
    void site.devices.labels.load();
    engine.start();
    return {
      provides: { alerts: service },
      routes: (app) => alertRoutes(app, service, site.devices.inPath, site),
      sections: alertSections(service, site),
      heldPosition: () => engine.heldPosition(),
      observe(batch, from, to, position) {
        engine.watcher.noteEvents(batch, from, to, position);
        engine.excursions.note(batch, from, to);
        if (engine.watcher.hasAnomalyRules) engine.watcher.noteAnomalies(batch, from, to, anomalies);
        else anomalies.noteBatch(batch, from, to);
      },
      observeUnstored(batch, index) {
        engine.watcher.noteEvents(batch, index, index + 1);
        if (engine.watcher.hasAnomalyRules) engine.watcher.noteAnomalies(batch, index, index + 1, anomalies);
      },
      status() {
        const [used, max] = [anomalies.detector?.devices ?? 0, config.anomalies.devicesMax];
        const advice = 'more are not monitored: raise gateway.anomalies.devicesMax';
        const windows = {
          name: 'windows of rules and formulas',
          used: site.latest.windows?.size ?? 0,
          max: WINDOWS_MAX,
          advice: 'further ones are unknown: let rules with windows cover fewer devices',
        };
        return {
          alerts: engine.status(),
          limits: [{ name: 'devices in anomaly detection', used, max, advice }, windows],
        };
      },
      hasRules: () => engine.mirror.rules.size > 0,
      isAway: (device) => engine.mirror.away.has(device),
      alarmAfterMs(entry) {
        if (entry.site !== config.site || engine.mirror.away.has(entry.device)) return undefined;
        const monitors = (field: string): boolean => anomalies.detector?.monitors(field) === true;
        return alarmAfterMs([...engine.mirror.rules.values()], entry, site.devices, monitors);
      },
      onEdit: (event) => followEdit(event, config.site, service, anomalies),
      findings: () => [
        ...engine.findings(),
        ...clockFindings(site.readings.live.registry.devices(), engine.directory, site.clock.wallMs()),
      ],
      fillMetrics(registry) {
        anomalies.fillMetrics(registry);
        fillAlertMetrics(registry, engine.status());
      },
      close: () => engine.stop(),
    };
  },
});

async function followEdit(event: EditEvent, site: string, service: AlertService, { detector }: Alerts) {
  if (event.kind === 'moveSeen') {
    const { from, to, untilMs } = event.move;
    detector?.move(site, from, untilMs === undefined ? to : undefined);
  } else if (event.kind === 'replace') await service.engine.noteReplaced(event.move, event.replacement);
  else if (event.kind === 'forget') detector?.move(event.site, event.device);
  else if (event.kind === 'delete') {
    const { entry, isDeleted } = event;
    const open = detector?.anomalyOf(site, entry.device);
    if (typeof open === 'object' && isDeleted(open.metric, open.value, entry.lastSeenMs))
      detector?.move(site, entry.device);
  }
}

function createService(site: Given, anomalies: Alerts): AlertService {
  const { config, deps, clock, state, readings, owns } = site;
  const { agreement, author } = site.cluster;
  const { delivery } = readings.recovered;
  const downtime = new DowntimeWatch(site);
  let percent: number | undefined;
  let diskDueMs = Number.NEGATIVE_INFINITY;
  const isDiskFull = (): boolean => (percent ?? 0) >= FULL_PERCENT || codeOf(readings.fault) === 'DISK_FULL';
  const storageFault = (): string | undefined => {
    if (isDiskFull()) return 'the disk is full';
    if (readings.diskState !== undefined) return `the disk is ${readings.diskState}`;
    if (!readings.replicator.isStoreUp) return 'the store is down';
    if (!delivery.journals.all.some(({ state }) => state === 'up')) return 'no broker is reachable';
    return readings.refusal;
  };
  const lagMs = SEEN_SLACK_MS + config.state.lastValueIntervalMs * (config.buffer.wear === 'low' ? LOW_WEAR_FACTOR : 1);
  const [startedMs, savedDevices] = [clock.monotonicMs(), [...state.devices.names()].length];
  const localUrl = consoleLink(config.admin?.meshDir, clock);
  return new AlertService({
    site: config.site,
    gateway: config.id,
    timeZone: () => (site.settings.state === 'unloaded' ? undefined : site.settings.current.timeZone),
    units: () => site.settings.current.units,
    publicUrl: () => linkBase(site.settings.current.publicUrl, localUrl()),
    people: { accounts: () => site.authenticator.directory, facts: () => site.scopes.facts() },
    machines: config.machines,
    sites: () => site.connected()?.directory?.contacts(),
    keys: config,
    storage: () => ({ stored: readings.recovered.tally.written.stored, fault: storageFault() }),
    alongside: (engine) => downtime.run(engine),
    automationProblems: () => site.switches()?.problems(),
    agreement,
    author,
    openNotifications: site.openNotifications()!,
    archive: outputOf(config.store).language === 'influxql' ? new EventArchive(site) : undefined,
    clock,
    random: deps.random.fork('alerts'),
    log: deps.log,
    isDiskUnwritable: () => readings.isDiskUnwritable,
    disk: stateFile(
      join(config.dataDir, 'alerts.json'),
      { parse: (json) => savedSchema.parse(json), migrate: migratedAlertsFile },
      { log: deps.log },
    ),
    devices: { entries: site.devices.scan, lastSeen: (name) => state.devices.lastSeen(name) },
    entryOf: site.devices.entry,
    latest: site.latest,
    labels: site.devices.labels,
    descriptions: { of: site.devices.factsOf, onChange: (listener) => state.devices.onMeta(config.site, listener) },
    names: site.fleet.names,
    limitsOf: (entry) => state.devices.limitsOf(entry),
    leastLimitMs: (device) => state.devices.leastLimitMs(config.site, device),
    bridgeOf: (device) => state.devices.accountOf(config.site, device),
    hasExternalKv: agreement.driver !== 'raft',
    hasLogin: site.devices.hasLogin,
    probes: state.probesOf(config.site),
    saveLatest: (device) => state.saveValuesSoon(config.site, device),
    reporting: {
      get: (device) => state.devices.presence(config.site, device),
      set: (device, reporting) => state.noteReporting(config.site, device, reporting),
    },
    get seenLagMs() {
      return lagMs + restartLagMs(savedDevices, clock.monotonicMs() - startedMs);
    },
    trust: site.meshTime.trust,
    detector: () => anomalies.detector,
    report: async () => {
      const journals = delivery.journals.all.filter(({ state }) => state !== 'lost');
      const read = journals.filter(({ state }) => state === 'up');
      const isCurrent = read.length > 0 && read.every((journal) => isCaughtUp(journal, clock.wallMs()));
      const gaps = delivery.gaps.sort((a, b) => b.toMs - a.toMs).slice(0, LOSSES_MAX);
      if (isDiskFull() || clock.monotonicMs() >= diskDueMs) {
        percent = await diskPercent(config.dataDir);
        diskDueMs = clock.monotonicMs() + HEALTH_INTERVAL_MS;
      }
      return {
        currentShards: isCurrent ? [...Array(SHARD_COUNT).keys()].filter(owns) : [],
        brokers: journals.map(({ broker, state }) => ({ id: broker, isUp: state === 'up' })),
        storesDown: readings.replicator
          .status()
          .flatMap(({ name, isUp }) => (isUp ? [] : (EMBEDDED.exec(name)?.[1] ?? name))),
        singleCopy: [...readings.brokerHealth]
          .filter(([, { replication }]) => replication?.state === 'single')
          .filter(([, { atMs }]) => Math.abs(clock.wallMs() - atMs) < 3 * HEALTH_INTERVAL_MS)
          .map(([broker]) => `${broker} acknowledges with one copy`),
        diskPercent: percent,
        isDiskFull: isDiskFull(),
        hasHandedOver: site.shards.service.hasHandedOver || undefined,
        ...(await downtime.report()),
        losses: gaps.map(({ node, cause, toMs }) => ({ node, cause, atMs: toMs })),
      };
    },
  });
}

/** The disk's usage in percent, computed as `df` does. */
async function diskPercent(directory: string): Promise<number | undefined> {
  const disk = await statfs(directory).catch(() => undefined);
  if (disk === undefined || disk.blocks === 0) return undefined;
  const used = disk.blocks - disk.bfree;
  return Math.round((1_000 * used) / (used + disk.bavail)) / 10;
}

/** Returns a function that gives the console's present address on the local network. A hand-written configuration has none. */
function consoleLink(meshDir: string | undefined, clock: Clock): () => string | undefined {
  let origin: string | undefined;
  let dueMs = -Infinity;
  return () => {
    if (meshDir === undefined || clock.monotonicMs() < dueMs) return origin;
    try {
      origin = consoleOrigin(loadEndpoints(meshDir));
      dueMs = clock.monotonicMs() + REREAD_MS;
    } catch {
      // A failing disk must not hold up an alarm, which gets the last known address.
    }
    return origin;
  };
}
