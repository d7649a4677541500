import { z } from 'zod';
import { tryParseJson } from '../core/base/bytes/index.ts';

const overridesSchema = z.array(z.object({ name: z.string(), value: z.unknown() }));

/**
 * Up to 0.7.0, `gateway.timeZone` won over the saved zone and its history, and each gateway listed it in its record of overrides.
 * Returns the zone that the first such record fixes. It is the site's zone until a first zone is stored.
 */
export function fixedZoneIn(records: readonly (string | undefined)[]): string | undefined {
  const overrides = records.flatMap((value = '') => tryParseJson(value, overridesSchema) ?? []);
  return z.string().safeParse(overrides.find(({ name }) => name === 'timeZone')?.value).data;
}
