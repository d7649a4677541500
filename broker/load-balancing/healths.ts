import { parseMeshTopic } from '../../core/protocol/index.ts';
import type { RetainedStore } from '../persistence/state/index.ts';
import type { HealthMessage } from './roster.ts';

/** Tracks a site's retained health messages incrementally, to avoid scanning every device's retained messages each second. */
export function followHealths(
  retained: Pick<RetainedStore, 'entries' | 'onChange'>,
  site: string,
): () => Iterable<HealthMessage> {
  const healths = new Map<string, HealthMessage>();
  const note = ({ topic, payload }: HealthMessage): void => {
    const mesh = topic.endsWith('/health') ? parseMeshTopic(topic) : undefined;
    if (mesh?.kind !== 'health' || mesh.site !== site) return;
    if (payload.length > 0) healths.set(topic, { topic, payload });
    else healths.delete(topic);
  };
  for (const entry of retained.entries()) note(entry);
  retained.onChange((_, added) => {
    if (added !== undefined) note(added);
  });
  return () => healths.values();
}
