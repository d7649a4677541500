import { type FeedMessage, FeedMessages } from '../../../../core/protocol/index.ts';

export function feedMessagesOf(list: readonly FeedMessage[]): FeedMessages {
  const messages = new FeedMessages(list.length);
  let end = 0;
  for (const [index, message] of list.entries()) {
    messages.shard[index] = message.shard;
    messages.offset[index] = message.offset;
    messages.sequence[index] = message.sequence;
    messages.receivedMs[index] = message.receivedMs;
    messages.isClockSynced[index] = Number(message.isClockSynced);
    messages.eraTag[index] = message.eraTag ?? 0;
    messages.account[index] = messages.accounts.push(message.account) - 1;
    messages.topicStart[index] = end;
    end += Buffer.byteLength(message.topic);
    messages.topicEnd[index] = messages.payloadStart[index] = end;
    end += message.payload.length;
    messages.payloadEnd[index] = end;
    if (message.properties) messages.properties.set(index, message.properties);
  }
  messages.length = list.length;
  messages.bytes = Buffer.concat(list.flatMap(({ topic, payload }) => [Buffer.from(topic), payload]));
  return messages;
}
