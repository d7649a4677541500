import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AccountDirectory } from '../../core/auth/index.ts';
import { messageOf } from '../../core/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../core/files/index.ts';
import { decodeMessage, filterMatches, type InputDecoder, MESH_ROOT, valuesOf } from '../../core/protocol/index.ts';
import type { AlertService } from '../alerts/index.ts';
import { AutomationService, Engine, MeshEffects, RuleBook, type Saved, Tap } from '../automations/index.ts';
import { brokersOf, type GatewayConfig } from '../config.ts';
import type { GatewayDeps } from './deps.ts';
import { decodeOptionsOf } from './device-notes.ts';
import type { FleetParts } from './fleet.ts';
import type { Readings } from './readings.ts';
import type { SiteParts } from './site.ts';

export interface AutomationPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  site: SiteParts;
  fleet: FleetParts;
  readings: Readings;
  alerts: AlertService | undefined;
  decode: InputDecoder;
  accounts: Pick<AccountDirectory, 'records'>;
}

export interface AutomationParts {
  service: AutomationService;
  engine: Engine;
  effects: MeshEffects;
  stop(): Promise<void>;
}

/** Starts automations, or returns undefined without consensus. Open `site` and `fleet` first. */
export async function startAutomations(options: AutomationPartsOptions): Promise<AutomationParts | undefined> {
  const { config, site, fleet, readings, alerts, accounts } = options;
  const { agreement, author, meshClock: clock, timeTrust } = site;
  if (agreement === undefined || author === undefined) return undefined;
  const { log } = options.deps;
  const { registry } = readings;
  const { timeZone } = decodeOptionsOf(config);
  const path = join(config.dataDir, 'automations.json');
  const directory = {
    entry: (device: string) => fleet.device(config.site, device, registry.get(config.site, device)),
    entries: () => fleet.devices(registry.entries()).filter((entry) => entry.site === config.site),
    locationOf: (device: string) => alerts?.engine.directory.locationOf(device),
    ownName: (device: string) => fleet.names.ownName(device),
    nameOf: (ownName: string) => fleet.names.nameOf(ownName) ?? ownName,
  };
  /** Only the switches' own states are taken: other values have not been calibrated or checked. */
  const onReport = (topic: string, payload: Buffer): void => {
    if (topic.startsWith(`${MESH_ROOT}/`)) return;
    const message = { topic, payload, account: '', receivedMs: Math.round(clock.wallMs()), isTrial: true };
    try {
      for (const { device, reading } of decodeMessage(message, {
        ...decodeOptionsOf(config),
        inputs: options.decode,
      })) {
        for (const { target } of engine.table.outputs.values()) {
          const value = reading && target?.ownName === device ? valuesOf(reading)[target.output] : undefined;
          if (target && value !== undefined)
            engine.note([{ device: target.device, metric: target.output, value, atMs: engine.nowMs() }]);
        }
      }
    } catch (error) {
      log.debug({ topic, reason: messageOf(error) }, 'skipping an unreadable message of a switch');
    }
  };
  const effects: MeshEffects = new MeshEffects({
    site: config.site,
    keys: config,
    brokers: brokersOf(config.broker),
    tls: config.tls,
    clock,
    shadows: fleet.shadows,
    ownName: directory.ownName,
    outputs: () => engine.table.outputs.values(),
    canIngest: () => readings.fault === undefined,
    onReport,
  });
  const restoredMs = await readFile(join(config.dataDir, 'restored'), 'utf8').then(Number, () => 0);
  if (restoredMs > 0) effects.outages.noteRestore(restoredMs);
  const engine = new Engine({
    gateway: config.id,
    timeZone,
    transport: agreement.transport,
    clock,
    isTimeKnown: () => !['implausible', 'behind'].includes(timeTrust.doubt() ?? ''),
    directory: {
      ...directory,
      entry: (device) => effects.outages.apply(directory.entry(device)),
    },
    effects,
    save: (saved) => writeMirrored(path, JSON.stringify(saved)),
    onNewRules: (rules) => {
      tap.seed(rules);
      if (rules.some(({ locations }) => locations.length > 0))
        void alerts?.engine.directory.load().then(() => tap.seed(rules));
    },
    onChange: () => {
      if (tap.refresh()) readings.feed.restart();
      if (tap.usesLocations) void alerts?.engine.directory.load();
    },
    log,
  });
  const tap: Tap = new Tap({
    site: config.site,
    clock,
    directory,
    engine,
    liveOf: (device) => registry.find(config.site, device),
  });
  readings.tap = tap;
  const saved = await loadMirrored(path, (bytes) => JSON.parse(bytes.toString()) as Saved, { log }).catch(
    (error: unknown) =>
      void log.error({ file: path, reason: messageOf(error) }, 'failed to read the state of automations'),
  );
  engine.start(saved);
  const book = new RuleBook({
    group: agreement.coordinator,
    author,
    clock,
    log,
    onRules: (rules) => engine.setRules(rules),
  });
  const stopped = new AbortController();
  const following = book.follow(stopped.signal);
  const unsubscribe = timeTrust.onStep((step) => engine.onStep(step));
  const isDenied = (user: string, topic: string): boolean =>
    accounts.records
      .get(user)
      ?.acl?.deny.some((filter) => filterMatches(filter.replaceAll('%u', user).replace(/[^/]*%c[^/]*/g, '+'), topic)) ??
    false;
  return {
    service: new AutomationService({ engine, tap, book, effects, directory, isDenied, keys: config, timeZone, clock }),
    engine,
    effects,
    async stop() {
      stopped.abort();
      unsubscribe();
      await Promise.all([engine.stop(), following]);
    },
  };
}
