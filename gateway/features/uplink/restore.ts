import { HUB_KEYS } from '../../../core/operations/hub.ts';
import type { RestorePolicy } from '../../collections/index.ts';

const ADVICE =
  'Once started, it sends its readings and deletions to its hub, unless the original still runs. To prevent that, restore with --trial or --disconnect-hub instead.';

export const uplinkRestore: RestorePolicy<{ hasHub?: true }, { disconnectHub?: boolean }> = {
  prefix: HUB_KEYS.uplink,
  summarize: (_, facts) => (facts.hasHub = true),
  review: ({ hasHub }, { disconnectHub }) => (hasHub && !disconnectHub ? ADVICE : undefined),
  restored: (entry, { disconnectHub }) => (disconnectHub ? [] : entry),
  separated: () => [],
  separation: { change: 'It is disconnected from its hub.' },
  droppedFiles: ['uplink-progress.json'],
  droppedState: ['hub-history', 'hub-takeovers'],
};
