import type { LatticeError } from '../core/base/errors/index.ts';
import type { Clock, Timer } from '../core/base/time/index.ts';
import type { Link } from '../core/device/link/index.ts';
import type { Values } from '../core/protocol/index.ts';
import type { Stamp } from './clock/index.ts';
import type { Send } from './firmware/index.ts';
import { Outbox, type OutboxEntry } from './outbox.ts';
import type { DevicePlan } from './plan.ts';
import type { MadeReading, ReadingStream } from './reading-stream.ts';
import { SleepingLink } from './sleeping-link.ts';
import type { FleetStats } from './summary/index.ts';

export interface SimDeviceOptions {
  plan: DevicePlan;
  boot: string;
  stream: ReadingStream;
  link: Link;
  clock: Clock;
  stamp: () => Stamp;
  stats: FleetStats;
  queueReadingsMax: number;
  windowMax: number;
  /** Called before each reading; false stops the device's readings. */
  mayProduce: () => boolean;
  onProduced: () => void;
  onFailure: (error: LatticeError) => void;
}

/** After its last reading, a device that sleeps wakes this often until none is outstanding. */
const DRAIN_WAKE_MS = 500;

/** One simulated device: produces readings on schedule and tracks each until its PUBACK. */
export class SimDevice {
  readonly #options: SimDeviceOptions;
  readonly #stream: ReadingStream;
  readonly #outbox: Outbox;
  /** The link, if the device sleeps. */
  readonly #sleeper: SleepingLink | undefined;
  #timer: Timer | undefined;
  #fleetStartMs = 0;
  #wasLost = false;
  #isDeclaring = false;
  #isPaused = false;
  #isDead = false;
  #isAsleep = false;
  /** Nothing is scheduled before the device starts, or while it reads. */
  #isBusy = true;
  #acknowledged = 0;

  constructor(options: SimDeviceOptions) {
    this.#options = options;
    this.#sleeper = options.link instanceof SleepingLink ? options.link : undefined;
    this.#stream = options.stream;
    this.#outbox = new Outbox({ readingsMax: options.queueReadingsMax, boot: options.boot });
  }

  /** `fleetStartMs` is monotonic, and `historyMs` is the simulated time that has passed by then. */
  start(fleetStartMs: number, historyMs: number): void {
    const { clock, plan, link } = this.#options;
    this.#fleetStartMs = fleetStartMs - historyMs;
    this.#stream.goLive(historyMs);
    if (plan.agenda !== undefined) plan.agenda.onChange = () => this.#rearm();
    this.#timer = clock.setTimer(plan.startMs, () => {
      link.start();
      this.#arm();
    });
  }

  /** Stops producing readings; queued ones are still sent. */
  pause(): void {
    this.#isPaused = true;
    this.#timer?.cancel();
    this.#drain();
  }

  /** Readings acknowledged by a broker, or sent at QoS 0. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  get intervalMs(): number {
    return this.#stream.intervalMs;
  }

  get values(): Values {
    return this.#stream.values;
  }

  setInterval(intervalMs: number): void {
    const { clock } = this.#options;
    this.#stream.setInterval(intervalMs, clock.monotonicMs() - this.#fleetStartMs);
    this.#rearm();
  }

  /** Call before the device handles a message. */
  advance(): void {
    this.#stream.advanceTo(this.#options.clock.monotonicMs() - this.#fleetStartMs);
  }

  /** Sends one of the firmware's messages that are not readings. */
  readonly send: Send = (topic, payload, retain = false) => {
    const { link, stats } = this.#options;
    if (link.publish('state', payload, { qos: 0, retain, topic })) stats.arrivals?.ignore(topic, payload);
  };

  linkUp(): void {
    const { stats } = this.#options;
    this.#setAsleep(false);
    stats.connected++;
    stats.connects++;
    if (this.#wasLost) stats.reconnects++;
    this.#wasLost = false;
    this.#isDeclaring = false;
    this.advance();
    this.#options.plan.firmware?.onConnect?.(this.send);
    this.#pump();
  }

  linkDown(): void {
    this.#options.stats.connected--;
    this.#wasLost = true;
    this.#outbox.rewind();
  }

  linkAsleep(): void {
    this.#options.stats.connected--;
    this.#setAsleep(!this.#isDead);
  }

  linkRefused(): void {
    this.#setAsleep(false);
  }

  #setAsleep(isAsleep: boolean): void {
    this.#options.stats.asleep += Number(isAsleep) - Number(this.#isAsleep);
    this.#isAsleep = isAsleep;
  }

  #drain(): void {
    const sleeper = this.#sleeper;
    if (sleeper === undefined || sleeper.isStopped || this.#isDead || this.#outbox.size === 0) return;
    sleeper.wake();
    this.#timer = this.#options.clock.setTimer(DRAIN_WAKE_MS, () => this.#drain());
  }

  #sleepIfDone(): void {
    if (this.#sleeper !== undefined && !this.#isDeclaring && this.#outbox.size === 0) this.#sleeper.sleep();
  }

  #rearm(): void {
    if (this.#isPaused || this.#isBusy) return;
    this.#timer?.cancel();
    this.#arm();
  }

  #arm(): void {
    const { clock } = this.#options;
    this.#isBusy = false;
    if (this.#stream.nextDueMs === Number.POSITIVE_INFINITY) {
      this.#die();
      return;
    }
    const elapsedMs = clock.monotonicMs() - this.#fleetStartMs;
    this.#stream.skipBefore(elapsedMs);
    this.#timer = clock.setTimer(Math.max(0, this.#stream.nextDueMs - elapsedMs), () => this.#produce());
  }

  #produce(): void {
    if (!this.#options.mayProduce()) {
      this.#isPaused = true;
      return;
    }
    this.#isBusy = true;
    try {
      const values = this.#stream.read();
      if (values instanceof Promise)
        values.then((each) => this.#isPaused || this.#take(each)).catch(this.#options.onFailure);
      else this.#take(values);
    } catch (error) {
      this.#options.onFailure(error as LatticeError);
    }
  }

  #take(values: Values | undefined): void {
    const { stamp, plan, onProduced } = this.#options;
    const now = stamp();
    const readings = this.#stream.take(values, now);
    if (values !== undefined && readings.length > 0) plan.firmware?.onReading?.(values, this.send, now.tsMs);
    for (const reading of readings) this.#keep(reading);
    if (readings.length > 0) this.#sleeper?.wake();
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
    this.#isDead = true;
    this.#setAsleep(false);
    // A device that sleeps sends nothing more, so it stays `online` until the run ends.
    if (this.#sleeper !== undefined) return;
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
      if (entry === undefined) break;
      this.#send(entry);
    }
    this.#sleepIfDone();
  }

  #send(entry: OutboxEntry): void {
    const { link, plan, clock, stats } = this.#options;
    const retain = plan.firmware?.isRetained === true;
    if (plan.qos === 0) {
      // QoS 0 has no acknowledgement, so a reading is done once written.
      if (!link.publish('state', entry.payload, { qos: 0, retain })) return;
      this.#acknowledged++;
      for (const counts of entry.counted) counts.unconfirmed++;
      stats.arrivals?.taken(plan.id, entry.seq);
      this.#outbox.acknowledge(entry);
    } else {
      link.publish('state', entry.payload, { qos: 1, retain }, () => {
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
    if (entry.copies === 2) link.publish('state', entry.payload, { qos: plan.qos, retain });
  }

  #declareGaps(): void {
    const [gap] = this.#outbox.gaps();
    if (gap === undefined || this.#isDeclaring) return;
    // Discards the gap when emulating other firmware, which has no sequence numbers to report it with.
    if (this.#options.plan.firmware !== undefined) {
      this.#outbox.declared(gap);
      return;
    }
    this.#isDeclaring = true;
    this.#options.link.publish('gap', JSON.stringify(gap), { qos: 1 }, () => {
      this.#isDeclaring = false;
      this.#outbox.declared(gap);
      this.#declareGaps();
      this.#sleepIfDone();
    });
  }
}
