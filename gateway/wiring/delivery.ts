import { addedRuleSchema, bySpecificity, createInputRouter, withRules } from '../../core/inputs/index.ts';
import type { DeliveryGap, DeliveryStatus } from '../../core/protocol/index.ts';
import { isCounted, type Readable, type RecordBuffer } from '../pipeline/buffer/index.ts';
import {
  type Choice,
  type DeadLetterStore,
  discard,
  type MessageLetter,
  type ReplayResult,
  replay,
} from '../pipeline/dead-letters/index.ts';
import type { FeedConsumer } from '../pipeline/feed/index.ts';
import { type Intake, keyOf } from '../pipeline/ingest/index.ts';
import type { Replicator } from '../pipeline/replication/index.ts';
import type { Amendment } from '../pipeline/retime/index.ts';
import type { Checkpoints } from './checkpoints.ts';
import type { ReadingsOptions } from './readings-options.ts';
import type { Unstored } from './unstored.ts';

const RULES_TIMEOUT_MS = 3_000;

interface Parts {
  buffer: RecordBuffer;
  intake: Intake;
  replicator: Replicator;
  checkpoints: Checkpoints;
  feed: FeedConsumer;
}

/** Reports what became of the ingested readings, and lets an operator resolve gaps and dead letters. */
export class Delivery {
  readonly #options: ReadingsOptions;
  readonly #parts: Parts;
  readonly #unstored: Unstored;

  constructor(options: ReadingsOptions, parts: Parts, unstored: Unstored) {
    this.#options = options;
    this.#parts = parts;
    this.#unstored = unstored;
  }

  status(): DeliveryStatus {
    const { delivery, dedupIndex } = this.#options.recovered;
    const { config, owns } = this.#options;
    const status = delivery.status(owns);
    const { names } = this.#options.devices;
    const present = (atMs: number, site?: string, device = ''): string =>
      (site === config.site && names?.moveSince(device, atMs)?.to) || device;
    const devices = status.devices.map((each) => {
      const { site, device, outcome, code, lastMs } = each;
      // A message that could not be decoded is counted under the name that its device publishes under.
      const isOwnName = site === config.site && outcome === 'rejected' && code !== 'STORE_REJECTED';
      return { ...each, device: present(lastMs, site, (isOwnName && names?.nameAt(device, lastMs)) || device) };
    });
    const gaps = status.gaps.map((gap) => ({
      ...gap,
      // A device's own report has the name that it had when the report arrived.
      devices: gap.devices.map((key) =>
        key.replace(/(?<=\/).*/, present(gap.cause === 'SHIM_MEMORY_LOST' ? gap.toMs : gap.fromMs, ...key.split('/'))),
      ),
    }));
    return { ...status, devices, gaps, distinct: dedupIndex.storedByShard() };
  }

  async gaps(): Promise<DeliveryGap[]> {
    await this.#parts.feed.refresh();
    return this.status().gaps;
  }

  /**
   * Acknowledges delivery gaps (lost readings). `all` also counts missing sequence numbers as dropped, and marks the journals of
   * brokers that have left the mesh as lost.
   */
  async acknowledgeGaps(ids: readonly string[] | 'all'): Promise<string[]> {
    await this.#parts.feed.refresh();
    const acknowledged = this.#options.recovered.delivery.acknowledge(ids);
    if (ids === 'all') {
      await this.#parts.feed.retireDeparted();
      this.noteDrained();
      this.#options.recovered.dedupIndex.writeOff();
      this.#options.recovered.tally.writeOff();
    }
    await this.#parts.checkpoints.save({ isForced: true });
    return acknowledged;
  }

  /**
   * Call before reporting delivery counts. If the whole buffer has been copied to the stores, any reading still counted as buffered can no
   * longer be delivered, so this counts it as lost.
   */
  noteDrained(): void {
    const { dedupIndex, tally } = this.#options.recovered;
    if (this.#parts.replicator.position < this.#parts.buffer.end) return;
    dedupIndex.noteDrained();
    tally.noteDrained();
  }

  get letters(): Pick<DeadLetterStore, 'list' | 'size' | 'quota'> {
    return this.#options.letters;
  }

  /**
   * Replays the chosen dead letters, after correcting their timestamps if `amend` is given. Rejects with STORE_UNREACHABLE if a store is
   * down.
   */
  async replayLetters(choice: Choice, amend?: Amendment): Promise<ReplayResult> {
    // Replayed readings are published on the MQTT readings stream only if it has a subscriber. Refreshing the feed asks the brokers whether
    // it has one.
    if (amend === undefined) await this.#parts.feed.refresh();
    const { letters, stores, recovered, devices } = this.#options;
    const onStored = (record: Readable): void => {
      if (!isCounted(record)) return;
      recovered.touched.note(record.reading.tsMs);
      const key = keyOf(record.reading);
      recovered.delivery.noteReplayed('store', { ...record.reading, code: 'STORE_REJECTED' });
      recovered.tally.storeRejected(key !== undefined);
      if (key !== undefined) recovered.dedupIndex.settle(key, 'stored');
    };
    const { intake, replicator } = this.#parts;
    const added = (amend === undefined && (await this.#presentRules())) || intake.addedRules;
    const rules = { added, routeOf: createInputRouter(withRules(this.#options.config.inputs, added)) };
    const ingest = (letter: MessageLetter): Promise<string | undefined> =>
      this.#unstored.replay(letter, intake, replicator.isStoreUp, rules, amend && letter.atMs);
    return replay({ letters, stores, edits: devices.filter, onStored, ingest, amend }, choice).finally(() =>
      this.#parts.checkpoints.save(),
    );
  }

  /** Asks this gateway's broker for the added rules, since the feed may not have delivered a correction yet. */
  async #presentRules() {
    const { feedClient, config } = this.#options;
    const listed = await feedClient.request({ type: 'origins' }, RULES_TIMEOUT_MS);
    const origin = listed.type === 'origins' && listed.origins[0]?.id;
    const inputs = { user: { username: config.id, role: 'reader' }, withSources: true };
    const result = origin ? await feedClient.request({ type: 'inputs', origin, inputs }, RULES_TIMEOUT_MS) : listed;
    if (result.type !== 'inputs') return undefined;
    return result.rules.flatMap((each) => addedRuleSchema.safeParse(each).data?.rule ?? []).sort(bySpecificity);
  }

  discardLetters(choice: Choice): Promise<number> {
    return discard(this.#options.letters, choice);
  }
}
