import { entityStateTopic } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { DeviceEntry } from './device-registry.ts';

/** Devices per flush. A larger fleet is served in turn, each device with its latest values. */
const PER_FLUSH_MAX = 250;
/** Intermediate states per device and flush; beyond it only the latest is published. */
const TRANSITIONS_MAX = 8;

type Values = DeviceEntry['metrics'];

export interface EntityStatesOptions {
  clock: Clock;
  /** Retained at QoS 1, or not retained at QoS 0. */
  publish: (topic: string, payload: string, retain: boolean) => Promise<void>;
  /** How long the retained copy may lag behind in numbers and text, since each update costs the brokers a disk write. */
  retainIntervalMs?: number;
}

/**
 * Publishes the latest value of every metric of a device as one flat JSON object. Home Assistant cannot use the device's own
 * readings: it misses those before it subscribes, and they may be partial or in any dialect.
 */
export class EntityStates {
  readonly #options: EntityStatesOptions;
  /** Devices with new values, and the earlier states that must not be skipped, such as a door that was briefly open. */
  readonly #pending = new Map<DeviceEntry, { transitions: string[]; retain: boolean }>();
  /** Devices whose retained copy is outdated. */
  readonly #stale = new Set<DeviceEntry>();
  #retainedMs: number;

  constructor(options: EntityStatesOptions) {
    this.#options = options;
    this.#retainedMs = options.clock.monotonicMs();
  }

  /** Call before the reading is merged into the entry. */
  noteReading(entry: DeviceEntry, values: Values, hasUnavailable: boolean): void {
    let isChanged = hasUnavailable;
    let isDiscrete = false;
    for (const name in values) {
      if (values[name] === entry.metrics[name]) continue;
      isChanged = true;
      isDiscrete ||= typeof values[name] === 'boolean';
    }
    if (!isChanged) return;
    const pending = this.#pending.get(entry);
    if (isDiscrete && pending !== undefined && pending.transitions.length < TRANSITIONS_MAX) {
      pending.transitions.push(JSON.stringify(entry.metrics));
    }
    this.schedule(entry, isDiscrete);
  }

  schedule(entry: DeviceEntry, retain: boolean): void {
    const pending = this.#pending.get(entry);
    if (pending === undefined) this.#pending.set(entry, { transitions: [], retain });
    else pending.retain ||= retain;
  }

  /** Brings every retained copy up to date with the next flushes. */
  retainAll(): void {
    this.#retainedMs = this.#options.clock.monotonicMs();
    for (const entry of this.#stale) this.schedule(entry, true);
    this.#stale.clear();
  }

  /** Skips the devices that were removed or have moved to another gateway. */
  async flush(isCurrent: (entry: DeviceEntry) => boolean): Promise<void> {
    const { clock, publish, retainIntervalMs = 60_000 } = this.#options;
    if (clock.monotonicMs() - this.#retainedMs >= retainIntervalMs) this.retainAll();
    const round = [...this.#pending].slice(0, PER_FLUSH_MAX);
    await Promise.all(
      round.map(async ([entry, { transitions, retain }]) => {
        this.#pending.delete(entry);
        this.#stale.delete(entry);
        if (!retain) this.#stale.add(entry);
        const topic = entityStateTopic(entry.site, entry.device);
        try {
          for (const payload of transitions) if (isCurrent(entry)) await publish(topic, payload, false);
          if (isCurrent(entry)) await publish(topic, JSON.stringify(entry.metrics), retain);
        } catch {
          this.schedule(entry, retain);
        }
      }),
    );
  }
}
