import type { Logger } from 'pino';
import { messageOf } from '../../../../core/base/errors/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import { backoffMs, type Clock, delay, type TimeTrust } from '../../../../core/base/time/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import { DeliveryError, PartialDelivery } from '../channels/index.ts';
import type { Committer } from '../outbox/committer.ts';
import { isExpired, isStillFiring, RETRY_FOR_MS } from '../outbox/expiry.ts';
import type { OutboxMirror } from '../outbox/mirror.ts';
import { type EventRecord, type Head, inCommits, put, type Target } from '../records.ts';
import type { Part, Source, View } from '../source.ts';
import { Groups, sharesMessageWith } from './groups.ts';
import type { Targets } from './targets.ts';

const BACKOFF = { firstMs: 1_000, lastMs: 60_000 };
/** A rejected notification is tried again this often while its alert fires, since the cause may be a captive portal or a quota. */
const REFUSED_RETRY_MS = 900_000;
const CONCURRENT_MAX = 32;
const COMMIT_RETRY_MS = 500;

type Outcome = 'delivered' | 'skipped' | 'failed' | 'refused' | 'retried';

interface Delivery {
  /** A contact, or one destination of a rule. Each lane sends one message at a time. */
  lane: string;
  key: string;
  event: EventRecord;
  target: Target;
  part?: Part | undefined;
}

const routeOf = ({ event, target }: Delivery): string => `${event.notification.rule}/${target}`;

export interface DispatcherOptions {
  mirror: OutboxMirror;
  source: Source;
  committer: Committer;
  targets: Pick<Targets, 'viewOf' | 'send' | 'labelOf' | 'exists' | 'reminders' | 'readerOf'>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  trust?: Pick<TimeTrust, 'doubt'> | undefined;
  random: Random;
  log: Logger;
}

/** Sends queued notifications while this gateway is the leader: in order for each destination and device, and destinations independently. */
export class Dispatcher {
  /** Every rule has been evaluated since this event. A later one about a shared outage waits for the other rules' events. */
  gatheredSequence = 0;
  readonly #options: DispatcherOptions;
  readonly #groups = new Groups();
  /** In-flight deliveries by lane. */
  readonly #sending = new Map<string, Promise<void>>();
  readonly #failing = new Map<string, { attempts: number; nextMs: number }>();
  /**
   * Postponed deliveries, by event key and target. They do not block later notifications to the same destination, and are retried at
   * `untilMs` or when a rule or contact changes.
   */
  readonly #setAside = new Map<string, { key: string; untilMs: number; rulesVersion: number }>();
  /** Until when a delivery is collected for its group's next message, by event key and target. */
  readonly #collected = new Map<string, number>();
  #sequence = 0;

  constructor(options: DispatcherOptions) {
    this.#options = options;
  }

  poll(signal: AbortSignal): void {
    const { mirror, clock } = this.#options;
    const [lanes, nowMs] = [new Set<string>(), clock.monotonicMs()];
    for (const [id, { key, untilMs, rulesVersion }] of this.#setAside) {
      const event = mirror.queue.get(key);
      const isWaiting = event && nowMs < untilMs && rulesVersion === mirror.rulesVersion;
      // Once an alert has recovered, its postponed firing notification is tried one last time, before the recovery is sent.
      if (!isWaiting || (mirror.head.sequence !== this.#sequence && !isStillFiring(event, this.#options)))
        this.#setAside.delete(id);
    }
    this.#sequence = mirror.head.sequence;
    for (const [id, untilMs] of this.#collected) if (nowMs >= untilMs) this.#collected.delete(id);
    if (mirror.queue.size === 0) this.#groups.prune(nowMs);
    for (const delivery of this.#queued()) {
      const { lane, key, event, target } = delivery;
      if (lanes.has(lane)) continue;
      if (this.#collected.has(key + target) && !this.#groups.isReleased(routeOf(delivery), event.sequence)) continue;
      lanes.add(lane);
      if (signal.aborted || this.#sending.has(lane) || this.#sending.size >= CONCURRENT_MAX) continue;
      if (nowMs < (this.#failing.get(lane)?.nextMs ?? 0)) continue;
      if (event.incident && event.sequence > this.gatheredSequence) continue;
      const outage = this.#sameOutage(delivery);
      const sent = this.#attempt(delivery, outage, signal).finally(() => {
        for (const each of [delivery, ...outage]) this.#sending.delete(each.lane);
        this.poll(signal);
      });
      for (const each of [delivery, ...outage]) this.#sending.set(each.lane, sent);
    }
    for (const lane of this.#failing.keys()) if (!lanes.has(lane)) this.#failing.delete(lane);
  }

  async idle(): Promise<void> {
    await Promise.all(this.#sending.values());
  }

  *#queued(): Generator<Delivery> {
    for (const [key, event] of this.#options.mirror.queue)
      for (const target of event.targets) {
        const lane = target.startsWith('to/') ? `${event.notification.rule}/${target}` : target;
        if (this.#setAside.size === 0 || !this.#setAside.has(key + target)) yield { lane, key, event, target };
      }
  }

  /** The other rules' notifications of the same outage to the same person, unless an earlier one of their rule has to go first. */
  #sameOutage(first: Delivery): Delivery[] {
    const [{ targets }, { incident, notification }] = [this.#options, first.event];
    const reader = incident && targets.readerOf(first.target, notification.rule);
    const earlier = new Set([routeOf(first)]);
    return [...(reader ? this.#queued() : [])].filter((each) => {
      const { rule, state } = each.event.notification;
      const isNext = earlier.size < earlier.add(routeOf(each)).size && !this.#sending.has(each.lane);
      const isSame = isNext && each.event.incident === incident && state === notification.state;
      return isSame && targets.readerOf(each.target, rule) === reader;
    });
  }

  /** The deliveries that share a person's next message with `first`, including it. None while it has to wait. */
  #collect(first: Delivery, outage: Delivery[], view: View): Delivery[] {
    const { mirror, clock } = this.#options;
    const [route, isAlike] = [routeOf(first), sharesMessageWith(first.part as Part)];
    if (!this.#groups.isReleased(route, first.event.sequence)) {
      const dueMs = this.#groups.dueMs(route, first.part as Part);
      if (dueMs > clock.monotonicMs()) {
        this.#collected.set(first.key + first.target, dueMs);
        return [];
      }
      this.#groups.release(route, mirror.head.sequence);
    }
    const [earliest, ...later] = [...this.#queued()].filter((each) => routeOf(each) === route);
    if (earliest?.key !== first.key) return [];
    const seen = (delivery: Delivery): Delivery[] => {
      try {
        return [{ ...delivery, part: view.partOf(delivery.event) }];
      } catch {
        // Its own attempt reports the error.
        return [];
      }
    };
    const alike = later.flatMap(seen).filter(({ part }) => part === undefined || isAlike(part));
    return [first, ...alike, ...outage.flatMap(seen).filter(({ part }) => !part || part.kind)].map((each) =>
      each.part?.isOutdated ? Object.assign(each, { part: undefined }) : each,
    );
  }

  async #attempt(first: Delivery, outage: Delivery[], signal: AbortSignal): Promise<void> {
    const { targets, clock } = this.#options;
    const { lane, event, target } = first;
    let batch = [first];
    try {
      const [view, startMs] = [await targets.viewOf(target), clock.monotonicMs()];
      first.part = view.partOf(event);
      if (first.part?.kind && targets.readerOf(target, event.notification.rule))
        batch = this.#collect(first, outage, view);
      const [part, ...others] = batch.flatMap((each) => each.part ?? []);
      const isSent = part !== undefined && (await targets.send(target, [part, ...others], view, signal));
      if (batch.length > 0) this.#failing.delete(lane);
      for (const [route, own] of Map.groupBy(isSent ? batch : [], routeOf))
        this.#groups.noteSent(
          route,
          own.flatMap((each) => each.part ?? []),
          startMs,
        );
      const isCounted = isSent && !target.startsWith('store/');
      await this.#record(batch, (each) => (isCounted && each.part ? 'delivered' : 'skipped'), signal);
    } catch (error) {
      if (!signal.aborted) await this.#fail(first, batch, error, signal);
    }
  }

  async #fail(first: Delivery, batch: Delivery[], error: unknown, signal: AbortSignal): Promise<void> {
    const { mirror, targets, clock, random, log, trust } = this.#options;
    const { attempts = 0 } = this.#failing.get(first.lane) ?? {};
    const isRefused = error instanceof DeliveryError && error.isFinal;
    const outcomeOf = ({ event, target }: Delivery): Outcome => {
      const isWanted =
        !target.startsWith('store/') &&
        targets.exists(target, event.notification.rule) &&
        !(error instanceof PartialDelivery);
      if (isRefused) return isWanted && isStillFiring(event, this.#options) ? 'refused' : 'failed';
      return isExpired(event, target, this.#options, nowMs) ? 'failed' : 'retried';
    };
    // Right after a clock jump, treats the notification as just queued. NTP often moves the clock forward as the network returns, which
    // could otherwise expire the notification just when it becomes deliverable.
    const nowMs = trust?.doubt() === 'stepped' ? first.event.queuedMs : clock.wallMs();
    // After a day of HTTP 500 for one notification, sets it aside so that it does not block later ones, which the server may accept.
    const isBlocking =
      error instanceof DeliveryError &&
      error.httpStatus === 500 &&
      nowMs - first.event.queuedMs > RETRY_FOR_MS.superseded &&
      isStillFiring(first.event, this.#options);
    // A refusal applies to the whole message. After any other error, the next attempt collects the other changes again.
    const outcomes = new Map(
      (isRefused ? batch.filter((each) => each.part) : []).map((each) => [each, outcomeOf(each)]),
    );
    const isFinal = outcomes.set(first, outcomeOf(first)).get(first) === 'failed';
    const untilMs = clock.monotonicMs() + (isRefused ? REFUSED_RETRY_MS : BACKOFF.lastMs);
    for (const [{ key, target }, outcome] of isRefused || isBlocking ? outcomes : [])
      if (outcome !== 'failed') this.#setAside.set(key + target, { key, untilMs, rulesVersion: mirror.rulesVersion });
    const waitMs = Math.max(
      backoffMs(attempts, random, BACKOFF),
      error instanceof DeliveryError ? error.retryAfterMs : 0,
    );
    if (isFinal || isRefused || isBlocking) this.#failing.delete(first.lane);
    else this.#failing.set(first.lane, { attempts: attempts + 1, nextMs: clock.monotonicMs() + waitMs });
    const { rule } = first.event.notification;
    const fault = { rule, destination: targets.labelOf(first.target, rule), reason: messageOf(error) };
    if (isFinal || attempts === 0) log.warn(fault, `failed to deliver an alert${isFinal ? '' : '; retrying'}`);
    const lastError = { ...fault, atMs: Math.round(clock.wallMs()) };
    await this.#record([...outcomes.keys()], (each) => outcomes.get(each) as Outcome, signal, lastError);
  }

  /**
   * Writes the outcomes of deliveries to the KV store, retrying until they commit. Nothing is sent to the destination meanwhile: a
   * notification stays queued until the commit, and would otherwise be sent repeatedly while the KV store has no quorum.
   */
  async #record(
    deliveries: Delivery[],
    outcomeOf: (delivery: Delivery) => Outcome,
    signal: AbortSignal,
    lastError?: Head['lastError'],
  ): Promise<void> {
    const { mirror, committer, clock, targets: sender } = this.#options;
    const isKept = (each: Delivery): boolean => ['retried', 'refused'].includes(outcomeOf(each));
    const isQueued = ({ key, target }: Delivery): boolean => mirror.queue.get(key)?.targets.includes(target) === true;
    const write = (head: Head, delivery: Delivery): Operation => {
      const [{ key, target }, outcome] = [delivery, outcomeOf(delivery)];
      const event = mirror.queue.get(key) as EventRecord;
      const { reminder, escalatedTo } = event.notification;
      const isNewFailure = (outcome === 'refused' || outcome === 'failed') && !event.refused?.includes(target);
      if (outcome !== 'skipped') head[isNewFailure ? 'failed' : outcome === 'delivered' ? outcome : 'retried']++;
      const refused = isNewFailure && isKept(delivery) && { refused: [...(event.refused ?? []), target] };
      if (lastError !== undefined) head.lastError = lastError;
      const isSummary = delivery.part?.kind && (deliveries.length > 1 || event.notification.device === 'site');
      if (isSummary && outcome === 'delivered') head.summaries = (head.summaries ?? 0) + 1;
      if (reminder) head.remindersFullAtMs = sender.reminders.fullAtMs(clock.wallMs());
      const targets = event.targets.filter((each) => each !== target || isKept(delivery));
      // Deletes a delivered reminder too, so that reminders do not push firings out of the size-limited history.
      if (targets.length === 0 && (event.isTransient || (reminder && !escalatedTo)))
        return { op: 'delete', range: { key } };
      return put(key, { ...event, targets, ...refused, ...(targets.length === 0 && { unnamed: undefined }) });
    };
    for (let left = deliveries; left.length > 0 && !signal.aborted;) {
      const [next = []] = inCommits(left, ({ event }) => event);
      // An event that two targets of one person share takes two commits, since each write replaces its record.
      const some = [...new Map(next.map((each) => [each.key, each])).values()];
      try {
        await committer.commit((head) => some.filter(isQueued).map((each) => write(head, each)), signal);
        left = left.filter((each) => !some.includes(each) || (!isKept(each) && isQueued(each)));
      } catch {
        await delay(clock, COMMIT_RETRY_MS, signal);
      }
    }
  }
}
