import { type DiscoveryForm, discoveryMessages, isProbe, type MetricValue } from '../../../core/protocol/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { DeviceEntry, DeviceRegistry } from './device-registry.ts';

/** Metrics of a device mostly arrive together; waiting this long makes one message of them. */
const GATHER_MS = 500;
/** Devices announced per round, so that a thousand at once do not crowd out readings. */
const PER_ROUND_MAX = 200;

export interface DiscoveryOptions {
  clock: Clock;
  registry: DeviceRegistry;
  /** Publishes a retained message; a rejection is tried again in the next round. */
  publish: (topic: string, payload: string) => Promise<void>;
  softwareVersion: string;
  form: DiscoveryForm;
}

/**
 * Keeps the discovery of Home Assistant or openHAB in step with the registry: announces a device when its metrics or its
 * description change, and all of them when Home Assistant starts.
 */
export class Discovery {
  readonly #options: DiscoveryOptions;
  readonly #pending = new Set<DeviceEntry>();
  /** A value of each metric that a device has, from which follows what kind of sensor it is: also while that is unavailable. */
  readonly #samples = new WeakMap<DeviceEntry, Record<string, MetricValue>>();
  readonly #removed = new WeakSet<DeviceEntry>();
  #timer: Timer | undefined;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, GATHER_MS, () => this.#announce());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  noteChanged(entry: DeviceEntry): void {
    // Third-party firmware announces itself.
    if (isProbe(entry.device) || entry.input !== undefined) return;
    const samples = this.#samples.get(entry) ?? {};
    for (const [name, value] of Object.entries(entry.metrics)) if (value !== null) samples[name] = value;
    this.#samples.set(entry, samples);
    this.#pending.add(entry);
  }

  /** Clears the device's discovery messages in the next round. */
  noteRemoved(entry: DeviceEntry): void {
    this.#removed.add(entry);
    this.#pending.add(entry);
  }

  /** Home Assistant has started: everything is new to it. */
  announceAll(): void {
    for (const entry of this.#options.registry.entries()) this.noteChanged(entry);
  }

  async #announce(): Promise<void> {
    const round = [...this.#pending].slice(0, PER_ROUND_MAX);
    await Promise.all(
      round.map(async (entry) => {
        // What changes while it is announced is announced in the next round.
        this.#pending.delete(entry);
        // A device without a metric has nothing to show yet.
        if (Object.keys(entry.metrics).length === 0) return;
        // What could not be published is tried again there, too.
        await this.#publish(entry).catch(() => this.#pending.add(entry));
      }),
    );
  }

  async #publish(entry: DeviceEntry): Promise<void> {
    const { publish, softwareVersion, form } = this.#options;
    const messages = discoveryMessages(
      {
        ...entry,
        metrics: this.#samples.get(entry) ?? {},
        hasAvailability: entry.availability !== undefined,
        softwareVersion,
      },
      form,
    );
    const isRemoved = this.#removed.has(entry);
    await Promise.all(messages.map(({ topic, payload }) => publish(topic, isRemoved ? '' : JSON.stringify(payload))));
  }
}
