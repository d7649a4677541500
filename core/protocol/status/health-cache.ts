import { asBuffer } from '../../base/bytes/index.ts';
import type { Health } from './health.ts';

const LIMITS = { reports: 16, bytes: 16 * 1024 };
const recent = new Map<string, Health>();

/** Validates a health report once for all of its readers in this process, which must not change the result. Throws as `parse` does. */
export function cachedHealth(payload: Uint8Array, parse: () => Health): Health {
  if (payload.length > LIMITS.bytes) return parse();
  const text = asBuffer(payload).toString('latin1');
  const health = recent.get(text) ?? parse();
  if (recent.set(text, health).size > LIMITS.reports) recent.delete(recent.keys().next().value as string);
  return health;
}
