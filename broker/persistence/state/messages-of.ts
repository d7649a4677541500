import type { MessageProperties } from '../../properties/index.ts';
import type { ShareTarget } from './batch.ts';
import type { Qos } from './message.ts';
import { decodeRecord, receivedMsOf } from './records.ts';

export interface LocalMessage {
  topic: string;
  /** A view of the record. */
  payload: Uint8Array;
  properties?: MessageProperties | undefined;
  qos: Qos;
  retain: boolean;
  /** Set for a retained message. */
  stampMs?: number;
  shares?: ShareTarget[];
  isForShareOnly?: true;
  isFed?: true;
  /** When the broker received the message. */
  receivedMs?: number | undefined;
}

const NONE: readonly LocalMessage[] = [];

/** The locally published messages in a journal record; empty for any other record. */
export function messagesOf(bytes: Uint8Array): readonly LocalMessage[] {
  const record = decodeRecord(bytes);
  if (record.kind !== 'publish' && record.kind !== 'batch') return NONE;
  if (record.link !== undefined) return NONE;
  if (record.kind === 'batch') {
    for (const message of record.messages) message.receivedMs ??= record.stampMs || undefined;
    return record.messages;
  }
  const { topic, payload, qos, retain, stampMs, shares } = record;
  return [
    {
      topic,
      payload,
      qos,
      retain,
      ...(retain ? { stampMs } : {}),
      ...(shares === undefined ? {} : { shares }),
      ...(record.properties && { properties: record.properties }),
      ...(record.receipt && { isFed: true }),
      receivedMs: Math.floor(receivedMsOf(record)),
    },
  ];
}
