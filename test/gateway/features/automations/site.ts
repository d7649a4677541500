import { pino } from 'pino';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type Clock, delay, type Timer, VirtualClock } from '../../../../core/base/time/index.ts';
import { Switch } from '../../../../core/device/calls/index.ts';
import { type AutomationRequest, automationRequestSchema } from '../../../../core/protocol/automations/automations.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import type { Transport } from '../../../../gateway/cluster/transport/index.ts';
import { followName } from '../../../../gateway/collections/index.ts';
import { type DeviceEntry, DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';
import { actionText } from '../../../../gateway/features/automations/actions.ts';
import {
  AutomationService,
  Engine,
  RuleBook,
  type Saved,
  Tap,
} from '../../../../gateway/features/automations/index.ts';
import { Outages } from '../../../../gateway/features/automations/outages.ts';
import { LatestFeed } from '../../../../gateway/latest/index.ts';
import { FLAGS, SeriesTable } from '../../../../gateway/series/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { batchOf } from '../../series/batch-of.ts';

const NAMES = ['gateway-1', 'gateway-2'];
export const FAN = { name: 'fan', when: 'temperature > 30', devices: ['greenhouse'], switch: 'plug' };

interface Node {
  engine: Engine;
  latest: LatestFeed;
  tap: Tap;
  outages: Outages;
  book: RuleBook;
  table: SeriesTable;
  registry: DeviceRegistry;
  service: AutomationService;
  stopped: AbortController;
  onFrame?: Parameters<Transport['onFrame']>[1] | undefined;
  /** While it is frozen, the callbacks that wait. */
  frozen?: (() => void)[] | undefined;
}

/** Gateways, a sensor and a Tasmota plug, in virtual time. Each boot has a monotonic clock of its own. */
export class Site {
  readonly clock = new VirtualClock(Date.parse('2027-01-15T12:00:00Z'));
  readonly store = new MemoryStore(this.clock);
  readonly group = new MemoryCoordinator(this.store);
  bedsLocation = 'Tunnel';
  readonly labels = { isLoaded: true };
  readonly nodes = new Map<string, Node>();
  readonly devices = new Map<string, DeviceEntry>();
  /** Every command that left a gateway on the plug's side of the network. */
  readonly commands: { isOn: boolean; atMs: number; by: string }[] = [];
  readonly actions: string[] = [];
  readonly errors: string[] = [];
  /** The present names of moved devices, by their own names. */
  readonly names = new Map<string, string>();
  /** The last command for each switch but the plug, by topic. */
  readonly others = new Map<string | undefined, boolean>();
  /** The plug's changes of state. */
  readonly toggles: boolean[] = [];
  isOn = false;
  /** The plug's own timer, while it runs. */
  countdown: Timer | undefined;
  /** The output `pump` of the device `shed`, which ends its leases with the production code. */
  readonly pump = new Switch({
    clock: this.clock,
    drive() {},
    after: (delayMs, callback) => {
      const timer = this.clock.setTimer(delayMs, callback);
      return () => timer.cancel();
    },
    onChange() {},
  });
  hasQuorum: (gateway: string) => boolean = () => true;
  isLost: () => boolean = () => false;
  isTimeKnown = true;
  hasBroker = true;
  /** What happens to a save on any gateway. */
  disk: 'works' | 'full' | 'hangs' = 'works';
  /** During a partition, the gateways on whose sides the sensor and the plug are. */
  partition: { sensor: string; plug: string } | undefined;
  readonly disks = new Map<string, string>();
  readonly #author = { name: 'gateway', key: createSigningKey() };
  readonly #table = new SeriesTable();
  readonly #names: string[];
  #boots = 0;

  private constructor(count: number) {
    this.#names = NAMES.slice(0, count);
  }

  static async start(count = 1): Promise<Site> {
    const site = new Site(count);
    await site.settle(beginAuditLog({ group: site.group, clock: site.clock, author: site.#author }));
    site.describe('greenhouse', { temperature: 20 });
    site.describe('plug', { relay: false, power: 0 }, 'tasmota');
    for (const name of site.#names) site.boot(name);
    await site.pass(20_000);
    return site;
  }

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  get service(): AutomationService {
    return (this.nodes.values().next().value as Node).service;
  }

  get book(): RuleBook {
    return (this.nodes.values().next().value as Node).book;
  }

  moveDevice(from: string, to: string, isMerge = false): Promise<void> {
    return this.settle(followName(this.book.collection, { kind: 'device', from, to, by: 'ada', isMerge }));
  }

  get actors(): string[] {
    return [...this.nodes].flatMap(([name, { engine, frozen }]) => (engine.election.isActing && !frozen ? name : []));
  }

  describe(device: string, metrics: DeviceEntry['metrics'], input?: string): void {
    const entry = { site: 'home', device, availability: undefined, meta: undefined, lastSeenMs: 0, metrics };
    this.devices.set(device, { ...entry, ...(input && { input }) });
  }

  update(device: string, { metrics, ...rest }: Partial<DeviceEntry>): void {
    if (!this.devices.has(device)) this.describe(device, {});
    const entry = this.devices.get(device) as DeviceEntry;
    Object.assign(entry, rest, { metrics: { ...entry.metrics, ...metrics } });
  }

  add(rule: Partial<AutomationRequest> = {}, by = 'ada'): ReturnType<AutomationService['add']> {
    return this.settle(this.service.add(automationRequestSchema.parse({ ...FAN, ...rule }), by));
  }

  /** `ageMs` is the reading's age on receipt, and `waitedMs` its time at the broker. The last gateway ingests it. */
  send(
    device: string,
    metrics: Record<string, MetricValue>,
    { ageMs = 0, waitedMs = 0, flags = +FLAGS.fed } = {},
  ): void {
    const receivedMs = this.clock.wallMs() - waitedMs;
    const reading = { site: 'home', device, boot: undefined, seq: undefined, tsMs: receivedMs - ageMs, metrics };
    const owner = this.#owner(device);
    if (owner === undefined) return;
    const batch = batchOf([{ ...reading, timeQuality: 'sync' }], owner.table, flags);
    batch.receivedMs[0] = receivedMs;
    if (!(flags & FLAGS.history)) this.update(device, { metrics, lastSeenMs: receivedMs });
    owner.registry.noteBatch(batch, 0, 1);
    owner.latest.note(batch, 0);
  }

  sendUnavailable(device: string, metric: string): void {
    const reading = { site: 'home', device, boot: undefined, seq: undefined, tsMs: this.clock.wallMs() };
    const batch = batchOf([{ ...reading, metrics: { uptime: 1 }, timeQuality: 'sync' }], this.#table, FLAGS.fed);
    batch.shapes[0] = this.#table.rowOf('home', device).shapeOf({ uptime: 1 }, 1, [metric]);
    this.update(device, { metrics: { [metric]: null } });
    this.#owner(device)?.latest.note(batch, 0);
  }

  /** Sends the temperature once a second for a while. */
  async hold(temperature: number, ms = 1_000): Promise<void> {
    for (let left = ms; left > 0; left -= 1_000) {
      this.send('greenhouse', { temperature });
      await this.pass(Math.min(left, 1_000));
    }
  }

  setRelay(isOn: boolean): void {
    if (isOn !== this.isOn) this.toggles.push(isOn);
    this.isOn = isOn;
    this.clock.setTimer(10, () => {
      if (this.isLost()) return;
      const name = this.names.get('plug') ?? 'plug';
      const { meta } = this.devices.get(name) ?? {};
      this.describe(name, { relay: isOn, power: 0 }, 'tasmota');
      this.update(name, { meta });
      this.send(name, { relay: isOn });
    });
  }

  /** Restarts the plug, which loses its timer. */
  reboot(isOn: boolean): void {
    this.#setCountdown(0);
    this.setRelay(isOn);
  }

  #setCountdown(ms: number): void {
    this.countdown?.cancel();
    this.countdown = ms === 0 ? undefined : this.clock.setTimer(ms, () => this.reboot(false));
  }

  stepClock(byMs: number): void {
    this.clock.setWallMs(this.clock.wallMs() + byMs);
    for (const { registry } of this.nodes.values())
      for (const device of this.devices.keys()) {
        const live = registry.find('home', device);
        if (live?.lastSeenMs) live.lastSeenMs += byMs;
      }
    for (const { engine } of this.nodes.values())
      engine.onStep({ byMs, toMs: this.clock.wallMs(), cause: 'correction' });
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 250) {
      this.clock.advance(Math.min(250, left));
      for (let turn = 0; turn < 6; turn++) await undefined;
    }
  }

  /** Runs the clock until the work is done. */
  async settle<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const done = (): void => {
      isDone = true;
    };
    work.then(done, done);
    while (!isDone) {
      await new Promise(setImmediate);
      this.clock.advance(25);
    }
    return work;
  }

  /** As SIGKILL: nothing is saved or sent. */
  kill(name: string): void {
    this.nodes.get(name)?.stopped.abort();
    this.nodes.delete(name);
  }

  /** Stops the named gateways together and gracefully, as SIGTERM would. */
  async shutDown(...names: string[]): Promise<void> {
    await this.settle(
      Promise.all(
        names.map((name) =>
          this.nodes
            .get(name)
            ?.engine.stop()
            .then(() => this.kill(name)),
        ),
      ),
    );
  }

  /** As SIGSTOP. Returns SIGCONT. */
  freeze(name: string): () => void {
    const node = this.nodes.get(name) as Node;
    const waiting: (() => void)[] = [];
    node.frozen = waiting;
    return () => {
      node.frozen = undefined;
      for (const callback of waiting) callback();
    };
  }

  stop(): void {
    for (const name of this.#names) this.kill(name);
    this.store.stop();
  }

  boot(name: string, { hasQuorum = true, isTimeDoubted = false } = {}): void {
    const table = new SeriesTable();
    const node = {
      stopped: new AbortController(),
      outages: new Outages(),
      table,
      registry: new DeviceRegistry(table, {}),
    } as Node;
    const { signal } = node.stopped;
    const originMs = this.nowMs - (++this.#boots % 3) * 50_000_000;
    const whenRunning = (of: Node, callback: () => void): unknown =>
      of.stopped.signal.aborted || (of.frozen === undefined ? callback() : of.frozen.push(callback));
    const clock: Clock = {
      monotonicMs: () => this.nowMs - originMs,
      wallMs: () => this.clock.wallMs(),
      setTimer: (ms, callback) => this.clock.setTimer(ms, () => whenRunning(node, callback)),
    };
    const log = pino({ level: 'warn' }, { write: (line) => this.errors.push(line) });
    const isUp = (peer: string): boolean => this.nodes.has(peer) && this.partition === undefined;
    const directory = {
      entry: (device: string) => node.outages.apply(this.devices.get(device)),
      names: () => [...this.devices.keys()],
      locationOf: (device: string) =>
        device.startsWith('bed') && this.labels.isLoaded ? this.bedsLocation : undefined,
      ownName: (device: string) =>
        [...this.names].find(([, name]) => name === device)?.[0] ?? device.replace('-renamed', ''),
      nameOf: (own: string) => this.names.get(own) ?? own,
    };
    const command = (isOn: boolean | undefined, timerMs?: number): void => {
      if ((this.partition?.plug ?? name) !== name) return;
      if (isOn !== undefined) this.commands.push({ isOn, atMs: this.nowMs, by: name });
      if (this.isLost()) return;
      if (timerMs !== undefined) this.#setCountdown(timerMs);
      if (isOn !== undefined) this.setRelay(isOn);
    };
    const effects: ConstructorParameters<typeof Engine>[0]['effects'] = {
      outages: node.outages,
      use: (isNeeded) => isNeeded && this.hasBroker,
      switch: async ({ ownName, output, commands }, isOn, leaseMs) => {
        if (ownName === 'shed') {
          if (signal.aborted || this.isLost()) return null;
          if (leaseMs && !this.devices.get('shed')?.meta?.hasLeases) return 'absent';
          return this.pump.set(isOn, leaseMs).then(() => isOn);
        }
        if (ownName === 'pi') return this.devices.get('pi')?.meta?.outputs?.includes(output) ? isOn : 'absent';
        if (ownName === 'plug') command(isOn);
        else this.others.set(commands?.on.topic, isOn);
        return undefined;
      },
      run: async (action) => {
        if (action.kind === 'webhook') throw new Error('HTTP 500');
        const { topic = '', payload = '' } = action.kind === 'publish' ? action : {};
        if (topic.startsWith('cmnd/plug/TimedPower')) command(payload === '' ? undefined : true, Number(payload));
        else if (topic === 'cmnd/plug/POWER') command(payload === 'ON');
        else if (!signal.aborted) this.actions.push(actionText(action));
      },
    };
    const common = { clock, directory, effects, log, timeZone: 'Europe/Berlin' };
    const engine = new Engine({
      ...common,
      gateway: name,
      isTimeKnown: () => this.isTimeKnown,
      transport: {
        peers: () => this.#names.flatMap((id) => (id === name ? [] : ({ id, isUp: isUp(id) } as never))),
        onFrame: (_, listener) => {
          node.onFrame = listener;
          return () => {};
        },
        send: (peer, _, bytes) => {
          const to = this.nodes.get(peer);
          if (to === undefined || !isUp(peer) || signal.aborted) return false;
          this.clock.setTimer(2, () => whenRunning(to, () => to.onFrame?.(name, Buffer.from(bytes), undefined)));
          return true;
        },
      },
      save: async (saved) => {
        while (this.disk === 'hangs' && !signal.aborted) await delay(clock, 250);
        if (this.disk === 'full') throw new Error('ENOSPC');
        if (!signal.aborted) this.disks.set(name, JSON.stringify(saved));
      },
      onChange: () => node.tap.refresh(),
      onNewRules: (rules) => node.tap.seed(rules),
      onReview: (lost) => node.tap.review(lost),
    });
    const latest = new LatestFeed({ site: 'home', clock, entryOf: (device) => this.devices.get(device), log });
    const tap = new Tap({
      ...common,
      site: 'home',
      engine,
      latest,
      labels: this.labels,
      liveOf: (device) => node.registry.find('home', device),
    });
    const group = new MemoryCoordinator(this.store);
    group.range = (...args) =>
      this.hasQuorum(name) && !node.frozen
        ? this.group.range(...args)
        : Promise.reject(new LatticeError('COORDINATION_UNAVAILABLE', 'No quorum.'));
    const book = new RuleBook({
      ...common,
      group,
      author: this.#author,
      onRules: (rules) => engine.setRules(rules),
    });
    const isDenied = (user: string, topic: string): boolean => user === 'limited' && topic.startsWith('cmnd/');
    const keys = { siteKey: 'a-site-key-for-tests' };
    Object.assign(node, {
      engine,
      latest,
      tap,
      book,
      service: new AutomationService({ ...common, engine, tap, book, isDenied, keys }),
    });
    this.nodes.set(name, node);
    const disk = this.disks.get(name);
    engine.start(disk === undefined ? undefined : (JSON.parse(disk) as Saved), isTimeDoubted);
    if (hasQuorum) void book.follow(signal);
  }

  #owner(device: string): Node | undefined {
    const side = this.partition?.[device === 'plug' ? 'plug' : 'sensor'];
    return [...this.nodes].findLast(([name, { frozen }]) => frozen === undefined && (side ?? name) === name)?.[1];
  }
}
