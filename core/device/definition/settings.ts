import { z } from 'zod';
import { DAY_MS } from '../../base/time/index.ts';
import type { DeviceDefinition, DeviceSettings } from './types.d.ts';

export type Settings = DeviceSettings<Record<string, unknown>>;

const INTERVAL_MS_DEFAULT = 10_000;
const intervalSchema = z.number().min(10).max(DAY_MS);

/** The defaults that a program may give. The shadow reports refusals under `refused`, and deletes a setting with null. */
export const givenDefaultsSchema = z.record(
  z
    .string()
    .min(1)
    .refine((key) => key !== 'refused', 'is reserved'),
  z.json().refine((value) => value !== null, 'needs a default other than null'),
);
export const defaultsSchema = givenDefaultsSchema.pipe(
  z.looseObject({ intervalMs: intervalSchema.optional() }) as never,
);

export function defaultsOf({ settings }: DeviceDefinition): Settings {
  return { intervalMs: INTERVAL_MS_DEFAULT, ...settings };
}

/** The schema of each of a definition's settings. */
export function settingSchemasOf(definition: DeviceDefinition): Record<string, z.ZodType> {
  return { ...schemasLike(definition.settings ?? {}), intervalMs: intervalSchema };
}

/** For each setting, a schema that accepts values of its default's JSON type. */
export function schemasLike(defaults: object): Record<string, z.ZodType> {
  return Object.fromEntries(Object.entries(defaults).map(([key, value]) => [key, sameType(value)]));
}

function sameType(value: unknown): z.ZodType {
  if (typeof value === 'number') return z.number();
  if (typeof value === 'boolean') return z.boolean();
  if (typeof value === 'string') return z.string();
  if (Array.isArray(value))
    return z.array(value.length > 0 ? z.union(value.map(sameType), "must be like the default's items") : z.json());
  return value === null ? z.json() : z.looseObject(schemasLike(value as object));
}
