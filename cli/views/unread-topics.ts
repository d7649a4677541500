import { ago, count, oneLine, table } from '../../core/base/command/output.ts';
import { systemClock } from '../../core/base/time/index.ts';
import type { InputsView } from '../../core/operations/inputs.ts';

export type Unread = Pick<InputsView, 'unread' | 'omitted'>;

const SAMPLE_CHARS_MAX = 60;
const NAMED_MAX = 3;

export function unreadTable({ unread, omitted }: Unread): string {
  if (unread.length + omitted === 0) return 'No device has lately published on a topic that nothing reads.';
  const rows = unread.map(({ topic, account, count: messages, lastMs, keys, sample = '-' }) => {
    const when = ago(lastMs, systemClock.wallMs());
    return [keys ? `${topic} (in part)` : topic, account, count(messages), when, oneLine(sample, SAMPLE_CHARS_MAX)];
  });
  const partial = unread.flatMap(({ topic, keys }) =>
    keys ? oneLine(`Unread keys of ${topic}, which discovery does not announce: ${keys.join(', ')}`, 2_000) : [],
  );
  return [
    table(['UNREAD TOPIC', 'ACCOUNT', 'MESSAGES', 'LAST', 'SAMPLE'], rows),
    ...(omitted > 0 ? [`${count(omitted)} more messages were on topics beyond the limits of this list.`] : []),
    ...(partial.length < unread.length + omitted
      ? ['These are not stored. To store one: lattice input add TOPIC. To hide it, add --ignore.']
      : []),
    ...partial,
    ...(partial.length > 0
      ? ['To store such keys: lattice input add TOPIC. A rule, even --ignore, replaces discovery for the whole topic.']
      : []),
  ].join('\n');
}

/** The `status` line on topics that no input decodes. It shows no sample payloads, since people share that output. */
export function unreadLines({ unread, omitted }: Unread): string[] {
  const named = unread.slice(0, NAMED_MAX).map(({ topic, account }) => oneLine(`${topic} (${account})`));
  const rest = unread.length > NAMED_MAX || omitted > 0 ? ['other topics'] : [];
  return [`Unread   not stored: ${[...named, ...rest].join(', ')}. See: lattice input list`];
}
