import { isStreamTopic } from '../../core/protocol/index.ts';

/** Whether a journalled message may cross a link. Of the `$` topics, only the readings stream does. */
export function isForwardable(topic: string): boolean {
  return !topic.startsWith('$') || isStreamTopic(topic);
}

/** `$SYS` topics never cross a link. */
export function isPrivate(topic: string): boolean {
  return topic.startsWith('$SYS') && (topic.length === 4 || topic[4] === '/');
}
