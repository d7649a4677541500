import { codeOf, ERROR_CODES, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { InputRouter, InputRule } from '../../core/inputs/index.ts';
import { type DeviceOutcome, deviceKey, type StampedReading, sourceOfTopic } from '../../core/protocol/index.ts';
import type { GatewayConfig } from '../config.ts';
import { isBeyondRetention } from '../outputs/index.ts';
import { isCounted, type Readable } from '../pipeline/buffer/index.ts';
import type { Recovered } from '../pipeline/checkpoint/index.ts';
import {
  type DeadLetterStore,
  type DeadLetters,
  MESSAGE_BYTES_MAX,
  type MessageLetter,
} from '../pipeline/dead-letters/index.ts';
import type { Intake, Refusal } from '../pipeline/ingest/index.ts';
import type { RejectedRecord } from '../pipeline/replication/index.ts';
import type { PipelineWatch } from '../pipeline/trace/index.ts';
import type { GatewayDeps } from './deps.ts';
import type { DeviceNotes } from './device-notes.ts';

type Source = Pick<StampedReading, 'site' | 'device' | 'isPlain' | 'shard'>;
type Cause = Pick<DeviceOutcome, 'outcome' | 'code' | 'reason'>;

const CAUSES = {
  duplicate: { outcome: 'duplicates', code: 'RETRY', reason: 'The device sent the same reading again.' },
  overwrite: { outcome: 'overwritten', code: 'SAME_TIMESTAMP', reason: 'An earlier reading has the same ts.' },
  dropped: { outcome: 'dropped', code: 'BUFFER_BOUND', reason: ERROR_CODES.BUFFER_BOUND.what },
} satisfies Record<string, Cause>;

export interface UnstoredOptions {
  config: Pick<GatewayConfig, 'id'>;
  deps: GatewayDeps;
  meshClock: Clock;
  recovered: Recovered;
  letters: DeadLetterStore;
  notices: DeadLetters;
  watch: PipelineWatch;
  devices?: Pick<DeviceNotes, 'filter'>;
}

/**
 * Accounts for readings that produce no new point (duplicate, rejected, dropped): in the counts, by device, and as dead letters
 * or gaps.
 */
export class Unstored {
  readonly #options: UnstoredOptions;

  constructor(options: UnstoredOptions) {
    this.#options = options;
  }

  repeated(reading: Source, verdict: 'duplicate' | 'overwrite'): void {
    this.#noteDevice(reading, CAUSES[verdict]);
  }

  dropped(reading: Source & { position: number }): void {
    const { config, recovered } = this.#options;
    this.#options.watch.dropped(reading);
    this.recount(reading, reading.position, 'dropped');
    this.#noteDevice(reading, CAUSES.dropped);
    const loss = { id: `${config.id}/dropped`, node: config.id, cause: CAUSES.dropped.code, count: 1 };
    recovered.delivery.addLoss({ ...loss, devices: [deviceKey(reading.site, reading.device)] }, this.#nowMs());
  }

  /** Corrects the counts for the reading at a buffer position, which was rejected or dropped instead of stored. */
  recount(reading: Source, position: number, outcome: 'rejected' | 'dropped'): void {
    const { delivery, tally } = this.#options.recovered;
    if (delivery.noteUnstored(reading, position, outcome) && reading.isPlain) tally.addUnstored(outcome);
  }

  async invalid(refusal: Refusal): Promise<void> {
    const { topic, payload, receivedMs, tieBreak, error } = refusal;
    const { code, message: reason } = error;
    this.#options.watch.invalid(refusal);
    const payloadBase64 = Buffer.from(payload.subarray(0, MESSAGE_BYTES_MAX)).toString('base64');
    const message = {
      code,
      topic,
      payloadBase64,
      payloadBytes: payload.length,
      tieBreak,
      account: refusal.account,
      afterEdit: refusal.afterEdit,
      firstMs: refusal.firstMs,
      isCounted: refusal.isCounted,
    };
    if (refusal.isCounted)
      this.#noteDevice(refusal.source ?? sourceOfTopic(topic), { outcome: 'rejected', code, reason });
    await this.#keep([{ atMs: receivedMs, reason, message }]);
    this.#options.notices.refused(refusal);
  }

  async rejectedByStore(all: readonly RejectedRecord[], store: string): Promise<void> {
    this.#options.watch.rejected(store, all);
    const rejected = all.filter((one) => !isExpiredHealth(one));
    const atMs = this.#nowMs();
    const { filter } = this.#options.devices ?? {};
    const dated = (record: Readable): Readable =>
      filter && 'reading' in record ? { ...record, reading: filter.withReceipt(record.reading) } : record;
    await this.#keep(rejected.map(({ record, reason }) => ({ record: dated(record), reason, atMs, store })));
    for (const { record, reason } of rejected) {
      if (isCounted(record)) this.#noteDevice(record.reading, { outcome: 'rejected', code: 'STORE_REJECTED', reason });
      this.#options.notices.rejected(record, reason);
    }
  }

  /**
   * Decodes a dead-lettered message again, into the buffer. Resolves with the reason if it is still rejected. `nowMs` is used to
   * validate its `ts`.
   */
  async replay(
    { atMs, reason, message }: MessageLetter,
    intake: Intake,
    isStoreUp: boolean,
    rules: { added: readonly InputRule[]; routeOf: InputRouter },
    nowMs?: number,
  ): Promise<string | undefined> {
    if (!isStoreUp) throw new LatticeError('STORE_UNREACHABLE', 'The store does not accept writes.');
    const { topic, tieBreak, account = '', payloadBase64, payloadBytes } = message;
    if (payloadBytes > MESSAGE_BYTES_MAX) return reason;
    // Without its rule, the message would be ignored, and its letter deleted.
    if (message.code === 'CODEC_FAILED' && !rules.routeOf(topic)) return 'No rule reads this topic now.';
    const {
      readings,
      refusals: [refusal],
    } = await intake.takeOne(
      {
        addedRules: rules.added,
        topic,
        tieBreak,
        account,
        afterEdit: message.afterEdit,
        payload: Buffer.from(payloadBase64, 'base64'),
        receivedMs: atMs,
        firstMs: message.firstMs,
        isLive: false,
        isInherited: false,
        mayBeReplay: false,
        counts: undefined,
      },
      nowMs,
    );
    if (refusal === undefined && message.isCounted) {
      this.#options.recovered.delivery.noteReplayed(
        'gateway',
        { ...sourceOfTopic(topic), code: message.code },
        readings,
      );
    }
    return refusal?.error.message;
  }

  async #keep(letters: Parameters<DeadLetterStore['add']>[0]): Promise<void> {
    try {
      await this.#options.letters.add(letters);
    } catch (error) {
      const why = { code: codeOf(error), reason: messageOf(error) };
      this.#options.deps.log.error(why, 'failed to store dead letters; they are only published');
    }
  }

  #noteDevice({ site, device }: Source, cause: Cause): void {
    this.#options.recovered.delivery.noteDevice({ site, device, ...cause, lastMs: this.#nowMs() });
  }

  #nowMs(): number {
    return Math.round(this.#options.meshClock.wallMs());
  }
}

/**
 * A node's retained health report is delivered again after each restart, and is beyond retention after a long outage or a boot in
 * 1970. It could never be replayed, so it is only counted, among the store's rejections.
 */
function isExpiredHealth({ record, reason }: RejectedRecord): boolean {
  return record.type === 'health' && isBeyondRetention(reason);
}
