import { encodeReading, type MetricValue, type Values } from '../core/protocol/index.ts';
import type { Stamp } from './clock/index.ts';
import { type Episode, EpisodeTrack } from './episodes.ts';
import { DeviceFaults, type FaultNote } from './faults/index.ts';
import type { DevicePlan } from './plan.ts';

export interface MadeReading {
  seq: number;
  payload: string | Uint8Array;
  /** 2 if a fault duplicates the reading. */
  copies: 1 | 2;
}

const NONE: readonly MadeReading[] = [];

/** One device's readings and their due times, for history, live and dry runs. */
export class ReadingStream {
  readonly #plan: DevicePlan;
  readonly #boot: string;
  readonly #faults: DeviceFaults | undefined;
  readonly #events: EpisodeTrack | undefined;
  readonly #noteFault: (note: FaultNote) => void;
  #event: Episode | undefined;
  #seq = 0;
  #values: Values = {};
  /** Readings due so far, including those that a fault skipped. */
  #due = 0;
  /** A reading held back until after the next one. */
  #late: MadeReading | undefined;
  #nextDueMs: number;
  /** The scheduled time of the last `read`. */
  #readMs = 0;
  /** When the history ends. Faults count their time from here. */
  #liveMs = 0;
  /** The current interval, with the number and nominal time of its first reading. */
  #pace: { intervalMs: number; first: number; firstMs: number };

  /** `noteFault` is called once per fault episode or recorded event, at its first reading. */
  constructor(plan: DevicePlan, boot: string, noteFault: (note: FaultNote) => void = () => {}) {
    this.#plan = plan;
    this.#boot = boot;
    this.#noteFault = noteFault;
    if (plan.faults !== undefined) this.#faults = new DeviceFaults(plan.faults, plan.intervalMs, noteFault);
    if (plan.events !== undefined) this.#events = new EpisodeTrack(plan.events);
    this.#nextDueMs = plan.firstDueMs;
    this.#pace = { intervalMs: plan.intervalMs, first: 1, firstMs: plan.firstDueMs };
  }

  /** In ms after the simulation's start, for a reading or a timer; infinite once the device is dead. */
  get nextDueMs(): number {
    const { agenda } = this.#plan;
    return agenda === undefined || this.#nextDueMs === Number.POSITIVE_INFINITY
      ? this.#nextDueMs
      : Math.min(this.#nextDueMs, agenda.nextMs);
  }

  get values(): Values {
    return this.#values;
  }

  get intervalMs(): number {
    return this.#pace.intervalMs;
  }

  /** Takes effect at the next reading, which is due within `intervalMs`. */
  setInterval(intervalMs: number, elapsedMs: number): void {
    if (this.#nextDueMs === Number.POSITIVE_INFINITY || this.#plan.dueMs !== undefined) return;
    const first = this.#due + 1;
    this.#pace = { intervalMs, first, firstMs: this.#nominalMs(first) };
    this.#nextDueMs = Math.min(this.#nextDueMs, elapsedMs + intervalMs);
  }

  /** Marks the end of the history. A model reports when it connects, as a real device does. */
  goLive(liveMs: number): void {
    const { agenda, model, startMs } = this.#plan;
    this.#liveMs = liveMs;
    if (model !== undefined) agenda?.setTimer(liveMs + startMs - agenda.monotonicMs(), () => agenda.report());
  }

  /** Brings the device to the present, for a command. It never passes a reading that is due. */
  advanceTo(elapsedMs: number): void {
    if (this.#nextDueMs < Number.POSITIVE_INFINITY) this.#plan.agenda?.advanceTo(Math.min(elapsedMs, this.#nextDueMs));
  }

  /** Runs what is due, and returns the values without faults; undefined if only a timer was due. Throws DEVICE_CODE_FAILED. */
  read(): Values | Promise<Values> | undefined {
    const { agenda, generator, dueMs } = this.#plan;
    const atMs = this.nextDueMs;
    const isExtra = atMs < this.#nextDueMs;
    agenda?.advanceTo(atMs);
    if (isExtra && !agenda?.isReportDue) return undefined;
    agenda?.noteRead();
    if (isExtra) return generator(this.#readMs, true);
    // Values are generated for the scheduled time rather than the actual time, so that timer delays do not affect them.
    this.#readMs = this.#nominalMs(++this.#due);
    this.#nextDueMs = dueMs === undefined ? this.#nextDueMs + this.intervalMs : this.#nominalMs(this.#due + 1);
    return generator(this.#readMs);
  }

  /** Makes a reading of the values just read, unless a fault skips or delays it, followed by any held-back reading. */
  take(values: Values | undefined, { tsMs, timeQuality }: Stamp): readonly MadeReading[] {
    if (values === undefined) return NONE;
    const metrics = values as Record<string, MetricValue>;
    const liveMs = (this.#plan.model?.agenda.monotonicMs() ?? this.#readMs) - this.#liveMs;
    if (liveMs >= 0) this.#noteEvent(this.#readMs);
    const delivery = (liveMs >= 0 ? this.#faults?.apply(liveMs, metrics) : undefined) ?? 'once';
    if (delivery === 'never' || isEmpty(metrics)) return NONE;
    if (delivery === 'dead') {
      this.#nextDueMs = Number.POSITIVE_INFINITY;
      return this.#withLate();
    }
    const seq = ++this.#seq;
    this.#values = metrics;
    const text =
      this.#plan.firmware?.encode(tsMs, metrics) ??
      encodeReading({ tsMs: Math.round(tsMs), seq, boot: this.#boot, timeQuality, metrics });
    const payload = this.#filledUp(text);
    const made: MadeReading = { seq, payload, copies: delivery === 'twice' ? 2 : 1 };
    if (delivery !== 'late' || this.#late !== undefined) return this.#withLate(made);
    this.#late = made;
    return NONE;
  }

  /**
   * Skips readings missed while the process was suspended, instead of sending a burst with equal timestamps. Timed recordings are
   * never skipped.
   */
  skipBefore(elapsedMs: number): void {
    if (this.#plan.dueMs !== undefined) return;
    if (this.#nextDueMs < elapsedMs - this.intervalMs) this.#nextDueMs = elapsedMs;
  }

  #withLate(...made: MadeReading[]): readonly MadeReading[] {
    if (this.#late === undefined) return made;
    made.push(this.#late);
    this.#late = undefined;
    return made;
  }

  #noteEvent(nominalMs: number): void {
    const event = this.#events?.at(nominalMs);
    if (event !== undefined && event !== this.#event)
      this.#noteFault({ kind: 'event', fromMs: event.fromMs - this.#liveMs, toMs: event.toMs - this.#liveMs });
    this.#event = event;
  }

  /** Pads with spaces, which JSON allows. */
  #filledUp(text: string | Uint8Array): string | Uint8Array {
    const { payloadBytes } = this.#plan;
    if (payloadBytes === undefined || typeof text !== 'string') return text;
    const { min, max, random } = payloadBytes;
    return text.padEnd(min + random.below(max - min + 1));
  }

  #nominalMs(due: number): number {
    const { dueMs, firstDueMs } = this.#plan;
    if (dueMs !== undefined) return firstDueMs + dueMs(due - 1);
    const { intervalMs, first, firstMs } = this.#pace;
    return firstMs + (due - first) * intervalMs;
  }
}

function isEmpty(metrics: object): boolean {
  for (const _ in metrics) return false;
  return true;
}

const BOOT_ALPHABET = 'abcdefghijklmnopqrstuvwxyz0123456789';
const BOOT_LENGTH = 8;

export function bootId(random: { below(bound: number): number }): string {
  return Array.from({ length: BOOT_LENGTH }, () => BOOT_ALPHABET[random.below(BOOT_ALPHABET.length)]).join('');
}
