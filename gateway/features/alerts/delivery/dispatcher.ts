import type { Logger } from 'pino';
import { messageOf } from '../../../../core/errors/index.ts';
import type { Random } from '../../../../core/random/index.ts';
import { backoffMs, type Clock, delay, type TimeTrust } from '../../../../core/time/index.ts';
import { DeliveryError, PartialDelivery } from '../channels/index.ts';
import type { Change, Committer } from '../state/committer.ts';
import type { Mirror } from '../state/mirror.ts';
import { type EventRecord, type Head, put, type Target } from '../state/records.ts';
import { isExpired, isStillFiring, RETRY_FOR_MS } from './expiry.ts';
import type { Targets } from './targets.ts';

const BACKOFF = { firstMs: 1_000, lastMs: 60_000 };
/** A rejected notification is tried again this often while its alert fires, since the cause may be a captive portal or a quota. */
const REFUSED_RETRY_MS = 900_000;
const CONCURRENT_MAX = 32;
const COMMIT_RETRY_MS = 500;

interface Delivery {
  lane: string;
  key: string;
  event: EventRecord;
  target: Target;
}

const laneOf = ({ notification }: EventRecord, target: Target): string =>
  target.startsWith('to/') ? `${notification.rule}/${target}` : target;

export interface DispatcherOptions {
  mirror: Mirror;
  committer: Committer;
  targets: Pick<Targets, 'send' | 'labelOf' | 'exists'> & Partial<Pick<Targets, 'reminders' | 'readerOf'>>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  trust?: Pick<TimeTrust, 'doubt'> | undefined;
  random: Random;
  log: Logger;
}

/** Sends queued notifications while this gateway is the leader: in order per destination, and destinations independently. */
export class Dispatcher {
  /** Every rule has been evaluated since this event. A later one about a shared outage waits for the other rules' events. */
  gatheredSequence = 0;
  readonly #options: DispatcherOptions;
  /** In-flight deliveries by lane, which is a contact or one destination of a rule. */
  readonly #sending = new Map<string, Promise<void>>();
  readonly #failing = new Map<string, { attempts: number; nextMs: number }>();
  /**
   * Postponed deliveries, by event key and target. They do not block later notifications to the same destination, and are retried at
   * `untilMs` or when a rule or contact changes.
   */
  readonly #setAside = new Map<string, { key: string; untilMs: number; rulesVersion: number }>();
  #sequence = 0;

  constructor(options: DispatcherOptions) {
    this.#options = options;
  }

  poll(signal: AbortSignal): void {
    const { mirror, clock } = this.#options;
    const lanes = new Set<string>();
    for (const [id, { key, untilMs, rulesVersion }] of this.#setAside) {
      const event = mirror.queue.get(key);
      const isWaiting = event && clock.monotonicMs() < untilMs && rulesVersion === mirror.rulesVersion;
      // Once an alert has recovered, its postponed firing notification is tried one last time, before the recovery is sent.
      if (!isWaiting || (mirror.head.sequence !== this.#sequence && !isStillFiring(event, mirror)))
        this.#setAside.delete(id);
    }
    this.#sequence = mirror.head.sequence;
    for (const [key, event] of mirror.queue) {
      for (const target of event.targets) {
        const lane = laneOf(event, target);
        if (lanes.has(lane) || this.#setAside.has(key + target)) continue;
        lanes.add(lane);
        if (signal.aborted || this.#sending.has(lane) || this.#sending.size >= CONCURRENT_MAX) continue;
        if (clock.monotonicMs() < (this.#failing.get(lane)?.nextMs ?? 0)) continue;
        if (event.incident && event.sequence > this.gatheredSequence) continue;
        const delivery = { lane, key, event, target };
        const others = this.#sameOutage(delivery);
        const sent = this.#attempt(delivery, others, signal).finally(() => {
          for (const each of [delivery, ...others]) this.#sending.delete(each.lane);
          this.poll(signal);
        });
        for (const each of [delivery, ...others]) this.#sending.set(each.lane, sent);
      }
    }
    for (const lane of this.#failing.keys()) if (!lanes.has(lane)) this.#failing.delete(lane);
  }

  async idle(): Promise<void> {
    await Promise.all(this.#sending.values());
  }

  /** The other rules' notifications of the same outage to the same person, unless an earlier one of their rule has to go first. */
  #sameOutage({ event: { incident, notification }, target: first }: Delivery): Delivery[] {
    const { mirror, targets } = this.#options;
    const reader = incident && targets.readerOf?.(first, notification.rule);
    const earlier = new Set([`${notification.rule}/${first}`]);
    return [...(reader ? mirror.queue : [])].flatMap(([key, event]) =>
      event.targets.flatMap((target) => {
        const [{ rule, state }, lane] = [event.notification, laneOf(event, target)];
        const isNext = !earlier.has(`${rule}/${target}`) && !this.#sending.has(lane);
        earlier.add(`${rule}/${target}`);
        const isSame = isNext && event.incident === incident && state === notification.state;
        return isSame && targets.readerOf?.(target, rule) === reader ? { lane, key, event, target } : [];
      }),
    );
  }

  async #attempt({ lane, key, event, target }: Delivery, others: Delivery[], signal: AbortSignal): Promise<void> {
    const { mirror, targets, clock, random, log } = this.#options;
    const { rule } = event.notification;
    try {
      const isSent = await targets.send(
        target,
        event,
        signal,
        others.map((each) => each.event.notification),
      );
      for (const each of isSent ? others : []) await this.#record(each.key, each.target, 'delivered', signal);
      this.#failing.delete(lane);
      await this.#record(key, target, isSent && !target.startsWith('store/') ? 'delivered' : undefined, signal);
    } catch (error) {
      if (signal.aborted) return;
      const { attempts = 0 } = this.#failing.get(lane) ?? {};
      // Right after a clock jump, treats the notification as just queued. NTP often moves the clock forward as the network returns, which
      // could otherwise expire the notification just when it becomes deliverable.
      const nowMs = this.#options.trust?.doubt() === 'stepped' ? event.queuedMs : clock.wallMs();
      const isRefused = error instanceof DeliveryError && error.isFinal;
      const isWanted =
        !target.startsWith('store/') && targets.exists(target, rule) && !(error instanceof PartialDelivery);
      const isFinal = isRefused ? !(isWanted && isStillFiring(event, mirror)) : isExpired(event, target, mirror, nowMs);
      // After a day of HTTP 500 for one notification, sets it aside so that it does not block later ones, which the server may accept.
      const isBlocking =
        messageOf(error).startsWith('HTTP 500') &&
        nowMs - event.queuedMs > RETRY_FOR_MS.superseded &&
        isStillFiring(event, mirror);
      if (!isFinal && (isRefused || isBlocking)) {
        const untilMs = clock.monotonicMs() + (isRefused ? REFUSED_RETRY_MS : BACKOFF.lastMs);
        this.#setAside.set(key + target, { key, untilMs, rulesVersion: mirror.rulesVersion });
      }
      const waitMs = Math.max(
        backoffMs(attempts, random, BACKOFF),
        error instanceof DeliveryError ? error.retryAfterMs : 0,
      );
      if (isFinal || isRefused || isBlocking) this.#failing.delete(lane);
      else this.#failing.set(lane, { attempts: attempts + 1, nextMs: clock.monotonicMs() + waitMs });
      const fault = { rule, destination: targets.labelOf(target, rule), reason: messageOf(error) };
      if (isFinal || attempts === 0) log.warn(fault, `failed to deliver an alert${isFinal ? '' : '; retrying'}`);
      await this.#record(key, target, isFinal ? 'failed' : isRefused ? 'refused' : 'retried', signal, {
        ...fault,
        atMs: Math.round(clock.wallMs()),
      });
    }
  }

  /**
   * Writes a delivery's outcome to the KV store, retrying until it commits. Nothing is sent to the destination meanwhile: the notification
   * stays queued until the commit, and would otherwise be sent repeatedly while the KV store has no quorum.
   */
  async #record(
    key: string,
    target: Target,
    outcome: 'delivered' | 'failed' | 'refused' | 'retried' | undefined,
    signal: AbortSignal,
    lastError?: Head['lastError'],
  ): Promise<void> {
    const { mirror, committer, clock } = this.#options;
    const isKept = outcome === 'retried' || outcome === 'refused';
    const change: Change = (head) => {
      const event = mirror.queue.get(key);
      if (!event?.targets.includes(target)) return [];
      const isNewFailure = (outcome === 'refused' || outcome === 'failed') && !event.refused?.includes(target);
      if (outcome !== undefined) head[isNewFailure ? 'failed' : outcome === 'delivered' ? outcome : 'retried']++;
      const refused = isNewFailure && isKept && { refused: [...(event.refused ?? []), target] };
      if (lastError !== undefined) head.lastError = lastError;
      if (event.notification.reminder)
        head.remindersFullAtMs = this.#options.targets.reminders?.fullAtMs(clock.wallMs());
      const targets = event.targets.filter((each) => each !== target || isKept);
      // Deletes a delivered reminder or group-join event, so that such events do not push firings out of the size-limited history.
      if (targets.length === 0 && (event.isJoin || (event.notification.reminder && !event.notification.escalatedTo)))
        return [{ op: 'delete', range: { key } }];
      return [put(key, { ...event, targets, ...refused, ...(targets.length === 0 && { unnamed: undefined }) })];
    };
    while (!signal.aborted) {
      try {
        await committer.commit(change, signal);
        if (isKept || !mirror.queue.get(key)?.targets.includes(target)) return;
      } catch {
        await delay(clock, COMMIT_RETRY_MS, signal);
      }
    }
  }
}
