import { setImmediate as turn } from 'node:timers/promises';
import type { Logger } from 'pino';
import { messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../../core/base/time/index.ts';
import {
  createInputRouter,
  forAddedRules,
  type InputRouter,
  type InputRule,
  type InputsConfig,
  sourceOf,
} from '../../../core/inputs/index.ts';
import { type FeedMessage, FeedMessages, SHARD_COUNT, WORK_PER_MS } from '../../../core/protocol/index.ts';
import type { Stretch } from '../accounting/index.ts';
import type { RecordBuffer } from '../buffer/index.ts';
import type { Fetched, Intake, ShardProgress, SlowMessages } from '../ingest/index.ts';
import type { FeedClient } from './client.ts';

/*
 * A feed is decoded in order, so one slow codec would delay every later message. Each rule is therefore charged for its codec's time. While
 * it is in debt, its messages are set aside, and the batch goes on without them. They are decoded in the background, each topic in order
 * and the topics in turn. Their shard's cursor stays before them, so they are fetched again after a crash.
 */

/** A call beyond `freeMs` puts its rule in debt for `factor` times as long, up to `msMax`. A debt of up to `toleratedMs` has no effect. */
const DEBT = { freeMs: 0.5, factor: 5, toleratedMs: 250, msMax: 2_000 };
/** After each slice of decoding, the lane rests for this fraction of its time, since a reading needs many turns of the event loop. */
const REST_SHARE = 0.25;
/** The limit on held messages, at which fetching stops. Each group of them counts `groupBytes` more. */
const HELD = { bytesMax: 32 * 1_024 * 1_024, groupBytes: 2_048, messageBytes: 64 };
/** The broker pauses the publishers of a topic that has more held messages than this, or than `whenFilling` from a quarter of the limit on. */
const CROWDED = { messages: 1_000, whenFilling: 16, listedMax: 100 };
const REPORT_MS = 1_000;
const ROOM_POLL_MS = 100;

type Rules = readonly InputRule[];
type Tracked = Omit<Fetched, 'shards'> & { shards: readonly (ShardProgress & { stretch: Stretch })[] };

/** Knows which rules' codecs have recently been slow, on any broker's feed. */
export class SlowRules {
  readonly #routerOf: (added: Rules) => InputRouter;
  readonly #clock: Clock;
  /** By the rule's topic. */
  readonly #debtEndsMs = new Map<string, number>();

  constructor(config: InputsConfig, clock: Clock) {
    this.#routerOf = forAddedRules(config, createInputRouter);
    this.#clock = clock;
  }

  charge(topic: string, added: Rules, work: number): void {
    const excessMs = work / WORK_PER_MS - DEBT.freeMs;
    const rule = excessMs > 0 ? this.#ruleOf(topic, added) : undefined;
    if (rule === undefined) return;
    const nowMs = this.#clock.monotonicMs();
    const debtMs = Math.max(0, (this.#debtEndsMs.get(rule) ?? 0) - nowMs) + DEBT.factor * excessMs;
    this.#debtEndsMs.set(rule, nowMs + Math.min(DEBT.msMax, debtMs));
  }

  isSlow(topic: string, added: Rules): boolean {
    const rule = this.#debtEndsMs.size > 0 ? this.#ruleOf(topic, added) : undefined;
    if (rule === undefined) return false;
    const debtMs = (this.#debtEndsMs.get(rule) ?? 0) - this.#clock.monotonicMs();
    if (debtMs <= 0) this.#debtEndsMs.delete(rule);
    return debtMs > DEBT.toleratedMs;
  }

  /** Only a codec's messages may be overtaken, since other decoders depend on earlier messages of other topics. */
  #ruleOf(topic: string, added: Rules): string | undefined {
    const route = this.#routerOf(added)(topic);
    return route?.input === 'rule' && sourceOf(route.rule) !== '' ? route.rule.topic : undefined;
  }
}

export interface SlowLaneOptions {
  origin: string;
  rules: SlowRules;
  intake: Pick<Intake, 'takeBatch'>;
  buffer: Pick<RecordBuffer, 'end'>;
  client: Pick<FeedClient, 'send'>;
  owns: (shard: number) => boolean;
  clock: Clock;
  log: Logger;
  /** Whether the buffer refuses readings. */
  isBlocked: () => boolean;
  /** Called when messages have reached the buffer. */
  onBatch: () => void;
  /** Called if messages could not be ingested. The caller must then `abort`. */
  onFailed: () => void;
}

/** Holds and decodes the messages of one broker's feed that belong to slow rules. */
export class SlowLane {
  readonly #options: SlowLaneOptions;
  /** `sinceMs` is when the messages that are next to be decoded were set aside. */
  readonly #topics = new Map<string, { messages: number; sinceMs: number; done: Promise<void> }>();
  #bytes = 0;
  #lastTurn: Promise<void> = Promise.resolve();
  #aborted = new AbortController();
  #abandoned = new Set<number>();
  #reports: Timer | undefined;

  constructor(options: SlowLaneOptions) {
    this.#options = options;
  }

  /** Collects a batch's slow messages while it is decoded. Call `start` once the rest of it is in the buffer. */
  sorter(fetched: Tracked): SlowMessages & { start(): void } {
    const { rules } = this.#options;
    const groups = new Map<string, FeedMessage[]>();
    return {
      charge: (topic, added, work) => rules.charge(topic, added, work),
      takes: (at, topic, added) => {
        const isQueued = this.#topics.size + groups.size > 0 && (this.#topics.has(topic) || groups.has(topic));
        if (!isQueued && !rules.isSlow(topic, added)) return false;
        groups.getOrInsertComputed(topic, () => []).push(fetched.messages.at(at));
        return true;
      },
      start: () => {
        for (const [topic, list] of groups) this.#hold(topic, { ...fetched, messages: FeedMessages.of(list) });
        if (groups.size > 0) this.#report();
      },
    };
  }

  /** Waits while the lane is full, or cannot store what it holds. */
  async waitForRoom(signal: AbortSignal, onFull: (isBlocked: boolean) => void): Promise<void> {
    const { clock, isBlocked } = this.#options;
    while (this.#bytes > 0 && (this.#bytes > HELD.bytesMax || isBlocked()) && !signal.aborted) {
      onFull(isBlocked());
      await delay(clock, ROOM_POLL_MS, signal);
    }
  }

  /** Abandons the held messages, and returns their shards. Their stretches keep `held`. */
  async abort(): Promise<Set<number>> {
    this.#aborted.abort();
    await Promise.all(this.#topics.values().map(({ done }) => done));
    const shards = this.#abandoned;
    this.#abandoned = new Set();
    this.#aborted = new AbortController();
    return shards;
  }

  #hold(topic: string, group: Tracked): void {
    const { length, bytes, shard } = group.messages;
    const stretches = Array.from(shard, (each) => group.shards[each]!.stretch);
    const size = HELD.groupBytes + bytes.length + length * HELD.messageBytes;
    const sinceMs = this.#options.clock.monotonicMs();
    const queue = this.#topics.getOrInsertComputed(topic, () => ({ messages: 0, sinceMs, done: Promise.resolve() }));
    for (const stretch of stretches) stretch.held = (stretch.held ?? 0) + 1;
    queue.messages += length;
    this.#bytes += size;
    this.#reports ??= repeat(this.#options.clock, REPORT_MS, () => this.#report());
    queue.done = queue.done.then(async () => {
      queue.sinceMs = sinceMs;
      await this.#ingest(group, stretches);
      this.#bytes -= size;
      queue.messages -= length;
      if (queue.messages === 0) this.#topics.delete(topic);
      if (this.#topics.size > 0) return;
      this.#reports?.cancel();
      this.#reports = undefined;
    });
  }

  /** Never rejects. `stretches` has the stretch of each message. */
  async #ingest(group: Tracked, stretches: readonly Stretch[]): Promise<void> {
    const { origin, rules, intake, buffer, log, onBatch, onFailed } = this.#options;
    const { signal } = this.#aborted;
    const pause = (): Promise<void> => this.#takeTurn(signal);
    const slow: SlowMessages = { takes: () => false, charge: (...call) => rules.charge(...call) };
    try {
      await pause();
      await intake.takeBatch({ ...group, slow, pause }, signal);
      for (const stretch of stretches) if (--stretch.held! === 0) stretch.to = buffer.end;
      onBatch();
    } catch (error) {
      for (const shard of group.messages.shard) this.#abandoned.add(shard);
      if (signal.aborted) return;
      log.error({ origin, reason: messageOf(error) }, 'failed to ingest the messages of a slow codec; retrying');
      this.#aborted.abort();
      onFailed();
    }
  }

  /** Resolves for one caller at a time, in order, each after the previous one's slice and a rest. Rejects once aborted. */
  async #takeTurn(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const granted = this.#lastTurn;
    this.#lastTurn = granted.then(async () => {
      const startMs = clock.monotonicMs();
      await turn();
      const restMs = Math.floor((clock.monotonicMs() - startMs) * REST_SHARE);
      if (restMs > 0) await delay(clock, restMs, signal);
    });
    await granted;
    signal.throwIfAborted();
  }

  #report(): void {
    const { origin, client, owns, clock, isBlocked } = this.#options;
    // A full buffer is an outage, in which the journal takes the messages and no publisher is paused.
    if (isBlocked()) return;
    const queues = [...this.#topics].sort(([, one], [, other]) => other.messages - one.messages);
    const limit = this.#bytes > HELD.bytesMax / 4 ? CROWDED.whenFilling : CROWDED.messages;
    const crowded = queues
      .slice(0, CROWDED.listedMax)
      .flatMap(([topic, { messages }]) => (messages > limit ? [topic] : []));
    const held = {
      messages: queues.reduce((sum, [, { messages }]) => sum + messages, 0),
      bytes: this.#bytes,
      ageMs: Math.round(queues.reduce((age, [, { sinceMs }]) => Math.max(age, clock.monotonicMs() - sinceMs), 0)),
      topic: queues[0]?.[0] ?? '',
    };
    const shards = Array.from({ length: SHARD_COUNT }, (_, shard) => shard).filter(owns);
    client.send({ type: 'busy', origin, shards, held, crowded });
  }
}
