import { type Decoded, deviceKey, meshTopic, type NormalReading, valuesOf } from '../../../core/protocol/index.ts';
import type { DeviceEntry } from './device-registry.ts';

/** Messages per flush. The other devices wait, so a busy fleet costs live views latency and not the pipeline throughput. */
const FLUSH_MAX = 200;
/** At the limit, further devices are skipped until their next reading. */
const PENDING_MAX = 20_000;

export interface DecodedPublisherOptions {
  deviceOf: (site: string, device: string) => Pick<DeviceEntry, 'availability' | 'meta'> | undefined;
  /** QoS 0; never throws. */
  publish: (topic: string, payload: string) => void;
}

/** Publishes `decoded` for subscribers that cannot read a device's own messages. One message covers all since the last flush. */
export class DecodedPublisher {
  readonly #options: DecodedPublisherOptions;
  readonly #pending = new Map<string, { site: string; device: string; message: Decoded }>();

  constructor(options: DecodedPublisherOptions) {
    this.#options = options;
  }

  note(site: string, device: string, reading?: NormalReading): void {
    const key = deviceKey(site, device);
    if (this.#pending.size >= PENDING_MAX && !this.#pending.has(key)) return;
    const message: Decoded = this.#pending.get(key)?.message ?? { readings: 0, values: {} };
    this.#pending.set(key, { site, device, message });
    if (reading === undefined) return;
    message.readings++;
    message.ts = reading.tsMs;
    Object.assign(message.values, valuesOf(reading));
    if (reading.units !== undefined) message.units = Object.assign(message.units ?? {}, reading.units);
  }

  flush(): void {
    const { deviceOf, publish } = this.#options;
    for (const [key, { site, device, message }] of [...this.#pending].slice(0, FLUSH_MAX)) {
      this.#pending.delete(key);
      const entry = deviceOf(site, device);
      if (entry === undefined) continue;
      const { availability, meta } = entry;
      publish(meshTopic(site, device, 'decoded'), JSON.stringify({ ...message, availability, meta }));
    }
  }
}
