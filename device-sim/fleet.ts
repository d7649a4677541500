import type { LatticeError } from '../core/base/errors/index.ts';
import { type Random, seededRandom, systemRandom } from '../core/base/random/index.ts';
import { type Clock, delay, systemClock, waitAtMost } from '../core/base/time/index.ts';
import { ConnectGate, type DeviceLinkEvents, fetchSecrets, type Link } from '../core/device/link/index.ts';
import { FleetClocks } from './clock/index.ts';
import { type ConnectedDevice, connectedDevice, type Shared } from './connected-device.ts';
import { deviceLogin, subscriberCredentials } from './credentials.ts';
import { type HistoryBatch, historyOf, historySize } from './history.ts';
import type { ModelHost } from './model/index.ts';
import { Network } from './network/index.ts';
import { Phases } from './phases.ts';
import { type DevicePlan, planDevices } from './plan.ts';
import { bootId } from './reading-stream.ts';
import { endS, type Scenario } from './scenario.ts';
import { Subscriber } from './subscriber.ts';
import { ArrivalCheck, FleetStats, type StatsSnapshot, type Summary } from './summary/index.ts';
import { type Truth, truthOfClocks, truthOfFault } from './truth/index.ts';

export interface FleetDeps {
  clock?: Clock;
  /** For boot ids and reconnect jitter; device values come from the scenario's seed. */
  random?: Random;
  /** CA certificate for mqtts brokers, as PEM. */
  ca?: string | undefined;
  /** Client certificate and key for all connections, as PEM. */
  cert?: string | undefined;
  key?: string | undefined;
  onProblem?: (device: string, error: LatticeError) => void;
  /** This process's share of the devices, indexed from 0. Default: all. */
  part?: Part | undefined;
  /** Compares what a subscriber receives with what was sent. Default false. */
  isChecked?: boolean | undefined;
  onTruth?: (truth: Truth) => void;
  onImitation?: ModelHost['onImitation'];
  /** The past to simulate before the fleet is returned. `write` gets about `readings` readings. */
  history?:
    | { durationMs: number; write(batches: AsyncIterable<HistoryBatch>, readings: number): Promise<void> }
    | undefined;
  /** Replaces the network in tests. */
  createLink?: (plan: DevicePlan, events: DeviceLinkEvents) => Link;
}

export interface Part {
  index: number;
  of: number;
}

export interface Fleet {
  readonly devices: readonly string[];
  readonly wasEverUp: boolean;
  start(): void;
  /** Resolves when the scenario's stop condition is met; never without one. */
  readonly finished: Promise<void>;
  /** Stops producing readings. Resolves when none is outstanding, or after the timeout; the counts are then final. Idempotent. */
  end(timeoutMs: number): Promise<void>;
  /** Ends, publishes `offline` and disconnects. Idempotent. */
  stop(): Promise<void>;
  summary(): Summary;
  /** Raw counts, for merging with other processes'. */
  snapshot(): StatsSnapshot;
}

/** How long stop() waits for outstanding readings if end() was not called first. */
const END_TIMEOUT_MS = 3_000;
const DRAIN_POLL_MS = 20;
/** How long to wait for acknowledged readings to reach the subscriber after the run. */
const ARRIVAL_TIMEOUT_MS = 1_500;
const SUBSCRIBE_TIMEOUT_MS = 5_000;
/** Limits the wait for `offline` messages to be sent; MQTT last wills report the remaining devices as offline. */
const LEAVE_TIMEOUT_MS = 1_000;

/** Plans a scenario's devices, with a random seed if it has none. Nothing is sent before start(). Rejects with DEVICE_CODE_FAILED if a model fails. */
export async function createFleet(scenario: Scenario, deps: FleetDeps = {}): Promise<Fleet> {
  const clock = deps.clock ?? systemClock;
  const random = deps.random ?? systemRandom();
  const seed = scenario.seed ?? random.fork('seed').below(2 ** 31);
  const { index, of } = deps.part ?? { index: 0, of: 1 };
  const { history } = deps;
  const originMs = clock.monotonicMs() - (history?.durationMs ?? 0);
  const startWallMs = clock.wallMs() - (history?.durationMs ?? 0);
  let failure: LatticeError | undefined;
  const check = (): void => {
    if (failure !== undefined) throw failure;
  };
  const { site, brokers, connectConcurrencyMax } = scenario;
  const link = {
    site,
    brokers,
    clock,
    random,
    tls: { ca: deps.ca, cert: deps.cert, key: deps.key },
    gate: new ConnectGate(connectConcurrencyMax),
  };
  const plans = await planDevices(scenario, seededRandom(seed), {
    startWallMs,
    onImitation: deps.onImitation,
    secretsOf: (device) => fetchSecrets({ ...link, device, login: deviceLogin(scenario, device, false) }),
    isOwn: (at) => at % of === index,
    // Every process reads the same files; one of them prints the warnings.
    onWarning: index === 0 ? undefined : () => {},
    onFailure(error) {
      failure ??= error;
      deps.onProblem?.('', error);
    },
  });
  const elapsedMs = (): number => (history === undefined ? 0 : clock.monotonicMs() - originMs);
  const fleet = new RunningFleet(scenario, plans, seed, { ...deps, clock, random, elapsedMs });
  const batches = historyOf(fleet.connected, { site: scenario.site, startWallMs, elapsedMs, check });
  await history?.write(batches, historySize(plans, history.durationMs));
  check();
  return fleet;
}

/** `elapsedMs` is the simulated time that has passed before the fleet goes live. */
type RunningDeps = FleetDeps & { clock: Clock; random: Random; elapsedMs: () => number };

class RunningFleet implements Fleet {
  readonly #scenario: Scenario;
  readonly #seed: string | number;
  readonly #deps: RunningDeps;
  readonly #stats = new FleetStats();
  readonly #clocks: FleetClocks;
  readonly #links: ReadonlyMap<string, Link>;
  readonly connected: readonly ConnectedDevice[];
  readonly #finish = Promise.withResolvers<void>();
  /** The network simulator; only created if a phase degrades the network, since it adds a cost per byte. */
  readonly #network: Network | undefined;
  readonly #phases: Phases;
  readonly #subscriber: Subscriber | undefined;
  #startedWallMs = 0;
  #startedMs: number;
  #endedMs: number | undefined;
  #stopped: Promise<void> | undefined;
  #isSettled = false;
  #hasHadProblem = false;

  constructor(scenario: Scenario, plans: DevicePlan[], seed: string | number, deps: RunningDeps) {
    this.#scenario = scenario;
    this.#seed = seed;
    this.#deps = deps;
    this.#startedMs = deps.clock.monotonicMs();
    this.#clocks = new FleetClocks({
      time: scenario.time,
      plans,
      clock: deps.clock,
      random: deps.random.fork('clocks'),
      publish: (device, payload) => this.#links.get(device)?.publish('time', payload, { qos: 0 }),
    });
    if (scenario.phases.some(({ network }) => network !== undefined)) {
      this.#network = new Network({ clock: deps.clock, random: deps.random.fork('network') });
    }
    this.#phases = new Phases(scenario, { clock: deps.clock, stats: this.#stats, network: this.#network });
    if (deps.isChecked) this.#subscriber = this.#createSubscriber(plans);
    const { clock, random, ca, cert, key, onProblem, createLink } = deps;
    const shared: Shared = {
      scenario,
      clock,
      random,
      tls: { ca, cert, key },
      onProblem: (device, error) => {
        this.#hasHadProblem = true;
        onProblem?.(device, error);
      },
      createLink,
      devices: plans.length,
      stats: this.#stats,
      clocks: this.#clocks,
      network: this.#network,
      gate: new ConnectGate(scenario.connectConcurrencyMax),
      mayProduce: () => this.#mayProduce(),
      onProduced: () => {
        if (!this.#mayProduce()) this.#makeNoMore();
      },
      onFault: (device, note) => deps.onTruth?.(truthOfFault(scenario.site, device, note, this.#startedWallMs)),
    };
    this.connected = plans.map((plan, index) => connectedDevice(plan, index, shared));
    this.#links = new Map(this.connected.map(({ plan, link }) => [plan.id, link]));
  }

  get devices(): readonly string[] {
    return this.connected.map(({ plan }) => plan.id);
  }

  get wasEverUp(): boolean {
    return this.#stats.connects > 0;
  }

  get finished(): Promise<void> {
    return this.#finish.promise;
  }

  start(): void {
    if (this.#subscriber === undefined) this.#begin();
    else void this.#beginChecked(this.#subscriber);
  }

  async end(timeoutMs: number): Promise<void> {
    const { clock } = this.#deps;
    const { total } = this.#stats;
    this.#makeNoMore();
    const startMs = clock.monotonicMs();
    const isAwaited = (): boolean => {
      const waitedMs = clock.monotonicMs() - startMs;
      if (this.#isSettled || waitedMs >= timeoutMs) return false;
      // A short run can end before its first connection is up. Gives up on its readings only if connecting has failed.
      if (!this.wasEverUp && this.#hasHadProblem) return false;
      return total.outstanding > 0 || (total.lost > 0 && waitedMs < ARRIVAL_TIMEOUT_MS);
    };
    while (isAwaited()) await delay(clock, DRAIN_POLL_MS);
    this.#isSettled = true;
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  summary(): Summary {
    return this.#stats.summarise({
      seed: this.#seed,
      devices: this.connected.length,
      elapsedMs: (this.#endedMs ?? this.#deps.clock.monotonicMs()) - this.#startedMs,
    });
  }

  async #beginChecked(subscriber: Subscriber): Promise<void> {
    const isSubscribed = await subscriber.start(SUBSCRIBE_TIMEOUT_MS);
    // Without a subscription from the start, arrivals cannot be checked.
    if (!isSubscribed) this.#stats.arrivals = undefined;
    if (this.#endedMs === undefined) this.#begin();
  }

  #begin(): void {
    const { clock, onTruth } = this.#deps;
    this.#startedMs = clock.monotonicMs();
    this.#startedWallMs = clock.wallMs();
    this.#clocks.start();
    const plans = this.connected.map(({ plan }) => plan);
    for (const truth of truthOfClocks(this.#scenario.site, plans, this.#startedWallMs)) onTruth?.(truth);
    this.#phases.start();
    const historyMs = this.#deps.elapsedMs();
    for (const { device } of this.connected) device.start(this.#startedMs, historyMs);
    const afterMs = endS(this.#scenario) * 1_000;
    if (!this.#mayProduce()) this.#makeNoMore();
    if (Number.isFinite(afterMs)) void delay(clock, afterMs).then(() => this.#makeNoMore());
  }

  snapshot(): StatsSnapshot {
    return this.#stats.snapshot();
  }

  /** Stops producing readings and restores the network, so that queued readings drain. */
  #makeNoMore(): void {
    if (this.#endedMs !== undefined) return;
    this.#endedMs = this.#deps.clock.monotonicMs();
    for (const { device } of this.connected) device.pause();
    this.#phases.stop();
    this.#finish.resolve();
  }

  async #stop(): Promise<void> {
    await this.end(END_TIMEOUT_MS);
    this.#clocks.stop();
    await Promise.all(this.connected.flatMap(({ updates, secrets }) => [updates?.stop(), secrets?.stop()]));
    await Promise.all([this.#leave(), this.#subscriber?.stop()]);
    const stopped = Promise.all(this.connected.map(({ plan }) => plan.model?.running.stop()));
    await waitAtMost(this.#deps.clock, LEAVE_TIMEOUT_MS, stopped);
  }

  async #leave(): Promise<void> {
    const left = Promise.all(this.connected.map(({ link }) => link.stop()));
    await waitAtMost(this.#deps.clock, LEAVE_TIMEOUT_MS, left);
  }

  #mayProduce(): boolean {
    const { afterReadings } = this.#scenario.stop;
    return afterReadings === undefined || this.#stats.total.sent < afterReadings;
  }

  #createSubscriber(plans: readonly DevicePlan[]): Subscriber {
    const { clock, random, ca, cert, key } = this.#deps;
    const { site, brokers } = this.#scenario;
    const arrivals = new ArrivalCheck(site);
    this.#stats.arrivals = arrivals;
    const clientId = `lattice-sim-${bootId(random.fork('subscriber'))}`;
    return new Subscriber({
      site,
      brokers,
      clientId,
      tls: { ca, cert, key },
      clock,
      topics: plans.flatMap(({ firmware }) => firmware?.topics.state ?? []),
      ...subscriberCredentials(this.#scenario, clientId),
      onMessage: (topic, payload) => arrivals.arrived(topic, payload, clock.monotonicMs(), this.#stats.now),
    });
  }
}
