import type { Logger } from 'pino';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import { type Coordinator, follow, type KeyValue, type Operation } from '../../../cluster/coordination/index.ts';
import { type ContactRecord, type EventRecord, type Head, PREFIX, type Route } from '../records.ts';

const CATCH_UP = { pollMs: 5, timeoutMs: 5_000 };
const BOOKKEEPING = new RegExp(`^${PREFIX}(senders|probes)/`);
const NO_HEAD: Head = { sequence: 0, delivered: 0, retried: 0, failed: 0, dropped: 0 };

export interface MirrorOptions {
  group: Coordinator;
  clock: Clock;
  log: Logger;
}

/**
 * This gateway's copy of the contacts and events, kept current by a watch. It stays readable without a quorum. A subclass parses the rules,
 * and the other keys that commit together with events.
 */
export abstract class OutboxMirror<Rule extends Route = Route> {
  /** Every key as it is stored; the other maps are parsed from these. */
  readonly records = new Map<string, KeyValue>();
  readonly rules = new Map<string, Rule>();
  readonly contacts = new Map<string, ContactRecord>();
  /** The alert history's events by KV key, oldest first. */
  readonly events = new Map<string, EventRecord>();
  /** The events that have not yet been delivered to all of their targets. */
  readonly queue = new Map<string, EventRecord>();
  head = NO_HEAD;
  headRevision = 0;
  /** The KV revision that this local cache reflects; 0 until it has loaded. */
  revision = 0;
  /** How often the whole cache has been loaded. A load replaces `revision`, possibly with a lower one. */
  loads = 0;
  /** Grows whenever a rule or a contact changes. */
  rulesVersion = 0;
  readonly #options: MirrorOptions;

  constructor(options: MirrorOptions) {
    this.#options = options;
  }

  /** Follows the KV store until the signal aborts. `onUnloaded` gets the errors that precede the first load. */
  run(signal: AbortSignal, onChange: () => void, onUnloaded?: (error: unknown) => void): Promise<void> {
    return follow(this.#options, { prefix: PREFIX }, signal, {
      unloaded: onUnloaded ?? 'wait',
      // Ignores the possibly outdated copy of the keys that `follow` offers while the KV store is unreachable. `Fallback` saves its own
      // copy, which also has the changes made without a quorum.
      saved: 'wait',
      current: ({ records, changed, revision, isReload }) => {
        if (isReload) this.load([...records.values()], revision);
        else for (const key of changed) this.#apply(key, records.get(key));
        this.revision = Math.max(1, revision);
        onChange();
      },
    });
  }

  /** Waits until this local cache has caught up to a KV revision, or for a few seconds at most. */
  async reach(revision: number, signal?: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + CATCH_UP.timeoutMs;
    while (this.revision < revision && clock.monotonicMs() < deadlineMs && !signal?.aborted)
      await delay(clock, CATCH_UP.pollMs, signal);
  }

  eventWithId(id: string): EventRecord | undefined {
    for (const event of this.events.values()) if (event.notification.id === id) return event;
    return undefined;
  }

  /** The records without the delivered history, except for the events after a sequence number. */
  essentials(after = Number.POSITIVE_INFINITY): KeyValue[] {
    return [...this.records.values()].filter(({ key }) => {
      const event = this.events.get(key);
      return event === undefined ? !BOOKKEEPING.test(key) : event.targets.length > 0 || event.sequence > after;
    });
  }

  /** Changes only this copy. The revision stays, since it counts the KV store's changes. */
  applyLocally(operations: readonly Operation[]): void {
    const { revision } = this;
    for (const operation of operations) {
      if (operation.op === 'put') {
        const { key, value } = operation;
        const createRevision = this.records.get(key)?.createRevision ?? Number.MAX_SAFE_INTEGER;
        this.#apply(key, { key, value, createRevision, modRevision: revision, version: 1, leaseId: '' });
      } else if ('key' in operation.range) this.#apply(operation.range.key, undefined);
      else if ('prefix' in operation.range) {
        for (const key of this.records.keys()) if (key.startsWith(operation.range.prefix)) this.#apply(key, undefined);
      }
    }
  }

  load(keyValues: readonly KeyValue[], revision: number): void {
    this.loads++;
    for (const map of [this.records, this.contacts, this.rules, this.events, this.queue]) map.clear();
    this.clear();
    [this.head, this.headRevision] = [NO_HEAD, 0];
    this.rulesVersion++;
    for (const each of keyValues.toSorted((a, b) => a.createRevision - b.createRevision)) this.#apply(each.key, each);
    this.revision = revision;
  }

  protected abstract clear(): void;
  /** Applies the key `KIND/NAME/…`. `value` is undefined if it was deleted. */
  protected abstract parse(kind: string, name: string, key: string, value: unknown): void;

  #apply(key: string, stored: KeyValue | undefined): void {
    const [kind = '', name = ''] = key.slice(PREFIX.length).split('/');
    assign(this.records, key, stored);
    if (kind === 'rules' || kind === 'contacts') this.rulesVersion++;
    try {
      const value: unknown = stored && JSON.parse(stored.value);
      if (kind === 'head') [this.head, this.headRevision] = [(value as Head) ?? NO_HEAD, stored?.modRevision ?? 0];
      else if (kind === 'contacts') assign(this.contacts, name, value as ContactRecord | undefined);
      else if (kind === 'events') {
        const event = value as EventRecord | undefined;
        assign(this.events, key, event);
        assign(this.queue, key, event?.targets.length ? event : undefined);
      } else this.parse(kind, name, key, value);
    } catch (error) {
      this.#options.log.error({ key, reason: messageOf(error) }, 'skipping an unreadable alert record');
    }
  }
}

export function assign<T>(map: Map<string, T>, key: string, value: T | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}
