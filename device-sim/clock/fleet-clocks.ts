import type { Random } from '../../core/base/random/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { MqttTime } from '../../core/device/clock-sync/mesh-clock/index.ts';
import type { TimeQuality, TopicKind } from '../../core/protocol/index.ts';
import { type ClockFault, FaultyClock } from './clock-fault.ts';

export interface Stamp {
  tsMs: number;
  timeQuality: TimeQuality;
}

export interface FleetClocksOptions {
  /** `system`: devices use their own clocks; `mesh`: they sync to the gateways' time. */
  time: 'system' | 'mesh';
  plans: readonly { id: string; clockFault?: ClockFault | undefined }[];
  clock: Clock;
  random: Random;
  /** Publishes to a device's `time` topic, if it is connected. */
  publish: (device: string, payload: string) => void;
}

/** At most this many devices send time requests for the shared clock. */
const CARRIERS_MAX = 4;

/**
 * A fleet's clocks. Each device with a clock fault has its own clock and time sync client. All others share one, to keep time
 * requests few.
 */
export class FleetClocks {
  readonly #clock: Clock;
  readonly #time: FleetClocksOptions['time'];
  readonly #own = new Map<string, FaultyClock>();
  /** Time sync clients, keyed by the device whose MQTT connection they use. */
  readonly #followers = new Map<string, MqttTime>();
  #shared: MqttTime | undefined;

  constructor({ time, plans, clock, random, publish }: FleetClocksOptions) {
    this.#clock = clock;
    this.#time = time;
    const follower = (name: string, its: Clock, servers: string[]): MqttTime =>
      new MqttTime({ clock: its, random: random.fork(name), servers, publish });
    const healthy: string[] = [];
    for (const { id, clockFault } of plans) {
      if (clockFault === undefined) {
        healthy.push(id);
        continue;
      }
      const own = new FaultyClock(clock, clockFault);
      this.#own.set(id, own);
      if (time === 'mesh') this.#followers.set(id, follower(id, own, [id]));
    }
    const carriers = healthy.slice(0, CARRIERS_MAX);
    if (time === 'system' || carriers.length === 0) return;
    this.#shared = follower('', clock, carriers);
    for (const id of carriers) this.#followers.set(id, this.#shared);
  }

  start(): void {
    for (const own of this.#own.values()) own.start();
  }

  /** The topic kinds that a device must subscribe to. */
  hears(device: string): TopicKind[] {
    return this.#followers.has(device) ? ['now'] : [];
  }

  linkUp(device: string): void {
    this.#followers.get(device)?.clock.start();
  }

  heard(device: string, payload: Uint8Array): void {
    this.#followers.get(device)?.heard(payload);
  }

  stamp(device: string): Stamp {
    const own = this.#own.get(device);
    if (this.#time === 'system') {
      return { tsMs: (own ?? this.#clock).wallMs(), timeQuality: own === undefined ? 'sync' : 'est' };
    }
    const clock = (own === undefined ? this.#shared : this.#followers.get(device))?.clock;
    return {
      tsMs: (clock ?? this.#clock).wallMs(),
      timeQuality: clock?.isSynchronised ? 'sync' : 'est',
    };
  }

  stop(): void {
    for (const { clock } of this.#followers.values()) clock.stop();
  }
}
