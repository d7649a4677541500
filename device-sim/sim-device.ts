import type { Link } from '../core/device/link/index.ts';
import type { MetricValue } from '../core/protocol/index.ts';
import type { Clock, Timer } from '../core/time/index.ts';
import type { Stamp } from './clock/index.ts';
import type { FaultNote } from './faults/index.ts';
import { Outbox, type OutboxEntry } from './outbox.ts';
import type { DevicePlan } from './plan.ts';
import { type MadeReading, ReadingStream } from './reading-stream.ts';
import type { FleetStats } from './summary/index.ts';

export interface SimDeviceOptions {
  plan: DevicePlan;
  boot: string;
  link: Link;
  clock: Clock;
  stamp: () => Stamp;
  stats: FleetStats;
  queueReadingsMax: number;
  windowMax: number;
  /** Called before each reading; false stops the device's readings. */
  mayProduce: () => boolean;
  onProduced: () => void;
  onFault: (note: FaultNote) => void;
}

/** One simulated device: produces readings on schedule and tracks each until its PUBACK. */
export class SimDevice {
  readonly #options: SimDeviceOptions;
  readonly #stream: ReadingStream;
  readonly #outbox: Outbox;
  #timer: Timer | undefined;
  #fleetStartMs = 0;
  #wasUp = false;
  #isDeclaring = false;
  #isPaused = false;
  #acknowledged = 0;

  constructor(options: SimDeviceOptions) {
    this.#options = options;
    this.#stream = new ReadingStream(options.plan, options.boot, options.onFault);
    this.#outbox = new Outbox({ readingsMax: options.queueReadingsMax, boot: options.boot });
  }

  /** `fleetStartMs` is monotonic. */
  start(fleetStartMs: number): void {
    const { clock, plan, link } = this.#options;
    this.#fleetStartMs = fleetStartMs;
    this.#timer = clock.setTimer(plan.startMs, () => {
      link.start();
      this.#arm();
    });
  }

  /** Stops producing readings; queued ones are still sent. */
  pause(): void {
    this.#isPaused = true;
    this.#timer?.cancel();
  }

  /** Readings acknowledged by a broker, or sent at QoS 0. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  get intervalMs(): number {
    return this.#stream.intervalMs;
  }

  get values(): Readonly<Record<string, MetricValue>> {
    return this.#stream.values;
  }

  setInterval(intervalMs: number): void {
    const { clock } = this.#options;
    this.#stream.setInterval(intervalMs, clock.monotonicMs() - this.#fleetStartMs);
    if (this.#isPaused) return;
    this.#timer?.cancel();
    this.#arm();
  }

  linkUp(): void {
    const { stats } = this.#options;
    stats.connected++;
    stats.connects++;
    if (this.#wasUp) stats.reconnects++;
    this.#wasUp = true;
    this.#isDeclaring = false;
    this.#pump();
  }

  linkDown(): void {
    this.#options.stats.connected--;
    this.#outbox.rewind();
  }

  #arm(): void {
    const { clock } = this.#options;
    if (this.#stream.nextDueMs === Number.POSITIVE_INFINITY) {
      this.#die();
      return;
    }
    const elapsedMs = clock.monotonicMs() - this.#fleetStartMs;
    this.#stream.skipBefore(elapsedMs);
    this.#timer = clock.setTimer(Math.max(0, this.#stream.nextDueMs - elapsedMs), () => this.#produce());
  }

  #produce(): void {
    const { stamp, mayProduce, onProduced } = this.#options;
    if (!mayProduce()) {
      this.#isPaused = true;
      return;
    }
    for (const reading of this.#stream.take(stamp())) this.#keep(reading);
    this.#pump();
    onProduced();
    if (!this.#isPaused) this.#arm();
  }

  #keep(reading: MadeReading): void {
    const { stats, plan, clock } = this.#options;
    const counted = stats.now;
    for (const counts of counted) counts.sent++;
    stats.arrivals?.made(plan.id, reading.seq, counted, clock.monotonicMs(), reading.payload);
    const dropped = this.#outbox.push(reading, counted);
    if (dropped === undefined) return;
    for (const counts of dropped.counted) counts.dropped++;
    stats.arrivals?.dropped(plan.id, dropped.seq);
  }

  /** Simulates a dead battery. */
  #die(): void {
    const { link, stats } = this.#options;
    this.#isPaused = true;
    if (link.isUp) stats.connected--;
    void link.stop();
  }

  #pump(): void {
    const { link, windowMax, clock } = this.#options;
    if (!link.isUp) return;
    // Gap messages (reports of dropped readings) go first, so that they are acknowledged before the readings that follow.
    this.#declareGaps();
    while (this.#outbox.inFlight < windowMax) {
      const entry = this.#outbox.takeNext(clock.monotonicMs());
      if (entry === undefined) return;
      this.#send(entry);
    }
  }

  #send(entry: OutboxEntry): void {
    const { link, plan, clock, stats } = this.#options;
    if (plan.qos === 0) {
      // QoS 0 has no acknowledgement, so a reading is done once written.
      if (!link.publish('state', entry.payload, { qos: 0 })) return;
      this.#acknowledged++;
      for (const counts of entry.counted) counts.unconfirmed++;
      stats.arrivals?.taken(plan.id, entry.seq);
      this.#outbox.acknowledge(entry);
    } else {
      link.publish('state', entry.payload, { qos: 1 }, () => {
        this.#acknowledged++;
        for (const counts of entry.counted) {
          counts.acknowledged++;
          counts.acknowledgement.record(clock.monotonicMs() - (entry.firstSentMs as number));
        }
        stats.arrivals?.taken(plan.id, entry.seq);
        this.#outbox.acknowledge(entry);
        this.#pump();
      });
    }
    if (entry.copies === 2) link.publish('state', entry.payload, { qos: plan.qos });
  }

  #declareGaps(): void {
    const [gap] = this.#outbox.gaps();
    if (gap === undefined || this.#isDeclaring) return;
    // Discards the gap when emulating other firmware, which has no sequence numbers to report it with.
    if (this.#options.plan.dialect !== undefined) {
      this.#outbox.declared(gap);
      return;
    }
    this.#isDeclaring = true;
    this.#options.link.publish('gap', JSON.stringify(gap), { qos: 1 }, () => {
      this.#isDeclaring = false;
      this.#outbox.declared(gap);
      this.#declareGaps();
    });
  }
}
