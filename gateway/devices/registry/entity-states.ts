import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import { entityAvailabilityTopic, entityStateTopic } from '../../../core/protocol/index.ts';
import { DeviceQueue } from './device-queue.ts';
import type { LiveDevice } from './live-device.ts';

/** Limit on devices published per flush. A larger fleet is served in turn, each device with its latest values. */
const PER_FLUSH_MAX = 250;
/** Intermediate states per device and flush; beyond it only the latest is published. */
const TRANSITIONS_MAX = 8;

export interface EntityStatesOptions {
  clock: Clock;
  /** Publishes a retained message at QoS 1, or a non-retained one at QoS 0. */
  publish: (topic: string, payload: string, retain: boolean) => Promise<void>;
  /** How long a retained state's numbers and text may be out of date. Each retained update costs the brokers a disk write. */
  retainIntervalMs?: number;
}

/**
 * Publishes the latest value of every metric of a device as one flat JSON object. Home Assistant cannot use the device's own
 * readings: it misses those before it subscribes, and they may be partial or in any firmware's payload format.
 */
export class EntityStates {
  /** The metrics of a device that are events, and so are no part of its state. */
  readonly events = new WeakMap<LiveDevice, string[]>();
  readonly #options: EntityStatesOptions;
  readonly #pending = new DeviceQueue('state');
  /** Pending devices whose message must be retained. */
  readonly #retained = new WeakSet<LiveDevice>();
  /** Earlier states that must not be skipped, such as a door that was briefly open. */
  readonly #transitions = new WeakMap<LiveDevice, string[]>();
  /** Devices whose retained MQTT state message may be outdated. */
  readonly #stale = new DeviceQueue('stale');
  /** Each device's availability as last published. */
  readonly #availability = new WeakMap<LiveDevice, string>();
  readonly #retainTimer: OnDemandTimer;
  readonly #onPending: () => void;

  /** `onPending` is called when a state is waiting, so that the caller schedules a flush. */
  constructor(options: EntityStatesOptions, onPending: () => void) {
    this.#options = options;
    this.#onPending = onPending;
    this.#retainTimer = new OnDemandTimer(options.clock, options.retainIntervalMs ?? 60_000, () => this.retainAll());
  }

  stop(): void {
    this.#retainTimer.cancel();
  }

  /** Queues the device's unpublished state so that it is not skipped. Call it before a reading changes one of its booleans. */
  keepTransition(device: LiveDevice): void {
    if (!this.#pending.has(device)) return;
    const transitions = this.#transitions.get(device) ?? [];
    if (transitions.length < TRANSITIONS_MAX) transitions.push(this.#payloadOf(device));
    this.#transitions.set(device, transitions);
  }

  /** Whether the device's availability has changed since it was published. */
  isOutdated(device: LiveDevice): boolean {
    return device.availability !== undefined && device.availability !== this.#availability.get(device);
  }

  schedule(device: LiveDevice, retain: boolean): void {
    if (retain) this.#retained.add(device);
    this.#pending.add(device);
    this.#onPending();
  }

  retainAll(): void {
    for (const device of this.#stale.take()) this.schedule(device, true);
  }

  async flush(): Promise<void> {
    const round = this.#pending.take(PER_FLUSH_MAX);
    if (this.#pending.size > 0) this.#onPending();
    await Promise.all(round.map((device) => this.#publish(device)));
  }

  #payloadOf(device: LiveDevice): string {
    const [values, events] = [device.values(), this.events.get(device)];
    return JSON.stringify(values, events && Object.keys(values).filter((name) => !events.includes(name)));
  }

  /** Skips a device that was removed or has moved to another gateway. */
  async #publish(device: LiveDevice): Promise<void> {
    const { publish } = this.#options;
    const { row } = device;
    const topic = entityStateTopic(row.site, row.device);
    const transitions = this.#transitions.get(device) ?? [];
    const retain = this.#retained.delete(device);
    this.#transitions.delete(device);
    if (!retain) {
      this.#stale.add(device);
      this.#retainTimer.arm();
    }
    try {
      for (const payload of transitions) if (!row.isDeleted) await publish(topic, payload, false);
      if (!row.isDeleted) await publish(topic, this.#payloadOf(device), retain);
      const { availability = '' } = device;
      if (row.isDeleted || !this.isOutdated(device)) return;
      await publish(entityAvailabilityTopic(row.site, row.device), availability, true);
      this.#availability.set(device, availability);
    } catch {
      this.schedule(device, retain);
    }
  }
}
