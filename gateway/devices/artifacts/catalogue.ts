import { z } from 'zod';
import {
  artifactVersionSchema,
  checkedManifest,
  type Manifest,
  type Release,
  releaseSchema,
} from '../../../core/device/artifacts/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import type { Compare, Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import { readCommitted, type SiteGroup, unlocked } from '../../cluster/transactions/index.ts';
import { RELEASES_PREFIX, unchanged } from '../desired-config/index.ts';

/* Where artifacts stand in the coordinator of a site; roll-outs of other sites bring theirs along. */

const VERSION_DIGITS = 10;
/** Of one site; each holds the hashes of its chunks in the memory of every gateway. */
export const ARTIFACTS_MAX = 100;

const prefixOf = (site: string): string => `${RELEASES_PREFIX}artifacts/${site}/`;
/** Padded, so that the versions of a name stand in their order. */
const artifactKey = (site: string, name: string, version: number): string =>
  `${prefixOf(site)}${name}/${String(version).padStart(VERSION_DIGITS, '0')}`;
/** The greatest version that there ever was; it stays when the artifact is removed. */
const newestKey = (site: string, name: string): string => `${RELEASES_PREFIX}versions/${site}/${name}`;

const recordSchema = z.object({ release: releaseSchema, atMs: z.number() });

export interface Artifact {
  manifest: Manifest;
  release: Release;
  /** When it was put there, in ms since 1970. */
  atMs: number;
}

export interface CatalogueOptions {
  site: string;
  group: Pick<Coordinator, 'range' | 'transaction'>;
}

/** The artifacts of a site, as its gateways agree on them. */
export class Catalogue {
  readonly #options: CatalogueOptions;
  /** By key; reading one checks a signature and a tree. */
  readonly #read = new Map<string, { modRevision: number; artifact: Artifact | undefined }>();

  constructor(options: CatalogueOptions) {
    this.#options = options;
  }

  /** By name and version; as this gateway knows them, maybe old, which works without a majority, or with `isFresh` as they are. */
  async list({ isFresh = false } = {}): Promise<Artifact[]> {
    const { site, group } = this.#options;
    const consistency = isFresh ? 'linearizable' : 'serializable';
    const { keyValues } = await group.range({ prefix: prefixOf(site) }, { consistency });
    const there = new Set(keyValues.map(({ key }) => key));
    for (const key of this.#read.keys()) if (!there.has(key)) this.#read.delete(key);
    return keyValues.flatMap((found) => this.#artifactIn(found) ?? []);
  }

  /** As `list`. The newest, when no version is named. */
  async get(name: string, version?: number): Promise<Artifact | undefined> {
    const all = (await this.list()).filter(({ manifest }) => manifest.name === name);
    return version === undefined ? all.at(-1) : all.find(({ manifest }) => manifest.version === version);
  }

  /**
   * Adds an artifact, once; one that is there already changes nothing. Rejects with ARTIFACT_OUTDATED when there was a later or another one
   * of that version, ARTIFACT_STORE_FULL, TRANSACTION_IN_DOUBT and as the group does.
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

  /** False when it was not there. */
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

/** A change at a site; see SiteChange. */
export interface Publication {
  compare: Compare[];
  operations: { op: 'put'; key: string; value: string }[];
}

/** What has to change at a site so that it has the artifact; nothing, when it has. Rejects as `Catalogue.publish`. */
export async function planPublish(
  group: SiteGroup,
  site: string,
  release: Release,
  nowMs: number,
): Promise<Publication> {
  const { name, version } = checkedManifest(release);
  const keys = [artifactKey(site, name, version), newestKey(site, name)];
  const [standing, newest] = await readCommitted(group, keys);
  if (standing !== undefined && artifactOf(standing.value)?.release.manifest === release.manifest) {
    return { compare: [], operations: [] };
  }
  const newestVersion = newest === undefined ? 0 : artifactVersionSchema.parse(Number(newest.value));
  if (version <= newestVersion) {
    const why = `${site} has had version ${newestVersion} of ${name}; a new version must be higher.`;
    throw new LatticeError('ARTIFACT_OUTDATED', why);
  }
  const { keyValues } = await group.range({ prefix: prefixOf(site) }, { limit: ARTIFACTS_MAX });
  if (keyValues.length >= ARTIFACTS_MAX) {
    throw new LatticeError('ARTIFACT_STORE_FULL', `${site} has reached its limit of ${ARTIFACTS_MAX} artifacts.`);
  }
  return {
    compare: [unchanged(keys[0] as string, standing), unchanged(keys[1] as string, newest)],
    operations: [
      { op: 'put', key: keys[0] as string, value: JSON.stringify({ release, atMs: Math.round(nowMs) }) },
      { op: 'put', key: keys[1] as string, value: String(version) },
    ],
  };
}

/** Undefined for what this version cannot read. */
function artifactOf(value: string): Artifact | undefined {
  try {
    const { release, atMs } = recordSchema.parse(JSON.parse(value));
    return { release, atMs, manifest: checkedManifest(release) };
  } catch {
    return undefined;
  }
}
