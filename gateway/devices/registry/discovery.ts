import { OnDemandTimer } from '../../../core/base/time/index.ts';
import {
  type DiscoveryForm,
  discoveryMessages,
  discoveryTopicLike,
  entityAvailabilityTopic,
  entityStateTopic,
  type MetricValue,
} from '../../../core/protocol/index.ts';
import { DeviceQueue } from './device-queue.ts';
import type { DeviceRegistry } from './device-registry.ts';
import { EntityStates, type EntityStatesOptions } from './entity-states.ts';
import { asExported } from './inferred.ts';
import { CHANGE, type DeviceEntry, type LiveDevice } from './live-device.ts';

/** Debounces a device's metrics into one message. */
const GATHER_MS = 500;
/** Devices announced per round, so that a thousand at once do not crowd out readings. */
const PER_ROUND_MAX = 200;
/**
 * A larger fleet is announced only once discovery topics are in use, since each device costs every broker about 3 KB of retained
 * messages.
 */
const UNASKED_DEVICES_MAX = 1_000;
const RESTORE_STEPS = 2_500;
const FLOOD_DEVICES = 10_000;

export interface DiscoveryOptions extends EntityStatesOptions {
  registry: DeviceRegistry;
  /** The replicated device state, which survives restarts and shard moves. */
  shared?: {
    get(site: string, device: string): DeviceEntry | undefined;
    placeholder?(site: string, device: string, metric: string): MetricValue | undefined;
    owned(): Iterable<DeviceEntry>;
  };
  softwareVersion: string;
  form: DiscoveryForm;
  /** Whether the topic has a subscriber or a retained message. Default: always. */
  isInUse?: ((topic: string) => boolean) | undefined;
}

/**
 * Keeps Home Assistant or openHAB discovery in sync with the registry. Announces a device when its metrics or description change,
 * and all devices when Home Assistant starts.
 */
export class Discovery {
  readonly #options: DiscoveryOptions;
  readonly #pending = new DeviceQueue('announce');
  /** Devices whose announcement is deferred until its topic has a subscriber. Each round rechecks some of them. */
  readonly #deferred = new DeviceQueue('deferred');
  readonly #removed: LiveDevice[] = [];
  /** Metrics whose sensors the next announcement removes. */
  readonly #forgotten = new WeakMap<LiveDevice, string[]>();
  readonly #states: EntityStates;
  readonly #timer: OnDemandTimer;
  #restoring: Iterator<void> | undefined;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, GATHER_MS, () => this.#round(), 'coarse');
    this.#states = new EntityStates(options, () => this.#timer.arm());
  }

  stop(): void {
    this.#timer.cancel();
    this.#states.stop();
  }

  noteDescribed(device: LiveDevice): void {
    if (!isAnnounced(device) || this.#deferred.has(device)) return;
    // `#enqueue` checks whether anyone subscribes to the device's topics, which is costly. During a flood of new devices that check is
    // deferred to `#round`, which handles a limited number each time the timer fires.
    if (this.#deferred.size >= FLOOD_DEVICES) this.#deferred.add(device);
    else this.#enqueue(device);
    this.#timer.arm();
  }

  #enqueue(device: LiveDevice): void {
    if (isAnnounced(device)) (this.#isWanted(device) ? this.#pending : this.#deferred).add(device);
  }

  /** Removes a numeric metric and its sensor. */
  forgetMetric(device: LiveDevice, metric: string): void {
    device.forgetMetric(metric);
    this.#forgotten.set(device, [...(this.#forgotten.get(device) ?? []), metric]);
    this.noteDescribed(device);
  }

  noteToggle(device: LiveDevice): void {
    this.#states.keepTransition(device);
  }

  /** Schedules publishing the device's state. `change` is a bit mask of CHANGE flags. */
  noteValues(device: LiveDevice, change: number): void {
    if (!isAnnounced(device) || (change === 0 && !this.#states.isOutdated(device)) || this.#deferred.has(device))
      return;
    this.#states.schedule(device, (change & CHANGE.toggle) !== 0);
  }

  /** Clears the device's discovery messages in the next round. */
  noteRemoved(device: LiveDevice): void {
    this.#removed.push(device);
    this.#timer.arm();
  }

  /** Call when Home Assistant starts. */
  announceAll(): void {
    this.#restoring = this.#restoreAll();
    this.#timer.arm();
  }

  /** Restores this gateway's saved devices and queues all for announcement. Yields after each, to spread the work over timer ticks. */
  *#restoreAll(): Generator<void> {
    const { registry, shared } = this.#options;
    for (const entry of shared?.owned() ?? []) yield entry.input === undefined ? registry.restore(entry) : undefined;
    for (const device of registry.devices()) yield this.noteDescribed(device);
  }

  /** Republishes outdated retained states. Call it when Home Assistant stops, so that it does not restart with older values. */
  retainStates(): void {
    this.#states.retainAll();
  }

  /** Publishes one batch of discovery messages. Concurrent changes and failed publishes are left for the next round. */
  async #round(): Promise<void> {
    for (let step = 0; step < RESTORE_STEPS && this.#restoring?.next().done === false; step++) this.#timer.arm();
    const removed = this.#removed.splice(0, PER_ROUND_MAX);
    for (const device of this.#deferred.take(PER_ROUND_MAX)) if (!device.row.isDeleted) this.#enqueue(device);
    const changed = this.#pending.take(PER_ROUND_MAX - removed.length);
    if (this.#removed.length + this.#pending.size + this.#deferred.size > 0) this.#timer.arm();
    await Promise.all([
      ...removed.map((device) => this.#clear(device).catch(() => this.noteRemoved(device))),
      ...changed.map((device) => this.#announce(device).catch(() => this.noteDescribed(device))),
    ]);
    await this.#states.flush();
  }

  #isWanted({ row }: LiveDevice): boolean {
    const { registry, isInUse, form } = this.#options;
    if (isInUse === undefined || registry.size <= UNASKED_DEVICES_MAX) return true;
    return isInUse(entityStateTopic(row.site, row.device)) || isInUse(discoveryTopicLike(row.site, row.device, form));
  }

  async #announce(device: LiveDevice): Promise<void> {
    const { publish, shared, form } = this.#options;
    const { row } = device;
    const forgotten = this.#forgotten.get(device);
    if (row.isDeleted) return;
    const known = shared?.get(row.site, row.device);
    if (known !== undefined) device.restore(known);
    // A device without a metric has nothing to show yet.
    if ((forgotten ?? Object.keys(device.values())).length === 0) return;
    const events = Object.keys(device.values()).filter((metric) => known?.roles?.[metric] === 'event');
    // A metric may have had a sensor before it became an event.
    const newEvents = events.filter((metric) => !this.#states.events.get(device)?.includes(metric));
    const removed = [...(forgotten?.filter((metric) => device.get(metric) === undefined) ?? []), ...newEvents];
    const cleared = form === 'openhab' ? removed : [];
    await Promise.all([
      ...this.#messages(device, known, removed).map(({ topic, payload }) =>
        publish(topic, JSON.stringify(payload), true),
      ),
      ...cleared.map((metric) =>
        publish(discoveryTopicLike(row.site, row.device, form, metric, device.samples()[metric]), '', true),
      ),
    ]);
    if (events.length > 0) this.#states.events.set(device, events);
    else this.#states.events.delete(device);
    // Home Assistant expects a further message without the removed sensors.
    const isForgotten = forgotten === this.#forgotten.get(device) && this.#forgotten.delete(device);
    if (isForgotten || newEvents.length > 0) this.noteDescribed(device);
    this.#states.schedule(device, true);
  }

  async #clear(device: LiveDevice): Promise<void> {
    const { publish } = this.#options;
    if (Object.keys(device.values()).length === 0) return;
    await Promise.all(this.#messages(device).map(({ topic }) => publish(topic, '', true)));
    await publish(entityStateTopic(device.row.site, device.row.device), '', true);
    if (device.availability) await publish(entityAvailabilityTopic(device.row.site, device.row.device), '', true);
  }

  #messages(device: LiveDevice, entry?: DeviceEntry, removed?: string[]): ReturnType<typeof discoveryMessages> {
    const known = entry && asExported(entry);
    const { softwareVersion, form, shared } = this.#options;
    const metrics = device.samples();
    // A metric that has been unavailable since before a restart or shard move has no sample here.
    for (const name of Object.keys(device.values()))
      if (!Object.hasOwn(metrics, name))
        metrics[name] = shared?.placeholder?.(device.row.site, device.row.device, name) ?? 0;
    return discoveryMessages(
      {
        site: device.row.site,
        device: device.row.device,
        meta: device.meta,
        metrics,
        units: known?.units,
        labels: known?.labels,
        roles: known?.roles,
        kinds: known?.kinds,
        settings: known?.settings,
        removed,
        hasAvailability: device.availability !== undefined,
        softwareVersion,
      },
      form,
    );
  }
}

/** Whether Lattice publishes discovery messages for the device. Third-party firmware publishes its own. */
function isAnnounced({ row, input }: LiveDevice): boolean {
  return input === undefined && !row.isProbe;
}
