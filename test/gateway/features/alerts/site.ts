import { setImmediate as turn } from 'node:timers/promises';
import { pino } from 'pino';
import { type AccountDirectory, createSigningKey, type Scope } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { aborted, delay, StepLog, VirtualClock } from '../../../../core/base/time/index.ts';
import type { SiteContacts } from '../../../../core/operations/sites.ts';
import {
  type AlertNotification,
  type AlertRuleRequest,
  alertRuleRequestSchema,
  type DeviceSettings,
  type GatewayStatus,
  type MetricValue,
  type Point,
  SHARD_COUNT,
  type StampedReading,
} from '../../../../core/protocol/index.ts';
import { changeLabel, LABELS, LabelMirror } from '../../../../gateway/admin/index.ts';
import { Detector } from '../../../../gateway/analytics/anomalies/index.ts';
import { beginAuditLog, selfEnrolling } from '../../../../gateway/cluster/audit-log/index.ts';
import type { Transport } from '../../../../gateway/cluster/transport/index.ts';
import { Collections } from '../../../../gateway/collections/index.ts';
import { type Freshness, freshnessOf, savedArrivals } from '../../../../gateway/devices/live-state/freshness.ts';
import { DeviceLimits, leastLimitMs } from '../../../../gateway/devices/live-state/limits.ts';
import { type DeviceEntry, DeviceRegistry, shiftLastSeenOnSteps } from '../../../../gateway/devices/registry/index.ts';
import { DeviceNames, type Edit } from '../../../../gateway/edits/index.ts';
import type { ProbeState, Report } from '../../../../gateway/features/alerts/core/index.ts';
import { AlertService } from '../../../../gateway/features/alerts/index.ts';
import type { Reporting } from '../../../../gateway/features/alerts/no-data/reporting-log.ts';
import { Notifications } from '../../../../gateway/features/notifications/index.ts';
import { LatestFeed, windowTraits } from '../../../../gateway/latest/index.ts';
import { Windows } from '../../../../gateway/metrics/index.ts';
import { FLAGS, SeriesTable } from '../../../../gateway/series/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { batchOf } from '../../series/batch-of.ts';

const STEP_MS = 250;
const NAMES = ['gateway-1', 'gateway-2'];

interface Gateway {
  service: AlertService;
  latest: LatestFeed;
  detector: Detector;
  table: SeriesTable;
  registry: DeviceRegistry;
  lead: (token: number | undefined) => void;
  onFrame?: Record<string, Parameters<Transport['onFrame']>[1]>;
}

/** Two gateways' alerting over an in-memory KV store, in virtual time. The first running gateway leads and owns every device. */
export class Site {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore(this.clock);
  readonly group = new MemoryCoordinator(this.store);
  readonly devices = new Map<string, DeviceEntry>();
  /** `attempts` holds every publish attempt, and `sent` the successful ones. */
  readonly attempts: AlertNotification[] = [];
  readonly sent: AlertNotification[] = [];
  readonly points: Point[] = [];
  readonly errors: string[] = [];
  readonly accounts = {
    isComplete: true,
    users: new Map<string, { scope?: Scope | undefined }>(),
    records: new Map<string, { isRemoved: boolean }>(),
  };
  edits: Edit[] = [];
  isBrokerUp = true;
  /** The gateways that cannot reach the broker. */
  readonly withoutBroker = new Set<string>();
  hasExternalKv = false;
  timeZone = 'UTC';
  publicUrl: string | undefined;
  contact: string | undefined;
  /** The gateways that cannot reach the KV store, and those that can read it but not write. */
  readonly cutOff = new Set<string>();
  readonly fullDisks = new Set<string>();
  /** Gateways do not reach each other, and each has every shard. */
  isPartitioned = false;
  /** The content of each gateway's alerts.json. */
  readonly disks = new Map<string, string>();
  diskReadMs = 0;
  /** The devices whose live state a gateway has asked to save. */
  readonly savedSoon = new Set<string>();
  problems: GatewayStatus['problems'];
  sites: (() => SiteContacts) | undefined;
  report: Partial<Report> = {};
  readonly #gateways = new Map<string, Gateway>();
  readonly #freshness = new Map<string, Freshness | undefined>();
  readonly silentAfterMs = new Map<string, number>();
  readonly reporting = new Map<string, Reporting>();
  readonly probes = new Map<string, ProbeState>();
  readonly offlineMs = new Map<string, number>();
  /**
   * Each device's last-seen time. `send` updates it last, so the alert engine sees the previous reading's time while it handles a new one.
   */
  readonly #savedMs = new Map<string, number>();
  readonly #author = { name: 'gateway', key: createSigningKey() };
  readonly #trust = new StepLog(
    () => this.clock.monotonicMs(),
    () => undefined,
  );
  readonly #firmware = new Map<string, string>();
  readonly #onDescribed: ((device: string) => void)[] = [];
  #boots = 0;
  #names = NAMES;
  #machines: Record<string, string> | undefined;

  static async start(
    names = NAMES,
    { hasAuditLog = true, machines }: { hasAuditLog?: boolean; machines?: Record<string, string> } = {},
  ): Promise<Site> {
    const site = new Site();
    site.#names = names;
    site.#machines = machines;
    if (hasAuditLog) await site.settle(beginAuditLog({ group: site.group, clock: site.clock, author: site.#author }));
    shiftLastSeenOnSteps({
      trust: site.#trust,
      clock: site.clock,
      entries: () => site.devices.values(),
      onShifted: () => {},
      signal: new AbortController().signal,
    });
    for (const name of names) site.boot(name);
    await site.pass(20_000);
    return site;
  }

  get service(): AlertService {
    return this.#first.service;
  }

  get latest(): LatestFeed {
    return this.#first.latest;
  }

  get summaries(): string[] {
    return this.sent.map(({ state, summary }) => `${state}: ${summary}`);
  }

  /** Renames a device as the gateway does: first its name and values, and then the records that name it. */
  async rename(from: string, to: string): Promise<void> {
    const deps = { group: this.group, clock: this.clock, author: this.#author };
    const move = {
      id: `${from}-${to}`,
      kind: 'rename',
      from,
      to,
      atMs: this.clock.wallMs(),
      by: 'ada',
      names: [[from, to]],
    };
    this.edits = [...this.edits, move as Edit];
    this.devices.set(to, { ...this.devices.get(from)!, device: to });
    this.devices.delete(from);
    if (this.#firmware.has(from)) this.setFirmware(to, this.#firmware.get(from)!);
    await this.settle(new Collections([LABELS], deps).move({ kind: 'device', from, to, by: 'ada' }));
    await this.moveDevice(from, to);
  }

  moveDevice(from: string, to: string): Promise<void> {
    return this.settle(this.service.collections.move({ kind: 'device', from, to, by: 'ada' }));
  }

  get states(): string[] {
    return this.sent.map(({ state }) => state);
  }

  get #first(): Gateway {
    return this.#gateways.values().next().value as Gateway;
  }

  serviceOf(name: string): AlertService {
    return (this.#gateways.get(name) as Gateway).service;
  }

  add(rule: Omit<AlertRuleRequest, 'name'> & { name?: string }): ReturnType<AlertService['add']> {
    return this.settle(this.service.add(alertRuleRequestSchema.parse({ name: 'rule', ...rule }), 'ada'));
  }

  /** Feeds a reading to the alert rules. `ageMs` is its timestamp's age on receipt, and `waitedMs` its time queued at the broker. */
  send(
    device: string,
    values: Record<string, MetricValue | null>,
    { ageMs = 0, waitedMs = 0, isBackfill = false, isUntimed = false, via = '', shard = -1 } = {},
  ): void {
    const receivedMs = this.clock.wallMs() - waitedMs;
    const tsMs = receivedMs - ageMs;
    const unavailable = Object.keys(values).filter((name) => values[name] === null);
    const metrics = Object.fromEntries(
      Object.entries(values).filter(([, value]) => value !== null),
    ) as StampedReading['metrics'];
    const reading: StampedReading = {
      site: 'home',
      device,
      boot: undefined,
      seq: undefined,
      tsMs,
      timeQuality: isUntimed ? 'none' : 'sync',
      metrics,
    };
    const lastSeenMs = isBackfill ? tsMs : receivedMs;
    const known = this.devices.get(device) ?? {
      site: 'home',
      device,
      availability: undefined,
      meta: undefined,
      metrics: {},
    };
    this.devices.set(device, { ...known, lastSeenMs, metrics: { ...known.metrics, ...values } });
    const { service, latest, detector, table, registry } = this.#gateways.get(via) ?? this.#first;
    const batch = batchOf(
      [reading],
      table,
      isBackfill ? FLAGS.history : FLAGS.fed | (isUntimed ? FLAGS.receiveTimed : 0),
    );
    if (unavailable.length > 0) batch.shapes[0] = table.rowOf('home', device).shapeOf(metrics, undefined, unavailable);
    if (shard >= 0) batch.shard[0] = shard;
    batch.receivedMs[0] = receivedMs;
    registry.noteInput('home', device, this.devices.get(device)?.input, undefined);
    registry.noteBatch(batch, 0, 1);
    this.#freshness.set(device, freshnessOf(registry.find('home', device)!, this.#saved(device)));
    // These windows have no store to fill them, so they must be open before their first reading.
    for (const { condition } of service.engine.mirror.rules.values())
      for (const input of condition.kind === 'threshold' ? condition.inputs : [])
        if (input.window) latest.windows?.read(device, input.metric, input);
    latest.note(batch, 0);
    service.engine.watcher.noteEvents(batch, 0, 1);
    service.engine.excursions.note(batch, 0, 1);
    service.engine.watcher.noteAnomalies(batch, 0, 1, detector);
    this.#savedMs.set(device, lastSeenMs);
  }

  #saved(device: string) {
    const metrics = () => Object.keys(this.devices.get(device)?.metrics ?? {});
    return { metrics, seenMs: this.#savedMs.get(device), freshness: this.#freshness.get(device) };
  }

  limitsOf(device: string, entry = this.devices.get(device)!): DeviceLimits {
    return new DeviceLimits(entry, savedArrivals(this.#saved(device)), this.silentAfterMs.get(device));
  }

  async label(device: string, change: DeviceSettings, act = 'device.label'): Promise<void> {
    const log = { group: this.group, clock: this.clock, author: this.#author };
    await this.settle(changeLabel(log, device, change, { act, details: {} }));
  }

  setFirmware(device: string, version: string): void {
    this.#firmware.set(device, version);
    for (const listener of this.#onDescribed) listener(device);
  }

  stepClock(byMs: number): void {
    this.clock.setWallMs(this.clock.wallMs() + byMs);
    this.#trust.record({ byMs, toMs: this.clock.wallMs(), cause: 'correction' });
  }

  /** Advances virtual time by `ms`, in steps of `stepMs`. A gateway's periodic tasks each run at most once per step. */
  async pass(ms: number, stepMs = STEP_MS): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      this.clock.advance(Math.min(stepMs, left));
      await turn();
    }
  }

  /** Runs the clock until the work is done. */
  async settle<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const done = (): void => {
      isDone = true;
    };
    work.then(done, done);
    while (!isDone) await this.pass(10);
    return work;
  }

  async kill(name: string): Promise<void> {
    const gateway = this.#gateways.get(name) as Gateway;
    this.#gateways.delete(name);
    const saved = this.disks.get(name);
    await this.settle(gateway.service.engine.stop());
    // Discards what a clean stop saves.
    if (saved !== undefined) this.disks.set(name, saved);
    this.#first?.lead(++this.#boots);
  }

  async stop(): Promise<void> {
    for (const name of [...this.#gateways.keys()]) await this.kill(name);
    this.store.stop();
  }

  boot(name: string): void {
    const detector = new Detector({ by: name, metrics: { temperature: 0.2 }, devicesMax: 10, onAlert: () => {} });
    const table = new SeriesTable();
    const registry = new DeviceRegistry(table, {
      recall: ({ device }) =>
        savedArrivals(this.#saved(device)).map((each) => ({
          seenMs: this.#savedMs.get(device) ?? Number.NaN,
          ...each,
        })),
    });
    const log = pino({ level: 'error' }, { write: (line) => this.errors.push(line) });
    const latest = new LatestFeed({
      site: 'home',
      clock: this.clock,
      entryOf: (device) => this.devices.get(device),
      log,
      windows: new Windows({
        clock: this.clock,
        timeZone: () => 'UTC',
        traitsOf: (device, field) => windowTraits(field, this.devices.get(device)),
      }),
    });
    const gateway = { latest, detector, table, registry } as Gateway;
    const { group } = this;
    const unavailable = (): Promise<never> =>
      Promise.reject(new LatticeError('COORDINATION_UNAVAILABLE', 'No quorum.'));
    const timeOut = (options?: { timeoutMs?: number; signal?: AbortSignal }): Promise<never> =>
      delay(this.clock, options?.timeoutMs ?? 5_000, options?.signal).then(unavailable);
    const { cutOff, clock } = this;
    async function* watch(...given: Parameters<typeof group.watch>): ReturnType<typeof group.watch> {
      for await (const batch of group.watch(...given)) {
        while (cutOff.has(name) && !given[1].signal.aborted) await delay(clock, STEP_MS, given[1].signal);
        yield batch;
      }
    }
    const coordinator = new Proxy(group, {
      get: (_, key: 'get' | 'put' | 'transaction' | 'watch') => {
        if (key === 'watch') return watch;
        const isRefused = cutOff.has(name) || (this.fullDisks.has(name) && (key === 'put' || key === 'transaction'));
        return isRefused ? (...given: object[]) => timeOut(given.at(-1)) : group[key]?.bind(group);
      },
    });
    const listen =
      <T>(set: (listener: T) => void) =>
      (listener: T) => {
        set(listener);
        return () => {};
      };
    const keys = { siteKey: 'a-site-key-for-tests' };
    const labels = new LabelMirror({ group: coordinator, clock });
    const options = {
      labels,
      descriptions: {
        of: (device) => ({ firmware: this.#firmware.get(device) }),
        onChange: listen((listener) => this.#onDescribed.push(listener)),
      },
      alongside: ({ signal }) => aborted(signal).then(() => labels.stop()),
      site: 'home',
      gateway: name,
      keys,
      author: selfEnrolling({ group: coordinator, clock: this.clock }, keys, this.#author),
      timeZone: () => this.timeZone,
      publicUrl: () => this.publicUrl,
      siteContact: () => this.contact,
      machines: this.#machines,
      storage: () => ({ stored: 0, fault: undefined }),
      automationProblems: () => (this.#first === gateway ? this.problems : []),
      sites: () => this.sites?.(),
      seenLagMs: 1_000,
      clock: this.clock,
      random: seededRandom(`${name}-${++this.#boots}`),
      detector: () => detector,
      disk: {
        load: async () => {
          if (this.diskReadMs > 0) await delay(clock, this.diskReadMs);
          return JSON.parse(this.disks.get(name) ?? 'null') ?? undefined;
        },
        save: async (text) => {
          if (this.fullDisks.has(name)) throw new LatticeError('DISK_FULL', 'The disk is full.');
          this.disks.set(name, text);
        },
      },
      trust: this.#trust,
      log,
      latest,
      agreement: {
        coordinator,
        onLeadership: listen((listener) => Object.assign(gateway, { lead: listener })),
        onMembers: listen((listener) => listener(this.#names)),
        transport: {
          isUp: (peer) => this.#gateways.has(peer) && !this.isPartitioned,
          onPeerUp: () => () => {},
          onFrame: (channel, listener) =>
            listen(() => Object.assign(gateway, { onFrame: { ...gateway.onFrame, [channel]: listener } }))(undefined),
          send: (peer, channel, bytes) =>
            this.#gateways.get(peer)?.onFrame?.[channel]?.(name, Buffer.from(bytes), undefined) === undefined,
        },
      },
      entryOf: (device) => this.devices.get(device),
      names: new DeviceNames(this),
      limitsOf: (entry) => this.limitsOf(entry.device, entry),
      leastLimitMs: (device) =>
        leastLimitMs(
          savedArrivals(this.#saved(device)),
          this.devices.get(device) ?? {},
          this.silentAfterMs.get(device),
        ),
      bridgeOf: (device) => device.split('.')[0],
      hasExternalKv: this.hasExternalKv,
      hasLogin: () => false,
      saveLatest: (device) => this.savedSoon.add(device),
      probes: {
        get: (device, field) => this.probes.get(`${device}/${field}`),
        set: (device, field, state) => this.probes.set(`${device}/${field}`, state),
      },
      people: {
        accounts: () => this.accounts as unknown as AccountDirectory,
        facts: async () => ({ locations: labels.locations(), formulas: [] }),
      },
      reporting: {
        get: (device) => ({
          reporting: this.reporting.get(device),
          seenMs: this.#savedMs.get(device),
          offlineMs: this.offlineMs.get(device),
        }),
        set: (device, reporting) => this.reporting.set(device, reporting),
      },
      devices: {
        entries: () => this.#entries(),
        lastSeen: () => this.#lastSeen(),
      },
      report: async () => ({
        currentShards: this.#first === gateway || this.isPartitioned ? [...Array(SHARD_COUNT).keys()] : [],
        brokers: [{ id: 'broker-1', isUp: true }],
        storesDown: [],
        singleCopy: [],
        upMs: Number.MAX_SAFE_INTEGER,
        diskPercent: 50,
        isDiskFull: this.fullDisks.has(name),
        losses: [],
        ...this.report,
      }),
      publish: async (_, payload) => {
        this.attempts.push(JSON.parse(payload));
        if (!this.isBrokerUp || this.withoutBroker.has(name)) throw new Error('The broker is down.');
        this.sent.push(JSON.parse(payload));
      },
      stores: [
        {
          write: async (points) => {
            this.points.push(...points);
            return { rejected: [] };
          },
        },
      ],
    };
    const openNotifications = (host) =>
      new Notifications({ ...options, group: coordinator, transport: options.agreement.transport }, host);
    gateway.service = new AlertService({ ...options, openNotifications });
    this.#gateways.set(name, gateway);
    gateway.service.engine.start();
    if (this.#first === gateway) gateway.lead(this.#boots);
  }

  *#entries(): Generator<DeviceEntry> {
    yield* this.devices.values();
  }

  *#lastSeen(): Generator<[string, number]> {
    for (const { device, lastSeenMs = 0 } of this.devices.values()) yield [device, lastSeenMs];
  }
}
