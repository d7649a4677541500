import type { Logger } from 'pino';
import { messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { RuleHistory, ruleSpansSchema } from '../../../core/inputs/index.ts';
import type { FeedResult } from '../../../core/protocol/index.ts';
import type { Delivery, Journal } from '../accounting/index.ts';
import type { LiveIntake, SlowMessages } from '../ingest/index.ts';
import type { FeedClient } from './client.ts';
import type { SlowRules } from './slow-lane.ts';

export type Batch = Extract<FeedResult, { type: 'batch' }>;

/** A message older than this comes from a backlog. */
export const LIVE_MS = 1_000;
const FETCH_MS = { wait: 2_000, timeout: 30_000, pause: 100, retry: 1_000 };

export interface LiveReaderOptions {
  client: Pick<FeedClient, 'request'>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  log: Logger;
  delivery: Delivery;
  owns: (shard: number) => boolean;
  /** Without it, all messages are decoded in the journal's order. */
  slowRules?: SlowRules | undefined;
  live?: Pick<LiveIntake, 'take'> & {
    /** Whether the site has alert rules or automations. */
    hasRules(): boolean;
    /** Whether the buffer refuses readings. */
    isBlocked(): boolean;
    onRefused(origin: string): void;
  };
}

/**
 * Gives alerts and automations the messages of one broker that cannot be stored now: those that its journal refused, and those that
 * wait in its journal for this gateway's buffer. It commits no cursor, so the latter are read again for storing.
 */
export class LiveReader {
  /** The rules for decoding this broker's MQTT messages into readings, as last fetched from the broker. */
  rules = { version: '', history: new RuleHistory() };
  readonly #origin: string;
  readonly #options: LiveReaderOptions;
  #refusedFrom = 0;
  #ahead: AbortController | undefined;

  constructor(origin: string, options: LiveReaderOptions) {
    this.#origin = origin;
    this.#options = options;
  }

  /** The fields that every fetch from this broker has. */
  get request() {
    const { live } = this.#options;
    const refused = live && { from: this.#refusedFrom, hasRules: live.hasRules() };
    return { type: 'fetch', origin: this.#origin, rulesVersion: this.rules.version, refused } as const;
  }

  /**
   * Makes the next fetch start over with the messages that the broker could not write to its journal. Call after gaining shards, since
   * their previous owner may have missed those messages.
   */
  rewind(): void {
    this.#refusedFrom = 0;
  }

  noteRules({ rules }: Batch): void {
    if (rules) this.rules = { version: rules.version, history: new RuleHistory(ruleSpansSchema.parse(rules.spans)) };
  }

  async take(batch: Batch, slow?: SlowMessages): Promise<void> {
    const { live, clock } = this.#options;
    const { messages, eras, refusedEnd } = batch;
    this.noteRules(batch);
    if (refusedEnd === this.#refusedFrom) return;
    if (refusedEnd !== undefined) live?.onRefused(this.#origin);
    this.#refusedFrom = refusedEnd ?? this.#refusedFrom;
    const backlogEndMs = clock.wallMs() - LIVE_MS;
    await live?.take({ origin: this.#origin, messages, eras, rules: this.rules.history, backlogEndMs, slow });
  }

  /** Reads ahead from the journal's end, so that rules get a new reading without waiting for the backlog before it. */
  skipBacklog(journal: Journal): void {
    if (this.#options.live?.hasRules()) void this.readAhead(journal);
  }

  /** Reads the journal from these offsets on, or from its end, until `stopReadingAhead`. Does nothing if it already does. Never rejects. */
  async readAhead(journal: Journal, from?: readonly [shard: number, offset: number][]): Promise<void> {
    if (this.#ahead !== undefined) return;
    const { client, clock, delivery, owns, log, slowRules } = this.#options;
    this.#ahead = new AbortController();
    const { signal } = this.#ahead;
    let [current, offsets] = [journal, new Map(from)];
    const skipsBacklog = from === undefined;
    // The messages of slow codecs are left to the first reader, as long as that makes progress.
    const slow: SlowMessages = {
      takes: (_, topic, rules) => skipsBacklog && !this.#options.live?.isBlocked() && !!slowRules?.isSlow(topic, rules),
      charge: (...call) => slowRules?.charge(...call),
    };
    if (skipsBacklog) {
      const state = await client.request({ type: 'state', origin: this.#origin }, FETCH_MS.timeout, signal);
      if (state.type === 'state' && state.epoch === journal.epoch)
        for (const { shard, received } of state.shards) offsets.set(shard, received);
    }
    while (!signal.aborted) {
      const latest = delivery.journals.current(this.#origin) ?? current;
      if (latest !== current) [current, offsets] = [latest, new Map()];
      const next = current.partitions
        .filter(({ shard }) => owns(shard))
        .map(({ shard, settledOffset }): [number, number] => [shard, Math.max(settledOffset, offsets.get(shard) ?? 0)]);
      const request = { ...this.request, epoch: current.epoch, from: next, waitMs: FETCH_MS.wait, skipsBacklog };
      const batch = await client.request(request, FETCH_MS.timeout, signal);
      if (batch.type === 'batch') {
        for (const advance of batch.advances) offsets.set(advance.shard, advance.next);
        await this.take(batch, slow).catch((error: unknown) =>
          log.error({ origin: this.#origin, reason: messageOf(error) }, 'failed to evaluate unstored readings'),
        );
        if (batch.hasMore) continue;
        if (!skipsBacklog) current.polledMs = clock.wallMs();
      }
      await delay(clock, batch.type === 'batch' ? FETCH_MS.pause : FETCH_MS.retry, signal);
    }
  }

  stopReadingAhead(): void {
    this.#ahead?.abort();
    this.#ahead = undefined;
  }
}
