import { DEVICES_MAX } from '../../../../core/base/process/index.ts';
import { PAYLOAD_RULES } from '../../../../core/inputs/index.ts';
import {
  type Basis,
  type DecodeOptions,
  type FeedMessages,
  isMarkerNumber,
  isSeq,
  isUnixMs,
  type NormalReading,
  READING_LIMITS,
  sampleTime,
  TIME_QUALITIES,
} from '../../../../core/protocol/index.ts';
import { WRONG_CLOCK_LAG_MS } from '../../../devices/live-state/device-clocks.ts';
import { FLAGS, NONE, type ReadingBatch, type Shape } from '../../../series/index.ts';
import type { Example } from './compile.ts';
import type { FieldSource, Scanner, Template } from './template.ts';
import { Templates } from './templates.ts';

/** A cached way to decode one topic's messages: a payload template, and the device and fields that its values belong to. */
interface Plan {
  template: Template;
  shape: Shape;
  units: Shape['units'];
  account: string;
  shard: number;
  boot: string | undefined;
  /** The strings, such as sensor ids, that a payload must have in the template's `boundSlots` for this plan to apply. */
  texts: readonly string[] | undefined;
  /** The device's declarations (such as discovery messages) that the plan depends on. The plan is invalid once they change. */
  basis: Basis | undefined;
  /** The receive time of the last message that the general decoder handled for this plan. */
  checkedMs: number;
  next: Plan | undefined;
}

interface Topic {
  /** The topic's bytes, as Latin-1. */
  name: string;
  shard: number;
  /** A linked list, newest first. */
  plans: Plan | undefined;
  /** A rate limit on compiling templates: each message of the topic earns one credit, and compiling costs COMPILE_COST. */
  credit: number;
}

interface ReadTime extends Pick<NormalReading, 'tsMs' | 'issues'> {
  text: string;
  receivedMs: number;
  timeOf: Template['timeOf'];
}

export const PLAN_LIMITS = {
  topicsMax: 2 * DEVICES_MAX,
  templatesMax: 1_000,
  plansPerTopicMax: 4,
  /** A plan expires after this long, so that the general decoder refreshes the device's input, label and units in the CRDT state. */
  ageMsMax: 5 * 60_000,
} as const;
/** A topic may compile once per this many messages, which limits wasted work if its payloads keep changing shape. */
const COMPILE_COST = 256;
const CREDIT_MAX = PLAN_LIMITS.plansPerTopicMax * COMPILE_COST;
const ESTIMATED = TIME_QUALITIES.indexOf('est');
const UNTIMED = TIME_QUALITIES.indexOf('none');

/**
 * The fast path: decodes a message that resembles an earlier one of its topic from bytes straight into a batch. A plan depends
 * only on its device's row and declarations, since settings are fixed for the process and admitted field names stay admitted.
 */
export class Plans {
  readonly #timeZoneAt: (receivedMs: number) => string;
  /** Topics by hash. If two topics collide, the second gets no plans and always uses the general decoder. */
  readonly #topics = new Map<number, Topic>();
  readonly #templates: Templates;
  #clearedMs = 0;
  /** Caches the last parsed time string, since devices with synchronized clocks all send the same one for a second. */
  #lastTime: ReadTime | undefined;

  constructor(decoding: DecodeOptions) {
    this.#timeZoneAt = decoding.timeZoneAt ?? (() => decoding.timeZone);
    this.#templates = new Templates(decoding, PLAN_LIMITS.templatesMax);
  }

  clear(): void {
    this.#topics.clear();
    this.#templates.clear();
  }

  /**
   * Decodes a message into the batch with a cached plan; returns false if it needs the general decoder. If the reading needs
   * sub-millisecond digits to stay distinct in the store, `tieBreak` is set to 0 for the caller to replace. `scanner` reads the
   * messages' bytes.
   */
  read(scanner: Scanner, messages: FeedMessages, at: number, batch: ReadingBatch, nowMs: number): boolean {
    const topic = this.#topicOf(scanner, messages, at);
    if (topic === undefined) return false;
    if (topic.credit < CREDIT_MAX) topic.credit++;
    const receivedMs = messages.receivedMs[at] as number;
    for (let plan = topic.plans; plan !== undefined; plan = plan.next) {
      const { template, shape, boot, checkedMs } = plan;
      if (!fits(plan, scanner, messages, at)) continue;
      // Rejects an expired plan, and a message older than its plan, which may date from before the device's removal.
      if (receivedMs < checkedMs || receivedMs - checkedMs > PLAN_LIMITS.ageMsMax) return false;
      if (shape.device.isDeleted || shape.units !== plan.units || plan.basis?.isCurrent() === false) return false;
      if (boot !== undefined && !scanner.hasText(template.bootSlot, boot)) return false;
      const index = batch.add(shape);
      batch.receivedMs[index] = receivedMs;
      batch.shard[index] = plan.shard;
      batch.boot[index] = boot === undefined ? NONE : batch.strings.push(boot) - 1;
      if (this.#readHeader(template, scanner, batch, index, nowMs) && readFields(template, scanner, batch, index))
        return true;
      batch.pop();
      return false;
    }
    return false;
  }

  /** Builds a plan from a message. Call it after the general decoder has made exactly one reading from it, the batch's last. */
  learn(
    scanner: Scanner,
    messages: FeedMessages,
    at: number,
    batch: ReadingBatch,
    taken: Pick<Example, 'message' | 'update'>,
  ): void {
    const { message, update } = taken;
    const reading = update.reading as NormalReading;
    const index = batch.count - 1;
    const shape = batch.shapes[index]?.source ?? (batch.shapes[index] as Shape);
    if (batch.has(index, FLAGS.removed | FLAGS.history)) return;
    const rules = PAYLOAD_RULES.get(update.input);
    if (rules === undefined && update.input !== undefined && update.input !== 'lattice') return;
    if (reading.issues ?? update.meta ?? update.availability) return;
    const { basis } = update;
    if (basis?.isReusable === false) return;
    const topic = this.#topicOf(scanner, messages, at) ?? this.#addTopic(messages, at);
    if (topic === undefined) return;
    let plan = topic.plans;
    while (plan !== undefined && !fits(plan, scanner, messages, at)) plan = plan.next;
    let template = plan?.shape === shape && plan.basis?.isCurrent() !== false ? plan.template : undefined;
    const [start, end] = [messages.payloadStart[at] as number, messages.payloadEnd[at] as number];
    if (template === undefined) {
      if (topic.credit < COMPILE_COST) return;
      topic.credit -= COMPILE_COST;
      const example = { message, update, reading, rules, hasTieBreak: batch.tieBreak[index] !== NONE };
      const found = this.#templates.of(example, shape, (each) => scanner.matches(each, start, end));
      template = found === 'full' ? this.#noteFull(message.receivedMs) : found;
      if (template === undefined) return;
    }
    const { boundSlots } = template;
    if (boundSlots.length > 0 && !scanner.matches(template, start, end)) return;
    const texts = boundSlots.length > 0 ? boundSlots.map((slot) => scanner.text(slot)) : undefined;
    const { account, receivedMs: checkedMs } = message;
    const shard = batch.shard[index] as number;
    const next = without(topic.plans, plan, PLAN_LIMITS.plansPerTopicMax - 1);
    topic.plans = {
      template,
      shape,
      units: shape.units,
      account,
      shard,
      boot: reading.boot,
      texts,
      basis,
      checkedMs,
      next,
    };
  }

  #topicOf(scanner: Scanner, messages: FeedMessages, at: number): Topic | undefined {
    const topic = this.#topics.get(hashOf(messages, at));
    if (topic === undefined || topic.shard !== messages.shard[at]) return undefined;
    return scanner.equals(topic.name, messages.topicStart[at] as number, messages.topicEnd[at] as number)
      ? topic
      : undefined;
  }

  #addTopic(messages: FeedMessages, at: number): Topic | undefined {
    const hash = hashOf(messages, at);
    if (this.#topics.has(hash)) return undefined;
    if (this.#topics.size >= PLAN_LIMITS.topicsMax) return this.#noteFull(messages.receivedMs[at] as number);
    const name = messages.bytes.toString('latin1', messages.topicStart[at], messages.topicEnd[at]);
    const topic = { name, shard: messages.shard[at] as number, plans: undefined, credit: CREDIT_MAX };
    this.#topics.set(hash, topic);
    return topic;
  }

  /** Clears a full cache at most once per `ageMsMax`, so that with too many topics most keep their plans instead of thrashing. */
  #noteFull(receivedMs: number): undefined {
    if (Math.abs(receivedMs - this.#clearedMs) < PLAN_LIMITS.ageMsMax) return;
    this.#clearedMs = receivedMs;
    this.clear();
  }

  #readHeader(template: Template, scanner: Scanner, batch: ReadingBatch, index: number, nowMs: number): boolean {
    const { tsSlot, seqSlot, timeSlot } = template;
    const receivedMs = batch.receivedMs[index] as number;
    let { timeQuality, flags } = template;
    let tsMs = receivedMs;
    if (tsSlot !== NONE) {
      tsMs = scanner.values[tsSlot] as number;
      if (!isUnixMs(tsMs) || tsMs > Math.max(receivedMs, nowMs) + READING_LIMITS.futureMsMax) return false;
    } else if (timeSlot !== NONE) {
      const time = this.#readTime(template, scanner, receivedMs);
      if (time.issues !== undefined) return false;
      tsMs = time.tsMs ?? receivedMs;
      timeQuality = time.tsMs === undefined ? UNTIMED : ESTIMATED;
      if (time.tsMs === undefined) flags |= FLAGS.receiveTimed;
    } else flags |= FLAGS.receiveTimed;
    if (receivedMs - tsMs > WRONG_CLOCK_LAG_MS && TIME_QUALITIES[timeQuality] !== 'sync') return false;
    const seq = seqSlot === NONE ? NONE : (scanner.values[seqSlot] as number);
    if (seqSlot !== NONE && !isSeq(seq)) return false;
    batch.tsMs[index] = tsMs;
    batch.seq[index] = seq;
    batch.timeQuality[index] = timeQuality;
    batch.tieBreak[index] = template.hasTieBreak ? 0 : NONE;
    batch.flags[index] = flags;
    return true;
  }

  #readTime({ timeSlot, timeOf }: Template, scanner: Scanner, receivedMs: number): ReadTime {
    const last = this.#lastTime;
    const text = last !== undefined && scanner.hasText(timeSlot, last.text) ? last.text : scanner.text(timeSlot);
    if (text === last?.text && receivedMs === last.receivedMs && timeOf === last.timeOf) return last;
    const context = { timeZone: this.#timeZoneAt(receivedMs), receivedMs, nowMs: receivedMs };
    const { tsMs, issues } = sampleTime(timeOf?.(text, receivedMs), context);
    this.#lastTime = { text, receivedMs, timeOf, tsMs, issues };
    return this.#lastTime;
  }
}

function without(plan: Plan | undefined, replaced: Plan | undefined, count: number): Plan | undefined {
  if (plan === undefined || count === 0) return undefined;
  if (plan === replaced) return without(plan.next, replaced, count);
  plan.next = without(plan.next, replaced, count - 1);
  return plan;
}

/** Whether the message matches the plan. On a match, the scanner holds the payload's values. */
function fits({ template, account, texts }: Plan, scanner: Scanner, messages: FeedMessages, at: number): boolean {
  return (
    account === messages.accounts[messages.account[at] as number] &&
    scanner.matches(template, messages.payloadStart[at] as number, messages.payloadEnd[at] as number) &&
    (texts === undefined || hasTexts(scanner, template.boundSlots, texts))
  );
}

function hasTexts(scanner: Scanner, slots: readonly number[], texts: readonly string[]): boolean {
  for (let at = 0; at < slots.length; at++)
    if (!scanner.hasText(slots[at] as number, texts[at] as string)) return false;
  return true;
}

function readFields({ fields }: Template, { values }: Scanner, batch: ReadingBatch, index: number): boolean {
  const first = batch.valueAt[index] as number;
  for (let field = 0; field < fields.length; field++) {
    const { slot, convert, constant, min, max } = fields[field] as FieldSource;
    if (slot === NONE) {
      batch.values[first + field] = typeof constant === 'string' ? batch.strings.push(constant) - 1 : constant;
      continue;
    }
    let value = values[slot] as number;
    if (isMarkerNumber(value)) return false;
    if (convert !== undefined) value = convert(value) ?? Number.NaN;
    if (!(value >= min && value <= max)) return false;
    batch.values[first + field] = value;
  }
  return true;
}

/** FNV-1a of the topic, cut to a small integer. */
function hashOf({ bytes, topicStart, topicEnd }: FeedMessages, index: number): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = topicStart[index] as number, end = topicEnd[index] as number; at < end; at++)
    hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return hash >> 2;
}
