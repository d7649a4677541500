import { z } from 'zod';
import type { Json } from '../../protocol/index.ts';
import { artifactNameSchema, artifactVersionSchema } from '../artifacts/index.ts';

/**
 * The setting of a device's shadow that says which release it is to run: a list, since lists are told to devices as a whole. First
 * NAME@VERSION, with #ATTEMPT behind it when it is to be tried again, then the HTTP addresses of gateways that have it. Or `keep` alone: what
 * runs is to stay.
 */
export const RELEASE_SETTING = 'release';

/** What a device is to run, and where it gets that. */
export interface WantedRelease {
  name: string;
  version: number;
  /** From 1; a version that has failed on a device is tried again when it is another. */
  attempt: number;
  from: string[];
}

const KEEP = 'keep';
const WANTED = /^([^@#]+)@(\d+)(?:#(\d+))?$/;
const GATEWAYS_MAX = 16;

const wantedSchema = z.object({
  name: artifactNameSchema,
  version: artifactVersionSchema,
  attempt: z.int().min(1),
  from: z
    .array(z.url({ protocol: /^https?$/ }))
    .min(1)
    .max(GATEWAYS_MAX),
});

export function encodeWanted(wanted: WantedRelease | typeof KEEP): Json {
  if (wanted === KEEP) return [KEEP];
  const { name, version, attempt, from } = wanted;
  return [`${name}@${version}${attempt === 1 ? '' : `#${attempt}`}`, ...from.slice(0, GATEWAYS_MAX)];
}

/** Undefined when it does not fit. */
export function parseWanted(value: Json): WantedRelease | typeof KEEP | undefined {
  const [release, ...from] = Array.isArray(value) ? value : [];
  if (release === KEEP && from.length === 0) return KEEP;
  const [, name, version, attempt = 1] = WANTED.exec(String(release)) ?? [];
  return wantedSchema.safeParse({ name, version: Number(version), attempt: Number(attempt), from }).data;
}

/** The setting in which a device says what becomes of its update. */
export const UPDATE_SETTING = 'update';

/**
 * `done`: it runs and is well. `refused`: it was never run. `returned`: it was, and was not well; the release before runs again.
 */
export const updateReportSchema = z.object({
  /** What the releases of the device are called; left out by devices of before. */
  name: artifactNameSchema.exactOptional(),
  version: z.int(),
  /** Not with `done`. */
  attempt: z.int().exactOptional(),
  state: z.enum(['fetching', 'trial', 'done', 'refused', 'returned']),
  code: z.string().exactOptional(),
  reason: z.string().exactOptional(),
});
export type UpdateReport = z.infer<typeof updateReportSchema>;
