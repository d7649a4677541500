import { setImmediate as turn } from 'node:timers/promises';
import { type Random, seededRandom } from '../../../core/base/random/index.ts';
import { MINUTE_MS } from '../../../core/base/time/units.ts';
import { shardOf } from '../../../core/protocol/index.ts';
import { type StubbedRequest, stubHttp } from '../../support/stub-http.ts';
import { check, type Failure, type Model } from './check.ts';
import { Cluster, type Node } from './cluster.ts';
import { type Reading, SITE } from './host.ts';
import { Inbox } from './inbox.ts';
import { type Device, type Event, LIMIT_CEL, RULES, type Scenario, scenarioOf } from './scenario.ts';

/*
 * Runs the production alerts and automations on several gateways in virtual time, while devices fail and gateways are disturbed. Once the
 * faults have stopped, the alerts, the switches and each recipient's last words must match the devices, at two checks in a row.
 */

const STEP_MS = { faults: 50, calm: 250 };
/** Allowance (design/alerts.md, Flapping): the longest wait covers a hold of 15 minutes, and the collection of the message that ends it. */
const SETTLE_MINUTES = { min: 2, max: 19 };

export interface Result {
  failures: Failure[];
  /** The seed, the first failure of each kind, and their devices' history; undefined if the run passed. */
  report: string | undefined;
  /** Every message that was received. */
  transcript: string[];
}

/** Replaces node:http's requests while it runs, so runs must not overlap. */
export async function simulateRules(seed: number, minutes = 5): Promise<Result> {
  const run = new Run(seed, minutes * MINUTE_MS);
  const unstub = stubHttp((request) => run.receive(request));
  try {
    return await run.run();
  } finally {
    unstub();
  }
}

interface Sensor extends Model {
  isWarm: boolean;
  /** While it is offline or catching up, its readings queue in the device. */
  queue: Omit<Reading, 'receivedMs'>[];
  offlineUntilMs: number;
  /** Whether a gateway has ingested its latest reading. */
  isIngested?: boolean;
}

class Run {
  readonly #seed: number;
  readonly #random: Random;
  readonly #scenario: Scenario;
  readonly #cluster: Cluster;
  readonly #sensors = new Map<Device, Sensor>();
  readonly #switches = new Map<string, boolean>();
  /** By the path of the recipient's URL. */
  readonly #inboxes = new Map<string, Inbox>();
  readonly #history: { atMs: number; text: string; device?: Device | undefined }[] = [];
  readonly #errors: Failure[] = [];
  /** By the time of each press of the button, the ids of its notifications. */
  readonly #presses = new Map<number, Set<string>>();

  constructor(seed: number, durationMs: number) {
    [this.#seed, this.#random] = [seed, seededRandom(seed)];
    this.#scenario = scenarioOf(seed, this.#random.fork('scenario'), durationMs);
    const { devices, phones } = this.#scenario;
    for (const { name, topic, sees } of phones) this.#inboxes.set(`/${topic}`, new Inbox(name, sees, devices));
    for (const name of ['webhook', 'mqtt']) this.#inboxes.set(`/${name}`, new Inbox(name, devices, devices));
    this.#cluster = new Cluster(this.#scenario, this.#random.fork('cluster'), {
      publish: (payload) => this.#onPublish(payload),
      command: (plug, isOn) => this.#setSwitch(plug, isOn),
      onError: (line) => this.#errors.push({ text: `error: ${line}` }),
      onIngest: (reading, node) => this.#onIngest(reading, node),
      note: (text) => this.#note(text),
    });
  }

  get #nowMs(): number {
    return this.#cluster.clock.wallMs();
  }

  receive({ url: { pathname }, headers, body }: StubbedRequest): number {
    const [inbox, { title = '' }] = [this.#inboxes.get(pathname)!, headers];
    const encoded = /^=\?UTF-8\?B\?(.*)\?=$/.exec(title)?.[1];
    if (inbox.name === 'webhook') inbox.readJson(body, this.#nowMs);
    else inbox.readText(encoded ? Buffer.from(encoded, 'base64').toString() : title, body, this.#nowMs);
    return 200;
  }

  async run(): Promise<Result> {
    const [scenario, cluster, inboxes] = [this.#scenario, this.#cluster, [...this.#inboxes.values()]];
    while (cluster.nodes.length < scenario.gateways) cluster.join();
    for (const device of scenario.devices) this.#startSensor(device);
    for (const { name } of scenario.plugs) this.#setSwitch(name, false);
    await this.#pass(5_000, STEP_MS.calm);
    let isConfigured = false;
    const configuring = cluster.nodes[0]!.boot!.gateway.configure().finally(() => (isConfigured = true));
    while (!isConfigured) await Promise.race([configuring, this.#pass(STEP_MS.calm, STEP_MS.calm)]);
    await this.#pass(20_000, STEP_MS.calm);

    for (const event of scenario.events) cluster.clock.setTimer(event.atMs, () => this.#apply(event));
    const presses = this.#random.fork('presses');
    for (const { atMs } of scenario.events.filter((event) => 'forMs' in event).slice(0, 8)) {
      const firstMs = atMs + presses.below(8_000);
      for (const ms of [firstMs, firstMs + 300]) cluster.clock.setTimer(ms, () => this.#press());
    }
    await this.#pass(
      Math.max(...scenario.events.map((event) => event.atMs + ('forMs' in event ? event.forMs : 0))) + 5_000,
      STEP_MS.faults,
    );
    this.#note('the faults have stopped');

    let [failures, passes]: [Failure[], number] = [[], 0];
    for (let minute = 1; minute <= SETTLE_MINUTES.max && passes < 2; minute++) {
      await this.#pass(MINUTE_MS, STEP_MS.calm);
      const alerts = cluster.nodes.map(({ name, boot }) => [name, boot!.gateway.alerts()] as [string, never[]]);
      failures = [
        ...this.#errors,
        ...[...this.#presses].flatMap(([atMs, { size }]) =>
          size === 1 ? [] : { text: `event: the press at ${timeOf(atMs)} has ${size} notifications` },
        ),
        ...check({ scenario, models: this.#sensors, alerts, switches: this.#switches, inboxes }),
      ];
      passes = failures.length === 0 && minute >= SETTLE_MINUTES.min ? passes + 1 : 0;
    }
    const transcript = inboxes.flatMap(({ name, messages }) =>
      messages.map(({ atMs, text }) => `${timeOf(atMs)} to ${name}: ${text}`),
    );
    cluster.close();
    return { failures, transcript, report: failures[0] && this.#report(failures) };
  }

  async #pass(ms: number, stepMs: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
      this.#cluster.clock.advance(stepMs);
      this.#cluster.step();
      await turn();
    }
  }

  #note(text: string, device?: Device): void {
    this.#history.push({ atMs: this.#nowMs, text, device });
  }

  #startSensor(device: Device): void {
    const truth = {
      name: device.name,
      valueCel: 0,
      isDark: false,
      warmings: 0,
      breachMs: Infinity,
      outageMs: Infinity,
    };
    const excuses = { isSwitchExcused: false };
    this.#sensors.set(device, { ...truth, ...excuses, isWarm: false, queue: [], offlineUntilMs: 0 });
    const repeat = (afterMs: number): unknown =>
      this.#cluster.clock.setTimer(afterMs, () => {
        this.#measure(device);
        repeat(device.intervalMs!);
      });
    this.#measure(device);
    if (device.intervalMs) repeat(this.#random.below(device.intervalMs));
  }

  #measure(device: Device): void {
    const sensor = this.#sensors.get(device)!;
    if (sensor.isDark) return;
    const [normalCel, warmCel] = device.kind === 'freezer' ? [-18, 25] : [3, 12];
    const valueCel = (sensor.isWarm ? warmCel : normalCel) + this.#random.below(10) / 10;
    if (sensor.isWarm !== sensor.valueCel > LIMIT_CEL) {
      this.#note(`${device.name} measures ${valueCel} °C`, device);
      sensor.warmings += Number(sensor.isWarm);
      if (sensor.isWarm) sensor.breachMs = Math.min(sensor.breachMs, this.#nowMs);
    }
    Object.assign(sensor, { valueCel, isIngested: false });
    if (sensor.queue.push({ device, metrics: { temperature: valueCel }, takenMs: this.#nowMs }) === 1)
      this.#drain(sensor);
  }

  #drain(sensor: Sensor): void {
    const waitMs = sensor.offlineUntilMs - this.#nowMs;
    if (waitMs <= 0) this.#publish(sensor.queue.shift()!);
    if (sensor.queue.length > 0) this.#cluster.clock.setTimer(Math.max(waitMs, 200), () => this.#drain(sensor));
  }

  #publish(reading: Omit<Reading, 'receivedMs'>): void {
    this.#cluster.shards[reading.device.shard]!.journal.push({ ...reading, receivedMs: this.#nowMs });
  }

  #setSwitch(name: string, isOn: boolean): void {
    const { sensor } = this.#scenario.plugs.find((plug) => plug.name === name)!;
    if (this.#switches.get(name) !== isOn) this.#note(`${name} goes ${isOn ? 'on' : 'off'}`, sensor);
    this.#switches.set(name, isOn);
    const device = { name, kind: 'plug', shard: shardOf(SITE, name), intervalMs: undefined };
    this.#publish({ device, metrics: { relay: isOn, power: 0 }, takenMs: this.#nowMs });
  }

  /** The button shares the shard at which the first fault is aimed. */
  #press(): void {
    if (this.#presses.has(this.#nowMs)) return;
    this.#presses.set(this.#nowMs, new Set());
    const { shard } = this.#scenario.events.find((event) => 'forMs' in event)!.device;
    const device = { name: 'button', kind: 'button', shard, intervalMs: undefined };
    this.#publish({ device, metrics: { action: 'single' }, takenMs: this.#nowMs });
  }

  #onPublish(payload: string): void {
    const { id, rule, isEvent, atMs } = JSON.parse(payload);
    if (rule === 'bell' && isEvent) this.#presses.get(atMs)!.add(id);
    else if (rule === 'bell') this.#errors.push({ text: `event: the rule sends ${payload}` });
    else if (rule !== RULES.again.name) this.#inboxes.get('/mqtt')!.readJson(payload, this.#nowMs);
  }

  #onIngest({ device, metrics, takenMs }: Reading, node: Node): void {
    const [sensor, ageMs] = [this.#sensors.get(device as Device), this.#nowMs - takenMs];
    if (!sensor || metrics['temperature'] !== sensor.valueCel) return;
    if (device.kind === 'cellar')
      this.#note(`${node.name} ingests ${sensor.valueCel} °C, ${ageMs / 1_000} s old`, device as Device);
    // Allowance (`AGE_MS_MAX` of automations): they ignore a reading that is over 30 s old when it first arrives.
    if (!sensor.isIngested) sensor.isSwitchExcused = ageMs > 30_000;
    sensor.isIngested = true;
  }

  #apply(event: Event): void {
    const [{ device }, cluster, random] = [event, this.#cluster, this.#random];
    const [sensor, shard, { running }] = [this.#sensors.get(device)!, cluster.shards[device.shard]!, cluster];
    const [anyNode, forMs] = [running[random.below(running.length)], 'forMs' in event ? event.forMs : 0];
    const victim = (random.below(3) === 0 ? cluster.leader : shard.owner) ?? anyNode;
    const shards = (): typeof cluster.shards =>
      cluster.shards.filter((each) => each === shard || random.below(4) === 0);
    const lasting = `for ${forMs / 1_000} s`;
    switch (event.kind) {
      case 'warm':
      case 'cool':
        sensor.isWarm = event.kind === 'warm';
        this.#measure(device);
        break;
      case 'dark':
      case 'back':
        sensor.isDark = event.kind === 'dark';
        sensor.outageMs = Math.min(sensor.outageMs, this.#nowMs);
        this.#note(`${device.name} ${sensor.isDark ? 'goes silent' : 'returns'}`, device);
        this.#measure(device);
        break;
      case 'backlog':
        sensor.offlineUntilMs = Math.max(sensor.offlineUntilMs, this.#nowMs + forMs);
        if (device.intervalMs) sensor.outageMs = this.#nowMs;
        this.#note(`${device.name} queues its readings ${lasting}`, device);
        break;
      case 'gap':
        cluster.move(shards(), undefined, forMs);
        this.#note(`the shard of ${device.name} and others have no owner ${lasting}`);
        break;
      case 'join':
      case 'move': {
        const isJoin = event.kind === 'join' && cluster.nodes.length < 4;
        const to = isJoin ? cluster.join(forMs / 2) : (running.find((node) => node !== shard.owner) ?? anyNode);
        if (isJoin) this.#note(`${to!.name} joins, and cannot read the rules for ${forMs / 2_000} s`);
        cluster.move(shards(), to);
        this.#note(`the shard of ${device.name} and others move to ${to?.name}`);
        break;
      }
      case 'cut off':
      case 'no quorum':
        for (const node of event.kind === 'no quorum' ? cluster.nodes : victim ? [victim] : [])
          node.cutOffUntilMs = Math.max(node.cutOffUntilMs, this.#nowMs + forMs);
        this.#note(`${event.kind === 'no quorum' ? 'every gateway' : victim?.name} loses the KV store ${lasting}`);
        break;
      case 'rename':
        if (sensor.name !== device.name || !anyNode?.state.get('entry', device.name)) return;
        sensor.name = `${device.name}-new`;
        cluster.rename(anyNode, device.name, sensor.name);
        this.#note(`${anyNode.name} renames ${device.name} to ${sensor.name}`, device);
        break;
      case 'crash':
        if (victim?.boot) this.#crash(victim, forMs);
    }
  }

  #crash(node: Node, downMs: number): void {
    const cluster = this.#cluster;
    cluster.crash(node, 1_000 + this.#random.below(5_000));
    this.#note(`${node.name} crashes`);
    cluster.clock.setTimer(downMs, () => {
      this.#note(`${node.name} restarts`);
      cluster.start(node);
    });
  }

  #report(failures: Failure[]): string {
    const { gateways, devices, forMs, silentMs } = this.#scenario;
    const kinds = [...Map.groupBy(failures, ({ text, inbox }) => text.split(':')[0]! + inbox?.name).values()];
    const shown = new Set(kinds.map(([first]) => first!.device));
    const inboxes = new Set(kinds.map(([first]) => first!.inbox ?? this.#inboxes.get('/mqtt')!));
    const messages = [...inboxes].flatMap(({ name, messages }) =>
      messages
        .filter(({ named, text }) => named.some((device) => shown.has(device)) || /\d+ devices|Many alarms/.test(text))
        .map(({ atMs, text }) => ({ atMs, text: `to ${name}: ${text.slice(0, 300)}` })),
    );
    const events = this.#history.filter(({ device }) => !device || shown.has(device));
    const history = [...events, ...messages].sort((one, other) => one.atMs - other.atMs);
    return [
      `seed ${this.#seed}: ${gateways} gateways, ${devices.length} devices, for ${forMs} ms, silent after ${silentMs ?? '-'} ms`,
      ...kinds.map(([first, ...more]) => `  ${first!.text}${more.length > 0 ? ` (and ${more.length} more)` : ''}`),
      ...history.map(({ atMs, text }) => `    ${timeOf(atMs)} ${text}`),
    ].join('\n');
  }
}

const timeOf = (atMs: number): string => new Date(atMs).toISOString().slice(14, 23);
