import { BATCH_VERSION, PACKETS_VERSION } from './batch.ts';
import { NO_SHARD, RECEIPTS_VERSION, type ReceiptVisitor, visitReceipts, withProperties } from './receipts.ts';
import { decodeRecord } from './records.ts';

/** Visits the ingested messages of any journal record. A loss record has none and returns its counts by shard. */
export function visitIngested(bytes: Buffer, visitor: ReceiptVisitor): number[] | undefined {
  if (bytes[0] === RECEIPTS_VERSION) visitReceipts(bytes, visitor);
  else if (bytes[0] !== BATCH_VERSION && bytes[0] !== PACKETS_VERSION) {
    const record = decodeRecord(bytes);
    if (record.kind === 'feedLoss') return record.counts;
    if (record.kind !== 'publish' || record.receipt === undefined) return undefined;
    const { receipt, topic, payload } = record;
    if (receipt.shard !== NO_SHARD && visitor.wants(receipt.shard))
      visitor.take(receipt.shard, 0, withProperties(receipt, record.properties), topic, payload);
  }
  return undefined;
}
