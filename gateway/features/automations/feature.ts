import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../core/base/errors/index.ts';
import { stateFile } from '../../../core/base/files/index.ts';
import { repeat, systemClock } from '../../../core/base/time/index.ts';
import { decodeMessage, deviceKey, filterMatches, MESH_ROOT, valuesOf } from '../../../core/protocol/index.ts';
import { migratedAutomationsFile } from '../../../migrations/automations.ts';
import { defineFeature, type Needs, type Running, type Switches } from '../../wiring/index.ts';
import type { ProbeState } from '../alerts/core/index.ts';
import { AutomationService, Engine, MeshEffects, RuleBook, type Saved, Tap } from './index.ts';
import { isConfirmed, SCHEDULE_ERROR_MS_MAX, thisMachine, waitForTimeMs } from './power-cut.ts';
import { automationRoutes } from './routes.ts';
import { automationsSection } from './section.ts';

/** How often a doubted time is checked again. */
const TIME_CHECK_MS = 5_000;

const NEEDS = [
  'authenticator',
  'broker',
  'claims',
  'cluster',
  'collections',
  'decoding',
  'devices',
  'fleet',
  'inputs',
  'latest',
  'meshTime',
  'notifications',
  'readings',
  'settings',
  'state',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Rules that turn switches on and off. */
export const automations = defineFeature({ name: 'automations', needs: NEEDS, start });

async function start(site: Given): Promise<Running> {
  const { config, clock, log, cluster, fleet, readings, devices, decoding, latest } = site;
  const [{ agreement, author }, { meshTime }] = [cluster, site];
  const file = stateFile(
    join(config.dataDir, 'automations.json'),
    { parse: (json) => json as Saved, migrate: migratedAutomationsFile },
    { log },
  );
  const { labels } = devices;
  const directory = { ...devices, locationOf: labels.locationOf };
  /** Reads a switch's state from a message that bypassed the pipeline. Its other values are ignored, as they are not calibrated. */
  const onReport = (topic: string, payload: Buffer): void => {
    if (topic.startsWith(`${MESH_ROOT}/`)) return;
    const message = { topic, payload, account: '', receivedMs: Math.round(clock.wallMs()), isTrial: true };
    try {
      for (const { device, reading } of decodeMessage(message, { ...decoding, inputs: site.inputs.decode })) {
        // Skips a device name that several sources, such as bridges, use, since this message's source is unknown.
        if (site.claims.of(deviceKey(config.site, device)).length > 1) continue;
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
    sender: site.notifications()!.relay,
    connector: site.broker.connector,
    clock,
    shadows: fleet.shadows,
    ownName: directory.ownName,
    outputs: () => engine.table.outputs.values(),
    canIngest: () => readings.fault === undefined,
    onReport,
  });
  const restoredMs = await readFile(join(config.dataDir, 'restored'), 'utf8').then(Number, () => 0);
  if (restoredMs > 0) effects.outages.noteRestore(restoredMs);
  const [machine, last] = await Promise.all([thisMachine(clock), file.load()]);
  const waitEndMs = clock.monotonicMs() + (config.time.waitAfterPowerCut ? waitForTimeMs(last, machine) : 0);
  const engine = new Engine({
    gateway: config.id,
    get timeZone() {
      return decoding.timeZone;
    },
    transport: agreement.transport,
    clock,
    isTimeKnown: () => !meshTime.mayBeBehind,
    directory: {
      ...directory,
      entry: (device) => effects.outages.apply(directory.entry(device)),
    },
    effects,
    // A saved doubt has no time limit, so one that has a limit is not saved.
    save: (state) =>
      file.save({ ...state, boot: machine.boot, ...(Number.isFinite(waitEndMs) && { isTimeDoubted: false }) }),
    onNewRules: (rules) => {
      tap.seed(rules);
      if (rules.some(({ locations }) => locations.length > 0)) void labels.load().then(() => tap.seed(rules));
    },
    onReview: (lost) => tap.review(lost),
    onChange: () => {
      if (tap.refresh()) readings.feed.restart();
      if (tap.usesLocations) void labels.load();
    },
    log,
  });
  // Saved apart from the alerts' findings, which also count how long a value has stayed the same.
  const saved = site.state.probesOf<ProbeState>(config.site);
  const probes: typeof saved = {
    get: (device, metric) => saved.get(device, `${metric}~switch`),
    set: (device, metric, state) => saved.set(device, `${metric}~switch`, state),
  };
  const tap: Tap = new Tap({
    site: config.site,
    clock,
    directory,
    engine,
    latest,
    labels,
    liveOf: devices.live,
    probes,
  });
  const isWaitOver = async (): Promise<boolean> =>
    clock.monotonicMs() >= waitEndMs ||
    cluster.time.meshAt(clock.monotonicMs()).kind === 'absolute' ||
    isConfirmed(clock, systemClock);
  engine.start(last, !(await isWaitOver()));
  const timeCheck = repeat(clock, TIME_CHECK_MS, async () => {
    if (!engine.isTimeDoubted) timeCheck.cancel();
    else if (await isWaitOver()) engine.trustTime();
  });
  const book = new RuleBook({
    group: agreement.coordinator,
    author,
    clock,
    log,
    onRules(rules) {
      engine.setRules(rules?.filter(({ awaitedSwitch }) => awaitedSwitch === undefined));
      void service.startWaiting(rules);
    },
  });
  site.collections.add(book.collection);
  const stopped = new AbortController();
  const following = book.follow(stopped.signal);
  const unsubscribe = meshTime.trust.onStep((step) => {
    // Someone has set the clocks. A small correction may only settle a difference between the wrong clocks of several nodes.
    if (step.cause === 'operator' || (step.cause === 'correction' && step.byMs > SCHEDULE_ERROR_MS_MAX))
      engine.trustTime();
    engine.onStep(step);
  });
  const isDenied = (user: string, topic: string): boolean =>
    site.authenticator.directory.records
      .get(user)
      ?.acl?.deny.some((filter) => filterMatches(filter.replaceAll('%u', user).replace(/[^/]*%c[^/]*/g, '+'), topic)) ??
    false;
  const service: AutomationService = new AutomationService({
    engine,
    tap,
    book,
    effects,
    directory,
    isDenied,
    keys: config,
    get timeZone() {
      return decoding.timeZone;
    },
    clock,
  });
  const switches: Switches = {
    isConnected: () => effects.isConnected,
    problems: () => service.problems(),
    urgentShards: () => tap.urgentShards(),
    suspend: () => engine.suspend('noBroker'),
    resume: () => engine.resume(),
  };
  return {
    provides: { switches },
    routes: (app) => automationRoutes(app, site, service),
    sections: [automationsSection(site, { service, book, directory })],
    hasRules: () => engine.isInUse,
    async onEdit(event) {
      if (event.kind === 'replace') await service.endManualOn(event.replacement.ownName, event.move.by);
      if (event.kind === 'retire') await service.released(event.ownName);
    },
    findings: () => service.problems(),
    async stop() {
      stopped.abort();
      unsubscribe();
      timeCheck.cancel();
      tap.windows?.stop();
      await Promise.all([engine.stop(), following]);
    },
  };
}
