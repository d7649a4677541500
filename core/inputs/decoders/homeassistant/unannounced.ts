import { fieldName, isHeaderKey, isObject } from '../../../protocol/index.ts';
import type { Step } from './extract.ts';

const KEYS_MAX = 32;
/** Keys that describe a message or its sender, and hold no reading. */
const DESCRIPTIVE = /^(?:id|name|model|mac|unit|nodeName|nodeLocation)$/i;

/** The paths in a JSON payload that none of its topic's templates reads. */
export function unannouncedKeys(json: unknown, templates: readonly (readonly Step[])[], depth = 1): string[] {
  if (!isObject(json) || templates.some((steps) => !['at', 'has'].includes(steps[depth]?.[0] ?? ''))) return [];
  const byKey = Map.groupBy(templates, (steps) => String(steps[depth]?.[1]));
  const keys = Object.keys(json).flatMap((key) => {
    const readers = byKey.get(key);
    if (readers !== undefined) return unannouncedKeys(json[key], readers, depth + 1).map((rest) => `${key}.${rest}`);
    return isHeaderKey(key) || DESCRIPTIVE.test(key) ? [] : key;
  });
  return keys.slice(0, KEYS_MAX).map(fieldName);
}
