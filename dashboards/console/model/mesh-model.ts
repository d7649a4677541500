import type { Sees } from '../../../core/auth/index.ts';
import { decodeJson } from '../../../core/base/bytes/index.ts';
import {
  type BrokerHealth,
  type ClockStatus,
  cachedHealth,
  clockFaults,
  clockRows,
  deadLetterSchema,
  type GatewayHealth,
  type GatewayStatus,
  HEALTH_INTERVAL_MS,
  healthSchema,
  isDeviceProblem,
  isProbe,
  masterOf,
  meshAccount,
  type NamedClock,
  parseMeshTopic,
  type ReadingAccount,
} from '../../../core/protocol/index.ts';
import { ClockOffsetLog } from './clock-offsets.ts';
import { DeadLetterList } from './dead-letters.ts';
import { deliveryOf } from './delivery.ts';
import { accountOf, stateInWords } from './overview.ts';
import { Replicas } from './replicas.ts';
import { scopedOverview } from './scoped.ts';
import type { BrokerRow, GatewayRow, Overview, StoreRow, TimeOverview } from './types.ts';

/** How long a reading may be in flight: a restored link delivers within seconds. */
const OVERDUE_WINDOW_MS = 15_000;

export interface Instant {
  wallMs: number;
  monotonicMs: number;
}

export type MeshEvent =
  | { type: 'message'; topic: string; payload: Uint8Array }
  | { type: 'brokerConnection'; id: string; up: boolean }
  | { type: 'listeningTo'; id: string | null }
  | { type: 'gatewayStatus'; id: string; status: GatewayStatus | undefined }
  | { type: 'storeDamage'; problems: string[] }
  | { type: 'storeProbe'; up: boolean; roundTripMs: number | null };

interface Broker {
  id: string;
  address: string;
  connection: 'up' | 'down' | undefined;
  health: BrokerHealth | undefined;
  healthAtMs: number;
  rate: CounterRate;
  publishedPerS: number | null;
}

interface Gateway {
  row: GatewayRow;
  rate: CounterRate;
  polledMs: number;
  /** From the gateway's health reports, which also arrive while the console is idle. */
  reported?: { health: GatewayHealth; atMs: number; receivedPerS: number | null; storedPerS: number | null };
  lastStatus?: Pick<GatewayStatus, 'account' | 'sharding' | 'delivery' | 'deadLetters'>;
  /** Undefined while the gateway is unreachable or has clock sync off. */
  time?: ClockStatus | undefined;
}

const HEALTH_STALE_MS = 3 * HEALTH_INTERVAL_MS;
/** Limits how many brokers are shown, since unconfigured ones can also publish health. */
const BROKERS_MAX = 64;

/** Mesh state, folded from broker messages and polled statuses. It has no I/O or clock, so a recorded run replays exactly. */
export class MeshModel {
  readonly clockOffsets = new ClockOffsetLog();
  readonly #site: string;
  readonly #nodes: Overview['nodes'];
  readonly #brokers = new Map<string, Broker>();
  readonly #gateways = new Map<string, Gateway>();
  readonly #deadLetters = new DeadLetterList();
  #store: StoreRow;
  #listeningTo: string | null = null;
  #sites: Overview['sites'];
  #unreadable = 0;
  readonly #missing = new Overdue();
  readonly #replicas = new Replicas();

  constructor(options: {
    site: string;
    brokers: readonly { id: string; address: string }[];
    gateways: readonly { id: string; address: string }[];
    storeAddress: string;
    nodes?: Overview['nodes'];
  }) {
    this.#nodes = options.nodes;
    this.#site = options.site;
    for (const { id, address } of options.brokers) this.#brokers.set(id, newBroker(id, address));
    for (const { id, address } of options.gateways) {
      this.#gateways.set(id, {
        row: { id, address, state: 'unknown', status: null },
        rate: new CounterRate(),
        polledMs: Number.NEGATIVE_INFINITY,
      });
    }
    this.#store = { address: options.storeAddress, state: 'unknown', roundTripMs: null };
  }

  apply(event: MeshEvent, now: Instant): void {
    switch (event.type) {
      case 'message':
        this.#message(event.topic, event.payload, now);
        return;
      case 'brokerConnection': {
        const broker = this.#brokers.get(event.id);
        if (broker !== undefined) broker.connection = event.up ? 'up' : 'down';
        return;
      }
      case 'listeningTo':
        this.#listeningTo = event.id;
        return;
      case 'gatewayStatus':
        this.#gatewayStatus(event.id, event.status, now);
        return;
      case 'storeDamage':
        this.#store = { ...this.#store, problems: event.problems };
        return;
      case 'storeProbe':
        this.#store = { ...this.#store, state: event.up ? 'up' : 'down', roundTripMs: event.roundTripMs };
        return;
    }
  }

  overview(now: Instant, devices: Overview['devices'], sees?: Sees): Overview {
    const brokers = [...this.#brokers.values()].map((broker) => brokerRow(broker, now));
    const gateways = [...this.#gateways.values()].map((gateway) => gateway.row);
    const parts = {
      site: this.#site,
      devices,
      sites: this.#sites,
      nodes: this.#nodes,
      readingsPerS: this.#reports(now).reduce((sum, { receivedPerS }) => sum + (receivedPerS ?? 0), 0),
      unreadable: this.#unreadable,
      listeningTo: this.#listeningTo,
      brokers,
      gateways,
      time: this.#time(),
      replicas: this.#replicas.rows(gateways, now.monotonicMs),
      store: this.#store,
      account: accountOf(this.#account(), gateways, this.#missing.count(now.monotonicMs)),
      delivery: deliveryOf([...this.#gateways.values()].flatMap(({ lastStatus }) => lastStatus ?? [])),
      deadLetters: this.#deadLetters.snapshot(),
    };
    const overview = { ...parts, ...stateInWords(parts) };
    return sees ? scopedOverview(overview) : overview;
  }

  #reports(now: Instant): NonNullable<Gateway['reported']>[] {
    const reports = [...this.#gateways.values()].flatMap(({ reported }) => reported ?? []);
    return reports.filter(({ atMs }) => now.monotonicMs - atMs < HEALTH_STALE_MS);
  }

  #message(topic: string, payload: Uint8Array, now: Instant): void {
    const parsed = parseMeshTopic(topic);
    if (parsed === undefined || parsed.site !== this.#site || isProbe(parsed.device)) return;
    // An empty payload only clears a retained message.
    if (payload.length === 0) return;
    try {
      if (parsed.kind === 'health') this.#health(payload, now);
      if (parsed.kind === 'deadletter')
        this.#deadLetters.add(parsed.device, deadLetterSchema.parse(decodeJson(payload)));
    } catch {
      this.#unreadable++;
    }
  }

  #health(payload: Uint8Array, now: Instant): void {
    const health = cachedHealth(payload, () => healthSchema.parse(decodeJson(payload)));
    if (health.kind === 'gateway') {
      this.#gatewayHealth(health, now);
      return;
    }
    let broker = this.#brokers.get(health.node);
    if (broker === undefined) {
      if (this.#brokers.size >= BROKERS_MAX) return;
      broker = newBroker(health.node, '');
      this.#brokers.set(health.node, broker);
    }
    broker.health = health;
    broker.healthAtMs = now.monotonicMs;
    broker.publishedPerS = broker.rate.update(health.publishedTotal, health.atMs);
  }

  #gatewayHealth(health: GatewayHealth, now: Instant): void {
    const gateway = this.#gateways.get(health.node);
    if (gateway === undefined) return;
    const before = gateway.reported?.health;
    const perS = (total: 'receivedTotal' | 'storedTotal'): number | null =>
      before === undefined || health.atMs <= before.atMs || health[total] < before[total]
        ? null
        : ((health[total] - before[total]) * 1_000) / (health.atMs - before.atMs);
    gateway.reported = {
      health,
      atMs: now.monotonicMs,
      receivedPerS: perS('receivedTotal'),
      storedPerS: perS('storedTotal'),
    };
    // Ignores the rest of the health report if a recent status poll gave more detail. Polling stops while the console is idle.
    if (now.monotonicMs - gateway.polledMs < HEALTH_INTERVAL_MS) return;
    this.clockOffsets.add(
      { id: health.node, kind: health.timeKind ?? 'none', behindMs: health.timeBehindMs ?? 0 },
      now.wallMs,
    );
    this.#missing.add(
      this.#reports(now).reduce((sum, each) => sum + each.health.missingTotal, 0),
      now.monotonicMs,
    );
  }

  #gatewayStatus(id: string, status: GatewayStatus | undefined, now: Instant): void {
    const gateway = this.#gateways.get(id);
    if (gateway === undefined) return;
    this.#replicas.add(id, status?.state, now.monotonicMs);
    if (status === undefined) {
      gateway.row = { ...gateway.row, state: 'down' };
      gateway.time = undefined;
      return;
    }
    if (now.monotonicMs - gateway.polledMs > HEALTH_STALE_MS) gateway.rate = new CounterRate();
    gateway.polledMs = now.monotonicMs;
    gateway.row = {
      ...gateway.row,
      state: 'up',
      status: {
        uptimeS: status.uptimeS,
        brokerUp: status.brokerUp,
        storeUp: status.storeUp,
        storesDown: status.stores?.filter(({ isUp }) => !isUp).length ?? 0,
        shards: status.shards.length,
        storedPerS:
          gateway.rate.update(status.written?.stored ?? status.account.stored, now.monotonicMs) ??
          gateway.reported?.storedPerS ??
          null,
        bufferReadings: status.buffer.readings,
        bufferBytes: status.buffer.bytes,
        isFull: status.buffer.refuses !== undefined && !status.problems?.some(({ code }) => code === 'DISK_FAILED'),
        problems: (status.problems ?? []).flatMap((problem) => (isDeviceProblem(problem) ? [] : problem.reason)),
        symptoms: status.problems?.flatMap(({ job, reason }) => (job === 'repair' ? reason : [])),
        deviceProblems: (status.problems ?? []).filter(isDeviceProblem).map(({ reason }) => reason),
        automationFaults: Object.fromEntries(
          (status.problems ?? []).flatMap(({ reason, automationFaults }) =>
            automationFaults ? [[reason, automationFaults]] : [],
          ),
        ),
        latencyP50Ms: status.latencyMs.p50,
        latencyP99Ms: status.latencyMs.p99,
        account: status.account,
        agreement: status.agreement,
      },
    };
    gateway.time = status.time;
    const clock = this.#time()?.rows.find((row) => row.id === id);
    if (clock !== undefined) this.clockOffsets.add(clock, now.wallMs);
    gateway.lastStatus = status;
    this.#sites = status.sites?.counts ?? this.#sites;
    this.#missing.add(this.#account().missing, now.monotonicMs);
  }

  #time(): Overview['time'] {
    return timeOf([...this.#gateways].map(([id, { time }]) => ({ id, time })));
  }

  #account(): ReadingAccount {
    return meshAccount([...this.#gateways.values()].flatMap(({ lastStatus }) => lastStatus ?? [])).account;
  }
}

function newBroker(id: string, address: string): Broker {
  return {
    id,
    address,
    connection: undefined,
    health: undefined,
    healthAtMs: Number.NEGATIVE_INFINITY,
    rate: new CounterRate(),
    publishedPerS: null,
  };
}

function brokerRow(broker: Broker, now: Instant): BrokerRow {
  const fresh = now.monotonicMs - broker.healthAtMs < HEALTH_STALE_MS;
  const { health } = broker;
  // The console's own connection detects failure sooner; health reports cover the brokers it does not connect to.
  const state = broker.connection ?? (fresh ? 'up' : health === undefined ? 'unknown' : 'down');
  return {
    id: broker.id,
    address: broker.address,
    state,
    health:
      health === undefined
        ? null
        : {
            uptimeS: health.uptimeS,
            rssBytes: health.rssBytes,
            connections: health.connections,
            retained: health.retained,
            queued: health.queued,
            refusedTotal: health.refusedTotal,
            commitP99Ms: health.commitP99Ms,
            publishedPerS: fresh ? broker.publishedPerS : null,
            isDraining: health.isDraining,
            journalFault: health.journalFault ?? null,
            problems: (health.problems ?? []).flatMap((problem) => (isDeviceProblem(problem) ? [] : problem.reason)),
            deviceProblems: health.problems?.filter(isDeviceProblem).map(({ reason }) => reason),
          },
    links: (health?.links ?? []).map((link) => ({
      peer: link.peer,
      // Shows every link of a stale or down broker as down, since its reported link states are outdated.
      state: fresh && state === 'up' ? link.state : 'down',
      roundTripMs: link.roundTripMs,
      backlogMessages: link.backlogMessages,
      backlogBytes: link.backlogBytes,
      backlogAgeMs: link.backlogAgeMs,
      sent: link.sent,
      received: link.received,
      dropped: link.dropped,
    })),
  };
}

/** Counts overdue readings as the sliding-window minimum of missing ones, which excludes those in flight. Times are monotonic ms. */
class Overdue {
  #samples: { atMs: number; count: number }[] = [];

  add(count: number, nowMs: number): void {
    this.#samples.push({ atMs: nowMs, count });
    // Keeps one sample from before the window, to cover its start.
    while ((this.#samples[1]?.atMs ?? nowMs) < nowMs - OVERDUE_WINDOW_MS) this.#samples.shift();
  }

  /** 0 until a full window has been sampled. */
  count(nowMs: number): number {
    const first = this.#samples[0];
    if (first === undefined || nowMs - first.atMs < OVERDUE_WINDOW_MS) return 0;
    return Math.min(...this.#samples.map(({ count }) => count));
  }
}

/** The rate of a remote counter that resets to 0 when its process restarts. */
export class CounterRate {
  #last: { total: number; atMs: number } | undefined;
  #perS: number | null = null;

  /** Returns the rate per second since the previous sample; null for the first sample or after a reset. */
  update(total: number, atMs: number): number | null {
    const last = this.#last;
    if (last !== undefined && atMs <= last.atMs) return this.#perS;
    this.#perS = last === undefined || total < last.total ? null : ((total - last.total) * 1_000) / (atMs - last.atMs);
    this.#last = { total, atMs };
    return this.#perS;
  }
}

/** Clock sync status of the reachable gateways; null if none takes part. */
export function timeOf(clocks: readonly NamedClock[]): TimeOverview | null {
  const rows = clockRows(clocks);
  if (rows.length === 0) return null;
  const master = masterOf(clocks);
  return {
    master: master === undefined ? null : { id: master.id, term: master.time.term, round: master.time.round },
    reference: master?.time.reference ?? null,
    lastAverage: master?.time.lastAverage,
    rows: rows.map((row) => ({ ...row, systemOffsetMs: -clocks.find(({ id }) => id === row.id)!.time!.aheadOfWallMs })),
    faults: clockFaults(clocks),
  };
}
