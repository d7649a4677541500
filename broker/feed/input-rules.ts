import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import {
  ADDED_RULES_MAX,
  type AddedRule,
  addedRuleSchema,
  createInputRouter,
  type InputRouter,
  type InputsConfig,
  RuleHistory,
  type RuleSpan,
  ruleSpansSchema,
  UnreadTopics,
  unreadTest,
  withRules,
} from '../../core/inputs/index.ts';
import { compilePattern, patternFault } from '../../core/inputs/pattern.ts';
import { jsonBytes, rejecting, sourceOf, withoutSource } from '../../core/inputs/sources.ts';
import { type FeedResult, fnv1a, type InputsQuery } from '../../core/protocol/index.ts';
import { migrateRule, migrateSpans } from '../../migrations/input-rules.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import { sequenceOf } from '../persistence/state/index.ts';
import { recentMessages } from './recent-messages.ts';

export interface InputRulesOptions {
  config: { id: string; site: string; inputs: InputsConfig };
  store: BrokerStore;
  clock: Clock;
  permissionsOf: (user: InputsQuery['user']) => { mayRead(topic: string): boolean };
}

/** Limit on replaced or removed rules that are kept for messages still in the journal. The oldest is dropped first. */
const ENDED_SPANS_MAX = ADDED_RULES_MAX;
/** Limit on their sources, beyond which the oldest are replaced by a codec that makes dead letters of their messages. */
const ENDED_BYTES_MAX = 1_024 * 1_024;
const REPLACED = 'The codec was replaced too often while this message waited. Replay it to apply the present one.';
const RETRY_MS = 1_000;

const savedRuleSchema = z.preprocess(migrateRule, addedRuleSchema);
const savedSpansSchema = z.preprocess(migrateSpans, ruleSpansSchema);

const spansTopic = ({ site, id }: { site: string; id: string }): string => `lattice/v1/${site}/input-spans/${id}`;

export const spansVersion = (spans: RuleSpan[]): string =>
  spans.length === 0 ? '' : fnv1a(JSON.stringify(spans)).toString(36);

/** A broker's saved rule ranges. Undefined if any lies beyond the journal's end: after a restore or data loss, they refer to another. */
export function savedSpans(
  { retained }: BrokerStore['state'],
  broker: { site: string; id: string },
  nextPosition: number,
): RuleSpan[] | undefined {
  const [saved] = retained.matching(spansTopic(broker));
  const spans = (saved && tryParseJson(saved.payload, savedSpansSchema)) ?? [];
  return spans.some(({ from, until }) => (until ?? from) > sequenceOf({ position: nextPosition })) ? undefined : spans;
}

/**
 * This broker's input rules, and the topics that no rule matches. Added rules and their spans (the journal range in which each
 * applies) are retained messages on reserved topics, so they are persisted, replicated and backed up like accounts.
 */
export class InputRules {
  readonly unread: UnreadTopics;
  /** Identifies the current `spans` (each rule with the journal range in which it applies); empty if there are none. */
  version = '';
  spans: RuleSpan[] = [];
  /** Called when a topic's route may have changed. */
  readonly listeners: (() => void)[] = [];
  readonly #options: InputRulesOptions;
  readonly #prefix: string;
  #router!: InputRouter;
  #isUnread!: (topic: string) => boolean;
  #saved: Promise<unknown> = Promise.resolve();
  #retry: Timer | undefined;
  #isStopped = false;

  constructor(options: InputRulesOptions) {
    const { config, store, clock } = options;
    this.#options = options;
    this.#prefix = `lattice/v1/${config.site}/inputs/`;
    this.unread = new UnreadTopics(clock, this.isUnread);
    const spans = savedSpans(store.state, config, store.log.nextPosition);
    this.#use(spans ?? []);
    this.#update(spans === undefined);
    store.state.retained.onChange((_, added) => {
      // Update in a microtask, because the store is in the middle of applying a record.
      if (added?.topic.startsWith(this.#prefix)) queueMicrotask(() => this.#update());
    });
  }

  readonly routeOf: InputRouter = (topic) => this.#router(topic);
  readonly isUnread = (topic: string): boolean => this.#isUnread(topic);

  /** Lists the rules and the user's topics, after any change is durable and in force. */
  async answer({ user, sampled, pattern, withSources, change }: InputsQuery): Promise<FeedResult> {
    if (change !== undefined) await this.#change(change);
    const { topics, omitted } = this.unread.list(user.role === 'operator', sampled);
    const permissions = this.#options.permissionsOf(user);
    const visible = topics.filter(({ topic }) => permissions.mayRead(topic));
    const rules = this.#added().map((each) => (withSources ? each : { ...each, rule: withoutSource(each.rule) }));
    const result = { type: 'inputs', rules, topics: visible, omitted } as const;
    if (!sampled || !pattern || patternFault(pattern) || user.role !== 'operator') return result;
    const wanted = compilePattern(pattern);
    const isWanted = (topic: string): boolean => wanted.test(topic) && permissions.mayRead(topic);
    const recent = [...(await recentMessages(this.#options.store, isWanted)), ...this.unread.earlier(sampled)];
    return { ...result, recent: recent.filter(({ topic }) => isWanted(topic)) };
  }

  #added(): AddedRule[] {
    const messages = [...this.#options.store.state.retained.matching(`${this.#prefix}+`)];
    return messages.flatMap(({ payload }) => tryParseJson(payload, savedRuleSchema) ?? []);
  }

  async #change({ filter, added }: NonNullable<InputsQuery['change']>): Promise<void> {
    const payload = added === undefined ? '' : JSON.stringify(addedRuleSchema.parse(added));
    await this.#retain(this.#prefix + createHash('sha256').update(filter).digest('hex').slice(0, 32), payload);
    this.#update();
    await this.#saved;
  }

  stop(): void {
    this.#isStopped = true;
    this.#retry?.cancel();
  }

  #update(mustSave = false): void {
    if (this.#isStopped) return;
    const { store } = this.#options;
    const rules = this.#added().map(({ rule }) => rule);
    const open = this.spans.filter(({ until }) => until === undefined);
    const ended = open.filter((span) => !rules.some((each) => isDeepStrictEqual(each, span.rule)));
    const begun = rules.filter((each) => !open.some((span) => isDeepStrictEqual(each, span.rule)));
    if (ended.length + begun.length === 0 && !mustSave) return;
    // Flush the messages routed by the old rules first, so that the new rules' journal range starts exactly after them.
    store.appendWaiting();
    store.flushDeferred();
    const now = this.#nextSequence();
    const past = [...this.spans, ...ended.map((span) => ({ ...span, until: now }))];
    this.#use([
      ...this.#stillNeeded(past),
      ...open.filter((span) => !ended.includes(span)),
      ...begun.map((rule) => ({ rule, from: now })),
    ]);
    this.#save();
  }

  /** Keeps an ended span while its messages are in the journal, or for a rule with a source, until gateways have stored them. */
  #stillNeeded(spans: RuleSpan[]): RuleSpan[] {
    const { log, state } = this.#options.store;
    const oldest = sequenceOf({ position: log.firstPosition });
    const unstored = Math.max(oldest, sequenceOf({ position: state.feed.neededFrom(state.position + 1) }));
    const kept = spans.filter(({ rule, until = 0 }) => until > (sourceOf(rule) ? unstored : oldest));
    let room = ENDED_BYTES_MAX;
    for (const span of kept.toReversed()) {
      room -= jsonBytes(sourceOf(span.rule));
      if (room < 0 && sourceOf(span.rule)) span.rule = rejecting(span.rule, REPLACED);
    }
    return kept.slice(-ENDED_SPANS_MAX);
  }

  #use(spans: RuleSpan[]): void {
    const config = withRules(this.#options.config.inputs, new RuleHistory(spans).latest);
    this.spans = spans;
    this.version = spansVersion(spans);
    this.#router = createInputRouter(config);
    this.#isUnread = unreadTest(config);
    this.unread.resetOmitted();
    for (const listener of this.listeners) listener();
  }

  #save(): void {
    this.#retry?.cancel();
    this.#saved = this.#retain(spansTopic(this.#options.config), JSON.stringify(this.spans));
    this.#saved.catch(() => {
      if (!this.#isStopped) this.#retry = this.#options.clock.setTimer(RETRY_MS, () => this.#save());
    });
  }

  #retain(topic: string, text: string): Promise<unknown> {
    const { store, config } = this.#options;
    const [payload, stampMs] = [Buffer.from(text), store.hlc.now()];
    return store.commit({ kind: 'publish', topic, payload, qos: 1, retain: true, stampMs, origin: config.id });
  }

  #nextSequence(): number {
    return sequenceOf({ position: this.#options.store.log.nextPosition });
  }
}
