import { randomBytes } from 'node:crypto';
import type { MqttClient } from 'mqtt';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { callGateways, findAtGateways } from '../../../core/clients/gateway-client/index.ts';
import { outputOf, type Series } from '../../../core/clients/store-client/index.ts';
import { hostPort } from '../../../core/net/index.ts';
import { DELIVERY } from '../../../core/operations/delivery.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import {
  MEASUREMENTS,
  meshTopic,
  PROBE_DEVICE_PREFIX,
  SHARD_COUNT,
  shardOf,
  shardPreference,
} from '../../../core/protocol/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { gatewayStatus } from '../../clients/gateway-api.ts';
import type { MeshShards } from '../../clients/mesh-shards.ts';
import { connectToBroker } from '../../clients/mqtt.ts';

const HOPS = ['broker', 'rights', 'link', 'gateway', 'store', 'dashboard query'] as const;
type Hop = (typeof HOPS)[number];

export interface ProbeResult {
  broker: string;
  gateway: string;
  ok: boolean;
  /** The first hop that failed. */
  hop?: Hop;
  code?: string;
  reason?: string;
  tookMs: number;
}

const POLL_MS = 50;
const EXTERNAL_POLL_MS = 200;
const EXTERNAL_ANSWER_MS = 1_000;
const SEND_AGAIN_MS = 250;

class HopFailure extends Error {
  readonly hop: Hop;
  readonly code: string;

  constructor(hop: Hop, cause: unknown) {
    super(messageOf(cause), { cause });
    this.hop = hop;
    this.code = codeOf(cause);
  }
}

/**
 * Sends one probe from each broker through each gateway to the store, concurrently. Skips online gateways that own no shard.
 * `map` is omitted if no gateway has returned one.
 */
export async function probePaths(
  endpoints: Endpoints,
  clock: Clock,
  timeoutMs: number,
  map?: MeshShards,
): Promise<ProbeResult[]> {
  const deviceFor = probeDevices(endpoints, map);
  const idle = new Set(map?.gateways.filter(({ shards }) => shards.length === 0).map(({ id }) => id));
  const gateways = endpoints.gateways.filter(({ id }) => !idle.has(id));
  return Promise.all(
    endpoints.brokers.flatMap((broker) =>
      gateways.map(async (gateway): Promise<ProbeResult> => {
        const startedMs = clock.monotonicMs();
        const path = { broker: broker.id, gateway: gateway.id };
        const device = deviceFor(broker.id, gateway.id);
        try {
          await new Probe(endpoints, device, gateway, clock, startedMs + timeoutMs).run(broker);
          return { ...path, ok: true, tookMs: clock.monotonicMs() - startedMs };
        } catch (error) {
          if (!(error instanceof HopFailure)) throw error;
          const refusal =
            error.hop === 'gateway' || error.hop === 'store' ? await refusalOf(endpoints, gateway) : undefined;
          const { hop, code, message: reason } = refusal ?? error;
          return { ...path, ok: false, hop, code, reason, tookMs: clock.monotonicMs() - startedMs };
        }
      }),
    ),
  );
}

/** Returns DISK_FULL if the gateway's disk is full, in which case it leaves readings at the broker. */
async function refusalOf(
  endpoints: Endpoints,
  gateway: Endpoints['gateways'][number],
): Promise<HopFailure | undefined> {
  const status = await gatewayStatus(endpoints, gateway).catch(() => undefined);
  const reason = status?.buffer.refuses;
  return reason === undefined ? undefined : new HopFailure('gateway', new LatticeError('DISK_FULL', reason));
}

export function warningOf({ broker, gateway, ok, hop, reason }: ProbeResult): string | undefined {
  if (ok) return undefined;
  const where = `A probe from ${broker} via ${gateway} failed at "${hop}"`;
  return `${where} (${reason?.replace(/\.$/, '')}); readings are buffered on disk until the path recovers.`;
}

/** Tests shard ownership. An offline gateway that lost all its shards is probed on the shards where it ranks highest by hash. */
function ownersBy({ gateways }: Endpoints, map: MeshShards | undefined): (shard: number, gateway: string) => boolean {
  const members = gateways.map(({ id }) => id);
  const owners = map?.map.shards.map(({ owner }) => owner);
  const preferences = Array.from({ length: SHARD_COUNT }, (_, shard) => shardPreference(shard, members));
  const bestRanks = new Map(members.map((id) => [id, Math.min(...preferences.map((order) => order.indexOf(id)))]));
  return (shard, gateway) =>
    owners?.includes(gateway)
      ? owners[shard] === gateway
      : preferences[shard]?.indexOf(gateway) === bestRanks.get(gateway);
}

/**
 * Returns a function that picks a distinct probe device name for each broker-gateway pair, in a shard that the gateway owns. After a
 * failover two pairs can use the same shard, and with the same name one probe reading would overwrite the other.
 */
export function probeDevices(endpoints: Endpoints, map?: MeshShards): (broker: string, gateway: string) => string {
  const isOwner = ownersBy(endpoints, map);
  const taken = new Set<string>();
  return (broker, gateway) => {
    for (let n = 1; ; n++) {
      const device = `${PROBE_DEVICE_PREFIX}${broker}-${n}`;
      if (taken.has(device) || !isOwner(shardOf(endpoints.site, device), gateway)) continue;
      taken.add(device);
      return device;
    }
  };
}

class Probe {
  readonly #endpoints: Endpoints;
  readonly #device: string;
  readonly #gateway: Endpoints['gateways'][number];
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  /** Distinguishes this probe from earlier ones. 32 bits are exact as a float. */
  readonly #mark = randomBytes(4).readUInt32LE();
  readonly #stampMs: number;

  constructor(
    endpoints: Endpoints,
    device: string,
    gateway: Endpoints['gateways'][number],
    clock: Clock,
    deadlineMs: number,
  ) {
    this.#endpoints = endpoints;
    this.#device = device;
    this.#gateway = gateway;
    this.#clock = clock;
    this.#deadlineMs = deadlineMs;
    this.#stampMs = Math.round(clock.wallMs());
  }

  async run(from: Endpoints['brokers'][number]): Promise<void> {
    const clients: MqttClient[] = [];
    try {
      const sender = await this.#hop('broker', () => this.#connect(from, clients));
      const others = this.#endpoints.brokers.filter(({ id }) => id !== from.id);
      const topic = meshTopic(this.#endpoints.site, this.#device, 'state');
      // Tests the link by subscribing at the other brokers. An unreachable broker counts as a link failure.
      const arrivals = await this.#hop('link', () =>
        Promise.all(others.map(async (other) => this.#awaitArrival(await this.#connect(other, clients), topic))),
      );
      await this.#hop('rights', () => this.#publish(sender, topic));
      await this.#hop('gateway', () => this.#until('The probe did not arrive', () => this.#isAtGateway()));
      await this.#hop('store', () => this.#until('The probe was not stored', () => this.#isInStore()));
      if (outputOf(this.#endpoints.store).language !== undefined)
        await this.#hop('dashboard query', () => this.#until('No data', () => this.#isOnDashboard()));
      await this.#hop('link', () => this.#awaitAtOthers(arrivals, () => this.#publish(sender, topic)));
    } finally {
      await Promise.allSettled(clients.map((client) => client.endAsync(true)));
    }
  }

  async #hop<T>(hop: Hop, pass: () => Promise<T>): Promise<T> {
    try {
      return await pass();
    } catch (error) {
      throw new HopFailure(hop, error);
    }
  }

  async #connect(broker: Endpoints['brokers'][number], clients: MqttClient[]): Promise<MqttClient> {
    const client = await this.#inTime(
      `${broker.id} at ${hostPort(broker.host, broker.port)} did not respond`,
      connectToBroker(this.#endpoints, broker),
    );
    clients.push(client);
    return client;
  }

  /** Resolves once subscribed. `arrived` is wrapped in an object, so that `await` does not wait for the probe too. */
  async #awaitArrival(client: MqttClient, topic: string): Promise<{ arrived: Promise<void> }> {
    const arrived = new Promise<void>((resolve) => {
      client.on('message', (_topic, payload) => {
        if (payload.toString().includes(`"probe":${this.#mark}`)) resolve();
      });
    });
    await this.#inTime('No SUBACK', client.subscribeAsync(topic, { qos: 1 }));
    return { arrived };
  }

  /** The first probe may precede the other broker's subscription, so resend until it arrives. The store deduplicates the point. */
  async #awaitAtOthers(arrivals: { arrived: Promise<void> }[], sendAgain: () => Promise<void>): Promise<void> {
    let isEverywhere = false;
    const everywhere = Promise.all(arrivals.map(({ arrived }) => arrived)).then(() => {
      isEverywhere = true;
    });
    await this.#until('The probe did not reach the other brokers', async () => {
      await Promise.race([everywhere, delay(this.#clock, SEND_AGAIN_MS)]);
      if (!isEverywhere) await sendAgain();
      return isEverywhere;
    });
  }

  async #publish(sender: MqttClient, topic: string): Promise<void> {
    const payload = JSON.stringify({ ts: this.#stampMs, tq: 'sync', probe: this.#mark });
    await this.#inTime('No acknowledgement', sender.publishAsync(topic, payload, { qos: 1 }));
  }

  async #isAtGateway(): Promise<boolean> {
    const params = { site: this.#endpoints.site, device: this.#device };
    const call = { at: this.#gateway, params, timeoutMs: Math.min(this.#leftMs(), DEVICES.get.timeoutMs) };
    const device = await findAtGateways(this.#endpoints, DEVICES.get, call);
    return device?.metrics['probe'] === this.#mark;
  }

  /** Queries an external store through the gateway, which has its credentials. */
  async #externalProbes(): Promise<{ marks: number[]; buckets: number }> {
    await delay(this.#clock, EXTERNAL_POLL_MS);
    const timeoutMs = Math.max(this.#leftMs(), EXTERNAL_ANSWER_MS);
    const query = { device: this.#device };
    return callGateways(this.#endpoints, DELIVERY.storeProbes, { at: this.#gateway, query, timeoutMs });
  }

  /** A write-only store cannot be queried; an empty backlog shows that it acknowledged the probe. */
  async #isWritten(): Promise<boolean> {
    const { stores: [store] = [] } = await gatewayStatus(this.#endpoints, this.#gateway);
    if (store?.fault) throw new LatticeError('STORE_UNREACHABLE', store.fault.reason);
    return store?.isUp === true && store.behind === 0;
  }

  async #isInStore(): Promise<boolean> {
    const { language, isEmbedded } = outputOf(this.#endpoints.store);
    if (language === undefined) return this.#isWritten();
    if (!isEmbedded) return (await this.#externalProbes()).marks.includes(this.#mark);
    const statement = `SELECT "probe" FROM "${MEASUREMENTS.probe}" WHERE "device" = '${this.#device}' ORDER BY time DESC LIMIT 5`;
    return hasMark(await queryStore(this.#endpoints, statement, this.#leftMs()), this.#mark);
  }

  async #isOnDashboard(): Promise<boolean> {
    if (!outputOf(this.#endpoints.store).isEmbedded) return (await this.#externalProbes()).buckets > 0;
    const statement = dashboardStatement(this.#device, this.#mark);
    return hasMark(await queryStore(this.#endpoints, statement, this.#leftMs()), this.#mark);
  }

  #leftMs(): number {
    return Math.max(1, this.#deadlineMs - this.#clock.monotonicMs());
  }

  async #until(fault: string, check: () => Promise<boolean>): Promise<void> {
    for (;;) {
      if (await check()) return;
      if (this.#clock.monotonicMs() > this.#deadlineMs) throw new LatticeError('UNREACHABLE', `${fault} in time.`);
      await delay(this.#clock, POLL_MS);
    }
  }

  async #inTime<T>(fault: string, promise: Promise<T>): Promise<T> {
    const done = new AbortController();
    const late = delay(this.#clock, this.#leftMs(), done.signal).then(() => {
      if (!done.signal.aborted) throw new LatticeError('UNREACHABLE', `${fault} in time.`);
    });
    try {
      return (await Promise.race([promise, late])) as T;
    } finally {
      done.abort();
    }
  }
}

/** A query like a dashboard panel's, filtered by `mark` so that earlier probes do not match. A probe takes less than 15 minutes. */
export function dashboardStatement(device: string, mark: number): string {
  return (
    `SELECT max("probe") FROM "${MEASUREMENTS.probe}" WHERE "device" = '${device}' AND "probe" = ${mark} ` +
    'AND time > now() - 15m GROUP BY time(10s), "device" fill(none)'
  );
}

export function hasMark(series: readonly Series[], mark: number): boolean {
  return series.some(({ values }) => values.some((row) => row[1] === mark));
}
