import type { SettingsFile } from '../core/local-mesh/index.ts';
import { ROLES } from './roles.ts';

/** Keys that describe one machine. A bridge must run on one broker only. */
const LOCAL_KEYS = ['dataDir', 'listen', 'http', 'metrics', 'links', 'bridges', 'artifacts'];

/** The settings that a joining node inherits: `inputs`, `tls.required`, and the sections of roles rather than of named parts. */
export function sharedSettings({ sections }: Pick<SettingsFile, 'sections'>): Record<string, unknown> {
  const shared: Record<string, unknown> = sections.inputs === undefined ? {} : { inputs: sections.inputs };
  // Certificate files belong to one machine.
  if (sections.tls?.required) shared['tls'] = { required: true };
  for (const role of ROLES) {
    const entries = Object.entries(sections[role] ?? {}).filter(([key]) => !LOCAL_KEYS.includes(key));
    if (entries.length > 0) shared[role] = Object.fromEntries(entries);
  }
  return shared;
}
