import { decodeJson } from '../../../core/base/bytes/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  type Decoded,
  decodedSchema,
  decodeMessage,
  meshTopic,
  PAYLOAD_LIMITS,
  valuesOf,
} from '../../../core/protocol/index.ts';
import { type GatewayDevice, stateByAge } from '../model/device-row.ts';
import { Lingering } from './demand.ts';

/** A broker's receive time is at most this much earlier than the console's for the same reading, unless the console is busy. */
const TRANSIT_MS = 250;

type Reading = Pick<Decoded, 'readings' | 'ts' | 'values'>;

/** The last message on a topic. It is decoded only when a page needs it, so a fast sensor costs no more than a slow one. */
interface Latest {
  count: number;
  atMs: number;
  payload?: Uint8Array | undefined;
  /** The last message that was a reading. */
  reading?: Reading & { atMs: number };
  /** Each metric's last value, since a reading may have only some of them. */
  values: Map<string, { value: Reading['values'][string]; atMs: number }>;
}

/** The latest readings of the devices that pages show. They reach a page before a gateway has them, and while no gateway responds. */
export class LiveReadings {
  readonly #site: string;
  readonly #clock: Clock;
  readonly #topics: Lingering<Latest>;

  constructor(site: string, clock: Clock) {
    [this.#site, this.#clock, this.#topics] = [site, clock, new Lingering(clock)];
  }

  take(topic: string, payload: Uint8Array): void {
    const latest = this.#topics.peek(topic);
    if (latest === undefined) return;
    [latest.count, latest.atMs, latest.payload] = [latest.count + 1, this.#clock.wallMs(), Buffer.from(payload)];
  }

  /** The device with any reading that is newer than the gateway's. Asking keeps its topics watched. */
  over(device: GatewayDevice): { device: GatewayDevice; count: number } {
    const [raw, decoded] = [this.#latest(device, 'state'), this.#latest(device, 'decoded')];
    // The `state` topic lacks the metric settings, and `decoded` has the gateway's corrections of it.
    const { reading, values } = device.settings !== undefined || decoded.atMs >= raw.atMs ? decoded : raw;
    const [count, knownMs] = [Math.max(raw.count, decoded.count), (device.lastSeenMs ?? 0) + TRANSIT_MS];
    if (reading === undefined || reading.atMs <= knownMs) return { device, count };
    const newer = [...values].flatMap(([metric, { value, atMs }]) =>
      atMs > knownMs ? [[metric, value] as const] : [],
    );
    const metrics = { ...device.metrics, ...Object.fromEntries(newer) };
    const older = Object.keys(metrics).filter((metric) => !Object.hasOwn(reading.values, metric));
    const live = { ...device, metrics, older, lastSeenMs: reading.atMs, tsMs: reading.ts, importedUntilMs: undefined };
    if (device.state !== 'away') live.state = stateByAge(live, this.#clock.wallMs());
    return { device: live, count };
  }

  #latest({ device, ownName = device }: GatewayDevice, kind: 'state' | 'decoded'): Latest {
    const topic = meshTopic(this.#site, ownName, kind);
    const latest = this.#topics.use(topic, () => ({ count: 0, atMs: 0, values: new Map() }));
    const { payload, atMs } = latest;
    if (payload === undefined) return latest;
    latest.payload = undefined;
    try {
      const reading = kind === 'state' ? this.#native(topic, payload, atMs) : decodedSchema.parse(decodeJson(payload));
      if (!reading?.readings) return latest;
      latest.reading = { ...reading, atMs };
      if (latest.values.size > PAYLOAD_LIMITS.fieldsMax) latest.values.clear();
      for (const [metric, value] of Object.entries(reading.values)) latest.values.set(metric, { value, atMs });
    } catch {
      // The gateways publish the dead letter for it.
    }
    return latest;
  }

  /** Takes only readings in Lattice's own format. A gateway decodes the others and republishes them on the `decoded` topic. */
  #native(topic: string, payload: Uint8Array, receivedMs: number): Reading | undefined {
    const [update] = decodeMessage({ topic, payload, receivedMs, account: '' }, { site: this.#site, timeZone: 'UTC' });
    const reading = update?.reading;
    return reading?.isCanonical ? { readings: 1, ts: reading.tsMs, values: valuesOf(reading) } : undefined;
  }
}
