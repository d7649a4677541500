import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  artifactVersionSchema,
  checkedManifest,
  type Manifest,
  type Release,
  releaseSchema,
} from '../../../core/device/artifacts/index.ts';
import { APP_PREFIX } from '../../../core/device/updates/index.ts';
import { isApp } from '../../../core/operations/updates.ts';
import type { Compare, Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import { readCommitted, type SiteGroup, unlocked } from '../../cluster/transactions/index.ts';
import { RELEASES_PREFIX, unchanged } from '../desired-config/index.ts';

const VERSION_DIGITS = 10;
/** Limit on artifacts per site, since every gateway keeps each artifact's chunk hashes in memory. */
const ARTIFACTS_MAX = 100;

const prefixOf = (site: string): string => `${RELEASES_PREFIX}artifacts/${site}/`;
/** Zero-padded, so that keys sort by version. */
const artifactKey = (site: string, name: string, version: number): string =>
  `${prefixOf(site)}${name}/${String(version).padStart(VERSION_DIGITS, '0')}`;
/** Holds the highest version ever published, even after its removal. All programs share one. */
export const newestKey = (site: string, name: string): string =>
  `${RELEASES_PREFIX}versions/${site}/${isApp(name) ? APP_PREFIX : name}`;

const recordSchema = z.object({ release: releaseSchema, atMs: z.number(), origin: z.string().optional() });

export interface Artifact {
  manifest: Manifest;
  release: Release;
  /** Publication time, in epoch ms. */
  atMs: number;
  /** The other site that has published it here, for a rollout of its own. */
  origin?: string | undefined;
}

export interface CatalogueOptions {
  site: string;
  group: Pick<Coordinator, 'range' | 'transaction'>;
}

export class Catalogue {
  readonly #options: CatalogueOptions;
  /** Caches parsed artifacts by KV key, since parsing verifies a signature and a Merkle tree. */
  readonly #read = new Map<string, { modRevision: number; artifact: Artifact | undefined }>();

  constructor(options: CatalogueOptions) {
    this.#options = options;
  }

  /** Sorted by name and version. Reads the local, possibly stale replica, which needs no quorum, unless `isFresh` is set. */
  async list({ isFresh = false } = {}): Promise<Artifact[]> {
    const { site, group } = this.#options;
    const consistency = isFresh ? 'linearizable' : 'serializable';
    const { keyValues } = await group.range({ prefix: prefixOf(site) }, { consistency });
    const there = new Set(keyValues.map(({ key }) => key));
    for (const key of this.#read.keys()) if (!there.has(key)) this.#read.delete(key);
    return keyValues.flatMap((found) => this.#artifactIn(found) ?? []);
  }

  /** Reads the local replica. Without `version`, returns the newest. */
  async get(name: string, version?: number): Promise<Artifact | undefined> {
    const all = (await this.list()).filter(({ manifest }) => manifest.name === name);
    return version === undefined ? all.at(-1) : all.find(({ manifest }) => manifest.version === version);
  }

  /**
   * Idempotent. Rejects with ARTIFACT_OUTDATED if a later or different artifact of that version was published,
   * ARTIFACT_STORE_FULL, TRANSACTION_IN_DOUBT, or a KV store error.
   */
  async publish(release: Release, nowMs: number): Promise<void> {
    const { site, group } = this.#options;
    for (;;) {
      const { compare, operations } = await planPublish(group, site, release, nowMs);
      if (operations.length === 0) return;
      const guarded: Compare[] = [...compare, ...unlocked(operations.map(({ key }) => key))];
      if ((await group.transaction({ compare: guarded, success: operations, failure: [] })).succeeded) return;
    }
  }

  /** False if the artifact does not exist. */
  async remove(name: string, version: number): Promise<boolean> {
    const { site, group } = this.#options;
    const key = artifactKey(site, name, version);
    const { succeeded } = await group.transaction({
      compare: [{ key, target: 'version', op: '>', value: 0 }, ...unlocked([key])],
      success: [{ op: 'delete', range: { key } }],
      failure: [],
    });
    return succeeded;
  }

  #artifactIn({ key, value, modRevision }: KeyValue): Artifact | undefined {
    const known = this.#read.get(key);
    if (known?.modRevision === modRevision) return known.artifact;
    const artifact = artifactOf(value);
    this.#read.set(key, { modRevision, artifact });
    return artifact;
  }
}

export interface Publication {
  compare: Compare[];
  operations: { op: 'put'; key: string; value: string }[];
}

/** The writes that publish a release at a site; none if it is already there. Rejects as `Catalogue.publish` does. */
export async function planPublish(
  group: SiteGroup,
  site: string,
  release: Release,
  nowMs: number,
  origin?: string,
): Promise<Publication> {
  const { name, version } = checkedManifest(release);
  const keys = [artifactKey(site, name, version), newestKey(site, name)];
  const [standing, newest] = await readCommitted(group, keys);
  if (standing !== undefined && artifactOf(standing.value)?.release.manifest === release.manifest) {
    return { compare: [], operations: [] };
  }
  const newestVersion = newest === undefined ? 0 : artifactVersionSchema.parse(Number(newest.value));
  if (version <= newestVersion) {
    const why = `${site} has had version ${newestVersion} of ${isApp(name) ? 'a program' : name}; a new version must be higher.`;
    throw new LatticeError('ARTIFACT_OUTDATED', why);
  }
  const { keyValues } = await group.range({ prefix: prefixOf(site) }, { limit: ARTIFACTS_MAX });
  if (keyValues.length >= ARTIFACTS_MAX) {
    throw new LatticeError('ARTIFACT_STORE_FULL', `${site} has reached its limit of ${ARTIFACTS_MAX} artifacts.`);
  }
  return {
    compare: [unchanged(keys[0] as string, standing), unchanged(keys[1] as string, newest)],
    operations: [
      { op: 'put', key: keys[0] as string, value: JSON.stringify({ release, atMs: Math.round(nowMs), origin }) },
      { op: 'put', key: keys[1] as string, value: String(version) },
    ],
  };
}

/** Undefined for a record that this version cannot read. */
function artifactOf(value: string): Artifact | undefined {
  try {
    const record = recordSchema.parse(JSON.parse(value));
    return { ...record, manifest: checkedManifest(record.release) };
  } catch {
    return undefined;
  }
}
