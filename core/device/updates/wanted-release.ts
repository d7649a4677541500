import { z } from 'zod';
import type { Json } from '../../protocol/index.ts';
import { artifactNameSchema, artifactVersionSchema } from '../artifacts/index.ts';

/**
 * The shadow setting that selects a device's release. It is a list, because deltas carry lists whole: NAME@VERSION (plus #ATTEMPT
 * for a retry), then the URLs of gateways that have it. `keep` alone keeps the running release.
 */
export const RELEASE_SETTING = 'release';

export interface WantedRelease {
  name: string;
  version: number;
  /** Starts at 1. Changing it retries a version that failed on the device. */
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

export function parseWanted(value: Json): WantedRelease | typeof KEEP | undefined {
  const [release, ...from] = Array.isArray(value) ? value : [];
  if (release === KEEP && from.length === 0) return KEEP;
  const [, name, version, attempt = 1] = WANTED.exec(String(release)) ?? [];
  return wantedSchema.safeParse({ name, version: Number(version), attempt: Number(attempt), from }).data;
}

/** The shadow setting in which a device reports update progress. */
export const UPDATE_SETTING = 'update';

/** `done`: running and healthy. `refused`: never run. `returned`: unhealthy and rolled back. */
export const updateReportSchema = z.object({
  /** The artifact name; a device may omit it. */
  name: artifactNameSchema.exactOptional(),
  version: z.int(),
  /** Absent for `done`. */
  attempt: z.int().exactOptional(),
  state: z.enum(['fetching', 'trial', 'done', 'refused', 'returned']),
  code: z.string().exactOptional(),
  reason: z.string().exactOptional(),
  /**
   * Set once the release has restarted after proving healthy. It counts only if its `version` equals the report's, because a shim that
   * does not know this field leaves another release's value in the shadow.
   */
  restarted: z.object({ version: z.int(), stayMs: z.number() }).exactOptional(),
});
export type UpdateReport = z.infer<typeof updateReportSchema>;
