import type { SettingsFile } from '../core/site/local-mesh/index.ts';
import { ROLES } from './roles.ts';

/** Settings that a joining node does not inherit: they are machine-specific, and a bridge must run on only one broker. */
const LOCAL_KEYS = ['dataDir', 'listen', 'http', 'metrics', 'links', 'bridges', 'artifacts'];

/** The settings that a joining node inherits: `inputs`, `tls.required`, and role sections (`gateway`, but not `gateway-1`). */
export function sharedSettings({ sections }: Pick<SettingsFile, 'sections'>): Record<string, unknown> {
  const shared: Record<string, unknown> = sections.inputs === undefined ? {} : { inputs: sections.inputs };
  // Share only `tls.required`, because certificate paths are machine-specific.
  if (sections.tls?.required) shared['tls'] = { required: true };
  for (const role of ROLES) {
    const entries = Object.entries(sections[role] ?? {}).filter(([key]) => !LOCAL_KEYS.includes(key));
    if (entries.length > 0) shared[role] = Object.fromEntries(entries);
  }
  return shared;
}
