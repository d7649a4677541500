import { pino } from 'pino';
import { type AccountDirectory, createSigningKey } from '../../../core/auth/index.ts';
import { DAY_MS, HOUR_MS } from '../../../core/base/time/index.ts';
import type { FieldRow } from '../../../core/history/index.ts';
import { automationRequestSchema } from '../../../core/protocol/automations/automations.ts';
import { alertRuleRequestSchema, shardOf } from '../../../core/protocol/index.ts';
import { LABELS, LABELS_PREFIX } from '../../../gateway/admin/device-labels.ts';
import { LabelMirror } from '../../../gateway/admin/index.ts';
import { beginAuditLog } from '../../../gateway/cluster/audit-log/index.ts';
import { Collections } from '../../../gateway/collections/index.ts';
import { freshnessOf, savedArrivals } from '../../../gateway/devices/live-state/freshness.ts';
import { DeviceLimits, leastLimitMs } from '../../../gateway/devices/live-state/limits.ts';
import { type DeviceEntry, DeviceRegistry, type LiveDevice } from '../../../gateway/devices/registry/index.ts';
import { DeviceNames, type Move } from '../../../gateway/edits/index.ts';
import type { ProbeState } from '../../../gateway/features/alerts/core/index.ts';
import { AlertService, activeAlerts } from '../../../gateway/features/alerts/index.ts';
import { AutomationService, Engine, RuleBook, Tap } from '../../../gateway/features/automations/index.ts';
import { Outages } from '../../../gateway/features/automations/outages.ts';
import { Notifications } from '../../../gateway/features/notifications/index.ts';
import { LatestFeed, windowTraits } from '../../../gateway/latest/index.ts';
import { Windows } from '../../../gateway/metrics/index.ts';
import { FLAGS, ReadingBatch, SeriesTable } from '../../../gateway/series/index.ts';
import { type Host, type Reading, SITE } from './host.ts';
import { LIMIT_CEL, RULES, type Scenario } from './scenario.ts';

const KEYS = { siteKey: 'a-site-key-for-tests' };
const AUTHOR = { name: 'gateway', key: createSigningKey() };
const SEEN_LAG_MS = 3_000;

export type Gateway = ReturnType<typeof startGateway>;

/**
 * Starts one boot of a gateway, wired as in the `feature.ts` of alerts and of automations. This is the simulation's only file that
 * constructs or calls the code under test.
 */
export function startGateway(host: Host, scenario: Scenario) {
  const { name: gateway, clock, coordinator: group, transport, state, disk } = host;
  const log = pino({ level: 'error' }, { write: host.onError });
  const deps = { group, clock, log, author: AUTHOR };
  const edits = { edits: state.moves };
  const [names, labels, table] = [new DeviceNames(edits), new LabelMirror(deps), new SeriesTable()];

  const unsaved = new Set<LiveDevice>();
  const saved = (device: string) => ({
    metrics: () => Object.keys(state.get('entry', device)?.metrics ?? {}),
    seenMs: state.get('entry', device)?.lastSeenMs,
    freshness: state.get('freshness', device),
  });
  const arrivals = (device: string) => savedArrivals(saved(device));
  const registry = new DeviceRegistry(table, {
    recall: ({ device }) => arrivals(device).map((each) => ({ seenMs: saved(device).seenMs ?? Number.NaN, ...each })),
    onNewest: (device, _, batch, index) => {
      unsaved.add(device);
      latest.note(batch, index);
    },
    onOlder: (batch, index) => latest.noteOlder(batch, index),
  });
  const entryOf = (device: string): DeviceEntry | undefined => {
    const [own, shared] = [registry.get(SITE, device), state.get('entry', device)];
    return own ? { ...shared, ...own, metrics: { ...shared?.metrics, ...own.metrics } } : shared;
  };
  const windows = new Windows({
    clock,
    timeZone: () => 'UTC',
    traitsOf: (device, field) => windowTraits(field, entryOf(device)),
    isLocal: (device) => host.owns(shardOf(SITE, names.ownName(device))),
    history: {
      settled: async () => {},
      rows: (device, field, fromMs, toMs) => [
        host
          .stored(names.ownName(device))
          .flatMap(({ takenMs, metrics }): FieldRow[] =>
            takenMs >= fromMs && takenMs < toMs ? [[takenMs, metrics[field]]] : [],
          ),
      ],
    },
  });
  const latest = new LatestFeed({ site: SITE, clock, entryOf, log, windows });
  const saveValues = (devices: Iterable<LiveDevice> = unsaved): void => {
    for (const live of devices) {
      unsaved.delete(live);
      state.set('freshness', live.row.device, freshnessOf(live, saved(live.row.device)));
      state.set('entry', live.row.device, live.entry());
    }
  };
  const probes = (suffix: string) => ({
    get: (device: string, metric: string) => state.get('probes', device)?.[metric + suffix],
    set: (device: string, metric: string, probe: ProbeState) =>
      state.set('probes', device, { ...state.get('probes', device), [metric + suffix]: probe }),
  });
  const users = new Map(scenario.phones.map(({ name, scope }) => [name, { scope }]));

  const options = {
    ...deps,
    site: SITE,
    gateway,
    keys: KEYS,
    random: host.random,
    timeZone: () => 'UTC',
    publicUrl: () => undefined,
    people: {
      accounts: () => ({ isComplete: true, users, records: new Map() }) as unknown as AccountDirectory,
      facts: () => labels.load().then(() => ({ locations: labels.locations(), formulas: [], renamed: names.renamed })),
    },
    storage: () => ({ stored: 0, fault: undefined }),
    automationProblems: () => automations.problems(),
    agreement: { coordinator: group, transport, onLeadership: host.onLeadership, onMembers: host.onMembers },
    publish: async (_, payload) => host.publish(payload),
    stores: [],
    disk: {
      load: async () => JSON.parse(disk.get('alerts.json') ?? 'null') ?? undefined,
      save: async (text) => void disk.set('alerts.json', text),
    },
    devices: {
      entries: () => state.devices().map(entryOf),
      *lastSeen() {
        for (const device of state.devices()) yield [device, saved(device).seenMs ?? 0];
      },
    },
    entryOf,
    latest,
    labels,
    names,
    limitsOf: (entry) => new DeviceLimits(entry, arrivals(entry.device), undefined),
    leastLimitMs: (device) => leastLimitMs(arrivals(device), state.get('entry', device) ?? {}),
    bridgeOf: () => undefined,
    hasLogin: () => false,
    probes: probes(''),
    saveLatest: () => {},
    reporting: {
      get: (device) => ({
        reporting: state.get('reporting', device),
        seenMs: saved(device).seenMs,
        offlineMs: undefined,
      }),
      set: (device, reporting) => state.set('reporting', device, reporting),
    },
    seenLagMs: SEEN_LAG_MS,
    detector: () => undefined,
    report: async () => ({
      storesDown: [],
      singleCopy: [],
      isDiskFull: false,
      upMs: Number.MAX_SAFE_INTEGER,
      ...host.status(),
      brokers: [{ id: 'broker', isUp: true }],
      losses: [],
    }),
  };
  const openNotifications = (outbox) => new Notifications({ ...options, transport }, outbox);
  const alerts: AlertService = new AlertService({ ...options, openNotifications });

  const outages = new Outages();
  const directory = {
    entry: (device: string) => outages.apply(entryOf(device)),
    names: () => state.devices(),
    locationOf: labels.locationOf,
    ownName: (device: string) => names.ownName(device),
    nameOf: (own: string) => names.nameOf(own) ?? own,
  };
  const effects = {
    outages,
    use: (isNeeded: boolean) => isNeeded,
    switch: async ({ ownName }: { ownName: string }, isOn: boolean) => void host.command(ownName, isOn),
    run: async () => {},
  };
  const common = { ...deps, site: SITE, timeZone: 'UTC', directory, effects };
  const engine: Engine = new Engine({
    ...common,
    gateway,
    transport,
    isTimeKnown: () => true,
    save: async (snapshot) => void disk.set('automations.json', JSON.stringify(snapshot)),
    onNewRules: (rules) => void tap.seed(rules),
    onReview: (lost) => tap.review(lost),
    onChange: () => void tap.refresh(),
  });
  const tap: Tap = new Tap({
    ...common,
    engine,
    latest,
    labels,
    liveOf: (device) => registry.find(SITE, device),
    probes: probes('~switch'),
  });
  const book = new RuleBook({ ...deps, onRules: (rules) => engine.setRules(rules) });
  const automations = new AutomationService({ ...common, engine, tap, book, isDenied: () => false, keys: KEYS });

  const collections = new Collections([LABELS], deps);
  for (const each of [...alerts.collections.all, book.collection]) collections.add(each as never);
  void labels.load();
  alerts.engine.start();
  engine.start(JSON.parse(disk.get('automations.json') ?? 'null') ?? undefined);
  void book.follow(new AbortController().signal);

  const clear = (device: string): void => {
    saveValues();
    state.clear(device);
  };
  return {
    /** Writes the changed latest values to the live state. */
    saveValues,

    stop: () => alerts.engine.stop(),

    /** `isLive` is false for a reading that reached the broker before this gateway got its shard. */
    ingest({ device: own, metrics, takenMs, receivedMs }: Reading, isLive: boolean): void {
      const [device, batch] = [directory.nameOf(own.name), new ReadingBatch()];
      const reading = { site: SITE, device, boot: undefined, seq: undefined, tsMs: takenMs, metrics, shard: own.shard };
      const shape = table.rowOf(SITE, device).shapeOf(metrics);
      batch.append(
        shape,
        { ...reading, timeQuality: 'sync' },
        receivedMs,
        FLAGS.fed | (isLive ? FLAGS.live : FLAGS.inherited),
      );
      registry.noteInput(SITE, device, { plug: 'tasmota', button: 'zigbee2mqtt' }[own.kind], own.shard);
      registry.noteMeta(SITE, device, { reportIntervalMs: own.intervalMs ?? HOUR_MS });
      registry.noteBatch(batch, 0, 1);
      alerts.engine.watcher.noteEvents(batch, 0, 1);
      alerts.engine.excursions.note(batch, 0, 1);
    },

    loseShards(shards: ReadonlySet<number>): void {
      saveValues([...unsaved].filter(({ shard }) => shards.has(shard)));
      registry.forget(shards);
      latest.forget(shards);
    },

    /** Starts a rename, as the gateway that received the request. */
    rename(move: Move): void {
      saveValues();
      state.copy(move.from, move.to);
      state.addMove(move);
    },

    /** The `moveSeen` edit event. */
    seeMove(move: Move): void {
      const { from, to } = move;
      edits.edits = state.moves;
      // As the edits feature does.
      const carryOver = (latest: DeviceEntry | undefined): void => {
        const copy = state.get('entry', to);
        if ((latest?.lastSeenMs ?? 0) > (copy?.lastSeenMs ?? 0))
          state.set('entry', to, { ...copy, ...latest, device: to });
      };
      const own = registry.get(SITE, from);
      for (const each of [state.get('entry', from), own]) carryOver(each);
      if (own) clock.setTimer(3_000, () => carryOver(registry.get(SITE, to) ?? own));
      clear(from);
      for (const device of [from, to]) registry.remove(SITE, device);
      latest.onEdit({ kind: 'moveSeen', move });
    },

    /** The leader's `move` edit event, after which labels and rules have the new name. */
    followMove: (move: Move) => collections.move({ ...move, kind: 'device' }),

    alerts: () => activeAlerts(alerts.engine.mirror, clock.wallMs()),

    /** Sets up the labels, contacts and rules. The plugs must have reported. */
    async configure(): Promise<void> {
      const { devices, phones, plugs, forMs, silentMs } = scenario;
      await beginAuditLog(deps);
      const labelled = devices.map(({ name, label, location }) =>
        group.put(LABELS_PREFIX + name, JSON.stringify({ label, location })),
      );
      await Promise.all(labelled);
      await alerts.setup.setServices({ ntfy: 'https://ntfy.invalid', allowsStaff: true }, 'ada');
      for (const { name, scope, topic } of phones)
        await alerts.setup.setOwn({ service: 'ntfy', topic }, { username: name, role: scope ? 'staff' : 'operator' });
      const destinations = [{ channel: 'webhook', url: 'https://hooks.invalid/webhook' }];
      const to = { contacts: phones.map(({ name }) => name), destinations };
      const periodic = ['fridge-*', 'freezer-*'];
      const when = `temperature > ${LIMIT_CEL}`;
      const add = (rule: object) => alerts.add(alertRuleRequestSchema.parse({ ...to, ...rule }), 'ada');
      await add({ ...RULES.warm, when, forMs, devices: [...periodic, 'cellar-*'] });
      if (silentMs) await add({ ...RULES.silent, when: 'silent', forMs: silentMs, devices: periodic });
      await add({
        name: 'bell',
        when: 'action == single',
        devices: ['button'],
        contacts: ['nobody'],
        destinations: [],
      });
      const again = `count(${when}, 1h) >= 2`;
      await add({ ...RULES.again, when: again, devices: ['cellar-*'], contacts: ['nobody'], destinations: [] });
      for (const { name, sensor } of plugs) {
        const request = { name, when, devices: [sensor.name], switch: name, staleMs: DAY_MS };
        await automations.add(automationRequestSchema.parse(request), 'ada');
      }
    },
  };
}
