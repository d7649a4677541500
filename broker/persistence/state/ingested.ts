import { forwardedProperties, propertiesEnd } from '../../properties/index.ts';
import { BATCH_VERSION, PACKETS_VERSION } from './batch.ts';
import {
  ERA_TAG_SHIFT,
  FLAG_CLOCK_SYNCED,
  FLAG_PROPERTIES,
  FOOTER_BYTES,
  HEADER_BYTES,
  MQTT5_MARK,
  NO_SHARD,
  PUBLISH_QOS_MASK,
  RECEIPTS_VERSION,
} from './receipts.ts';
import { decodeRecord } from './records.ts';

/** Iterates over the ingested messages of journal records, without allocating for each. The fields describe the current one. */
export class IngestedCursor {
  /** The buffer that the offsets below refer to. For a receipts record, the record itself. */
  bytes: Buffer = Buffer.alloc(0);
  /** Index within the record. */
  index = -1;
  shard = NO_SHARD;
  receivedMs = 0;
  isClockSynced = false;
  /** The broker's clock era (the period between two clock steps) at the receive time; 0 for none. */
  eraTag = 0;
  accountStart = 0;
  accountEnd = 0;
  topicStart = 0;
  topicEnd = 0;
  payloadStart = 0;
  payloadEnd = 0;
  /** MQTT 5 properties in their wire encoding. */
  properties: Buffer | undefined;
  #count = 0;
  /** The record has one message, which `open` has read. */
  #isSingle = false;
  #shardsAt = 0;
  #contextAt = 0;
  /** The index of the packet from which the next ReceiptContext (receive time and account) applies. */
  #contextIndex = -1;
  #contextProperties: Buffer | undefined;
  #varintEnd = 0;

  /** Positions the cursor before a record's first message. For a loss record, returns its counts by shard. */
  open(record: Buffer): number[] | undefined {
    this.index = -1;
    this.#count = 0;
    this.#isSingle = record[0] !== RECEIPTS_VERSION;
    if (this.#isSingle)
      return record[0] === BATCH_VERSION || record[0] === PACKETS_VERSION ? undefined : this.#decode(record);
    this.bytes = record;
    this.#count = record.readUInt16BE(record.length - 2);
    this.#shardsAt = record.length - FOOTER_BYTES - this.#count;
    this.payloadEnd = HEADER_BYTES;
    this.#seekContext(record.readUInt32BE(record.length - FOOTER_BYTES));
    return undefined;
  }

  next(): boolean {
    const { bytes } = this;
    while (++this.index < this.#count) {
      if (this.#isSingle) return true;
      if (this.index === this.#contextIndex) this.#readContext();
      const first = bytes[this.payloadEnd]!;
      const length = this.#varint(this.payloadEnd + 1);
      const at = this.#varintEnd;
      this.payloadEnd = at + length;
      this.shard = bytes[this.#shardsAt + this.index]!;
      if (this.shard === NO_SHARD) continue;
      this.topicStart = at + 2;
      this.topicEnd = at + 2 + ((bytes[at]! << 8) | bytes[at + 1]!);
      this.payloadStart = this.topicEnd + ((first & PUBLISH_QOS_MASK) === 0 ? 0 : 2);
      this.properties = this.#contextProperties;
      if ((first & MQTT5_MARK) !== 0) this.#readProperties();
      return true;
    }
    return false;
  }

  account(): string {
    return this.bytes.toString('utf8', this.accountStart, this.accountEnd);
  }

  topic(): string {
    return this.bytes.toString('utf8', this.topicStart, this.topicEnd);
  }

  #readProperties(): void {
    const forwarded = forwardedProperties(this.bytes, this.payloadStart, 0);
    if (forwarded !== undefined) this.properties = Buffer.from(forwarded.encoded, 'base64');
    this.payloadStart = propertiesEnd(this.bytes, this.payloadStart);
  }

  #readContext(): void {
    const { bytes } = this;
    const at = this.#contextAt;
    const flags = bytes[at]!;
    this.isClockSynced = (flags & FLAG_CLOCK_SYNCED) !== 0;
    this.eraTag = flags >> ERA_TAG_SHIFT;
    this.receivedMs = bytes.readDoubleBE(at + 1);
    this.accountStart = at + 11;
    this.accountEnd = at + 11 + ((bytes[at + 9]! << 8) | bytes[at + 10]!);
    let end = this.accountEnd;
    this.#contextProperties = undefined;
    if ((flags & FLAG_PROPERTIES) !== 0) {
      end = this.#varint(end) + this.#varintEnd;
      this.#contextProperties = bytes.subarray(this.#varintEnd, end);
    }
    this.#seekContext(end);
  }

  #seekContext(at: number): void {
    this.#contextIndex = at < this.#shardsAt ? this.#varint(at) : -1;
    this.#contextAt = this.#varintEnd;
  }

  #varint(start: number): number {
    let at = start;
    let value = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = this.bytes[at++]!;
      value |= (byte & 0x7f) << shift;
    }
    this.#varintEnd = at;
    return value;
  }

  #decode(bytes: Buffer): number[] | undefined {
    const record = decodeRecord(bytes);
    if (record.kind === 'feedLoss') return record.counts;
    if (record.kind !== 'publish' || record.receipt === undefined || record.receipt.shard === NO_SHARD)
      return undefined;
    const { receipt, topic, payload } = record;
    const properties = record.properties?.encoded ?? receipt.properties;
    this.#count = 1;
    this.bytes = Buffer.concat([Buffer.from(receipt.account + topic), payload]);
    this.shard = receipt.shard;
    this.receivedMs = receipt.receivedMs;
    this.isClockSynced = receipt.isClockSynced;
    this.eraTag = receipt.eraTag ?? 0;
    this.accountStart = 0;
    this.accountEnd = this.topicStart = Buffer.byteLength(receipt.account);
    this.topicEnd = this.payloadStart = this.bytes.length - payload.length;
    this.payloadEnd = this.bytes.length;
    this.properties = properties === undefined ? undefined : Buffer.from(properties, 'base64');
    return undefined;
  }
}
