import {
  type DiscoveryForm,
  discoveryMessages,
  entityStateTopic,
  isProbe,
  type MetricValue,
  type StampedReading,
} from '../../../core/protocol/index.ts';
import { repeat, type Timer } from '../../../core/time/index.ts';
import type { DeviceEntry, DeviceRegistry } from './device-registry.ts';
import { EntityStates, type EntityStatesOptions } from './entity-states.ts';

/** Metrics of a device mostly arrive together; waiting this long makes one message of them. */
const GATHER_MS = 500;
/** Devices announced per round, so that a thousand at once do not crowd out readings. */
const PER_ROUND_MAX = 200;

export interface DiscoveryOptions extends EntityStatesOptions {
  registry: DeviceRegistry;
  /** The replicated device state, which survives restarts and shard moves. */
  shared?: { get(site: string, device: string): DeviceEntry | undefined; owned(): DeviceEntry[] };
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
  readonly #states: EntityStates;
  #timer: Timer | undefined;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#states = new EntityStates(options);
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, GATHER_MS, () => this.#announce());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  noteChanged(entry: DeviceEntry): void {
    if (!isAnnounced(entry)) return;
    this.#sample(entry);
    this.#pending.add(entry);
  }

  /** Call before the registry merges the reading. */
  noteReading({ site, device, metrics }: StampedReading, unavailable?: readonly string[]): void {
    const entry = this.#options.registry.get(site, device);
    if (entry === undefined || !isAnnounced(entry)) return;
    // A restored metric that was unavailable has no entity until its type is known.
    const samples = this.#samples.get(entry) ?? {};
    for (const name in metrics) if (!Object.hasOwn(samples, name)) this.#pending.add(entry);
    this.#states.noteReading(entry, metrics, unavailable !== undefined);
  }

  /** Clears the device's discovery messages in the next round. */
  noteRemoved(entry: DeviceEntry): void {
    this.#removed.add(entry);
    this.#pending.add(entry);
  }

  /** Home Assistant has started: everything is new to it. */
  announceAll(): void {
    const { registry, shared } = this.#options;
    for (const entry of shared?.owned() ?? []) if (isAnnounced(entry)) registry.restore(entry);
    for (const entry of registry.entries()) this.noteChanged(entry);
  }

  /** Home Assistant has stopped. When it returns, the retained values must not be older than those it has seen. */
  retainStates(): void {
    this.#states.retainAll();
  }

  #sample(entry: DeviceEntry): Record<string, MetricValue> {
    const samples = this.#samples.get(entry) ?? {};
    for (const [name, value] of Object.entries(entry.metrics)) if (value !== null) samples[name] = value;
    this.#samples.set(entry, samples);
    return samples;
  }

  #isCurrent(entry: DeviceEntry): boolean {
    return this.#options.registry.get(entry.site, entry.device) === entry;
  }

  async #announce(): Promise<void> {
    const round = [...this.#pending].slice(0, PER_ROUND_MAX);
    await Promise.all(
      round.map(async (entry) => {
        // What changes while it is announced is announced in the next round.
        this.#pending.delete(entry);
        // A device without a metric has nothing to show yet.
        if (Object.keys(this.#sample(entry)).length === 0) return;
        // What could not be published is tried again there, too.
        await this.#publish(entry).catch(() => this.#pending.add(entry));
      }),
    );
    await this.#states.flush((entry) => this.#isCurrent(entry));
  }

  async #publish(entry: DeviceEntry): Promise<void> {
    const { publish, softwareVersion, form, registry, shared } = this.#options;
    const known = this.#isCurrent(entry) ? shared?.get(entry.site, entry.device) : undefined;
    if (known !== undefined) registry.restore(known);
    const messages = discoveryMessages(
      {
        ...entry,
        metrics: this.#sample(entry),
        units: known?.units,
        labels: known?.labels,
        hasAvailability: entry.availability !== undefined,
        softwareVersion,
      },
      form,
    );
    const isRemoved = this.#removed.has(entry);
    await Promise.all(
      messages.map(({ topic, payload }) => publish(topic, isRemoved ? '' : JSON.stringify(payload), true)),
    );
    if (isRemoved) await publish(entityStateTopic(entry.site, entry.device), '', true);
    else this.#states.schedule(entry, true);
  }
}

/** Third-party firmware announces itself. */
function isAnnounced({ device, input }: DeviceEntry): boolean {
  return input === undefined && !isProbe(device);
}
