import type { Coordinator, Operation } from '../../../cluster/coordination/index.ts';
import { put } from '../../notifications/index.ts';
import type { Level, Observation, Rule } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { type InboxEntry, inboxKey, senderKey } from '../state/records.ts';

const QUEUE_MAX = 50_000;
const BATCH_MAX = { observations: 1_000, rules: 100, bytes: 200_000 };
/** Writing pauses when a rule has this many entries that the leader has not consumed, so that the KV store does not fill up. */
const INBOX_RULE_ENTRIES_MAX = 200;

/** A broker with a full disk needs the feed's cursors to free space, so an event holds them back for at most this long. */
export const HOLD_MS_MAX = 300_000;

/** Keeps the feed's cursors before an event's reading, so that it is read again if this gateway fails before the event is notified. */
export interface Hold {
  position: number;
  sinceMs: number;
}

interface Queued {
  rule: Rule;
  observation: Observation;
}

interface Batch {
  id: string;
  items: Queued[];
  /**
   * The KV revision at which the batch was written, and how many full loads the mirror (the local copy of the KV store) had done by then. A
   * full load can lower the mirror's revision, so the revisions are comparable only while `loads` is unchanged.
   */
  revision?: number;
  loads?: number;
}

export interface InboxWriterOptions {
  group: Pick<Coordinator, 'transaction'>;
  mirror: Mirror;
  gateway: string;
  /** A unique id for this run of the gateway process. */
  bootId: string;
  onQueued: () => void;
}

/**
 * Passes this gateway's observations (changes in whether a device or node breaches a rule) to the leader through the KV store,
 * and remembers them until the leader has applied them.
 */
export class InboxWriter {
  /** Counts the observations dropped because the queue was full. The device's next reading produces them again. */
  discarded = 0;
  batches = 0;
  /** By device and rule name: the latest observation that the replicated alert state does not reflect yet. */
  readonly inFlight = new Map<string, Map<string, Queued>>();
  /** Of the occurrences that the leader has yet to apply, oldest first. */
  readonly holds = new Map<Queued, Hold>();
  readonly #options: InboxWriterOptions;
  #queue: Queued[] = [];
  #writing: Batch | undefined;
  #written: Batch[] = [];

  constructor(options: InboxWriterOptions) {
    this.#options = options;
  }

  get unsent(): number {
    return this.#queue.length + (this.#writing?.items.length ?? 0);
  }

  levelInFlight(rule: Rule, device: string): Level | 'gone' | undefined {
    const queued = this.inFlight.get(device)?.get(rule.name);
    return queued?.rule.id === rule.id ? queued.observation.level : undefined;
  }

  /** Returns false if the queue is full. */
  add(rule: Rule, observation: Observation, hold?: Hold): boolean {
    if (this.#queue.length >= QUEUE_MAX) {
      this.discarded++;
      return false;
    }
    const queued = { rule, observation };
    this.#queue.push(queued);
    if (hold !== undefined) this.holds.set(queued, hold);
    if (observation.occurrence === undefined)
      this.inFlight.getOrInsertComputed(observation.device, () => new Map()).set(rule.name, queued);
    if (this.#queue.length === 1) this.#options.onQueued();
    return true;
  }

  /** Writes the queued observations. Rejects with a KV store error; the next call then retries the same batch. */
  async flush(signal: AbortSignal): Promise<void> {
    const { group, gateway, mirror } = this.#options;
    while (this.unsent > 0 && !signal.aborted) {
      this.#writing ??= this.#nextBatch();
      const batch = this.#writing;
      const byRule = Map.groupBy(batch.items, ({ rule }) => rule.id);
      if (batch.items.some(({ rule }) => (mirror.inbox.get(rule.name)?.size ?? 0) >= INBOX_RULE_ENTRIES_MAX)) return;
      const puts = [...byRule].map(([ruleId, items]) =>
        put(keyOf(items[0] as Queued, batch), {
          ruleId,
          observations: items.map(({ observation }) => observation),
        } satisfies InboxEntry),
      );
      // Stores the batch id and skips the puts if it is already there, so that a retry after a timeout is not applied twice.
      const key = senderKey(gateway);
      const { revision } = await group.transaction(
        {
          compare: [{ key, target: 'value', op: '=', value: JSON.stringify(batch.id) }],
          success: [put(key, batch.id)],
          failure: [put(key, batch.id), ...puts],
        },
        { signal },
      );
      this.#written.push({ ...batch, revision, loads: mirror.loads });
      this.#writing = undefined;
    }
  }

  /**
   * Drops the observations that the leader has applied. Call it whenever `mirror`, the local copy of the KV store's alert keys,
   * changes.
   */
  forgetApplied(): void {
    const { mirror } = this.#options;
    this.#written = this.#written.filter((batch) => {
      if (mirror.loads === batch.loads && mirror.revision < (batch.revision ?? 0)) return true;
      batch.items = batch.items.filter((queued) => {
        const { rule, observation } = queued;
        if (mirror.inbox.get(rule.name)?.has(keyOf(queued, batch))) return true;
        this.holds.delete(queued);
        const rules = this.inFlight.get(observation.device);
        if (rules?.get(rule.name) === queued) rules.delete(rule.name);
        if (rules?.size === 0) this.inFlight.delete(observation.device);
        return false;
      });
      return batch.items.length > 0;
    });
  }

  #nextBatch(): Batch {
    const rules = new Set<string>();
    let bytes = 0;
    const end = this.#queue.findIndex(({ rule, observation }, at) => {
      bytes += Buffer.byteLength(JSON.stringify(observation));
      return at === BATCH_MAX.observations || rules.add(rule.id).size > BATCH_MAX.rules || bytes > BATCH_MAX.bytes;
    });
    const { gateway, bootId } = this.#options;
    const items = this.#queue.splice(0, end < 0 ? this.#queue.length : end);
    return { id: `${gateway}-${bootId}-${++this.batches}`, items };
  }
}

function keyOf({ rule }: Queued, batch: Batch): string {
  return inboxKey(rule.name, `${batch.id}-${rule.id}`);
}

/**
 * Builds the KV write that passes observations to the leader, for a caller to commit itself. `id` becomes part of the key, so that
 * different writes for the same rule do not overwrite each other.
 */
export function inboxWrite(rule: Rule, id: string, observations: Observation[]): Operation {
  return put(inboxKey(rule.name, `${id}-${rule.id}`), { ruleId: rule.id, observations } satisfies InboxEntry);
}
