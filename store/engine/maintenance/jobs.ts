import type { CatalogueChange } from '../catalogue/index.ts';
import type { EraTime } from '../era.ts';
import type { HeadRows } from '../head/index.ts';
import type { Deletion } from '../read/index.ts';

/** A background job. It must be transferable to another thread. */
export type Job = SealJob | CompactJob | CheckJob | BackupJob;

export interface Places {
  catalogue: string;
  chunks: string;
}

/** A flush of in-memory points: writes one chunk file per policy, then commits the files and `changes` to the catalogue atomically. */
export interface SealJob {
  type: 'seal';
  places: Places;
  files: {
    id: number;
    policy: number;
    generation: number;
    /** The retention cutoff: earlier points have expired. */
    oldest: EraTime | undefined;
    measurements: { id: number; fields: number; deletions: readonly Deletion[]; tables: HeadRows[] }[];
  }[];
  changes: CatalogueChange[];
}

/** Merges files, or splits one by time. The outputs take effect once the catalogue lists them. */
export interface CompactJob {
  type: 'compact';
  places: Places;
  /** Without `months`, an output takes all points. */
  outputs: { id: number; months: readonly number[] | undefined }[];
  /** For a partial split of one file: the first chunk to move. Earlier chunks stay in that file. */
  firstChunk?: number | undefined;
  /** The files to merge, oldest writes first. */
  inputs: { id: number; generation: number }[];
  /** The damaged chunks that may be dropped when rewriting a single file. With any other damage the job writes nothing. */
  expendable?: FileDamage | undefined;
  oldest: EraTime | undefined;
  /** Points of unlisted series are dropped. */
  measurements: { id: number; fields: number; series: Uint32Array; deletions: readonly Deletion[] }[];
}

export interface FileDamage {
  entries: readonly number[];
  isComplete: boolean;
}

export interface CheckJob {
  type: 'check';
  places: Places;
  files: number[];
}

export interface BackupJob {
  type: 'backup';
  places: Places;
  directory: string;
  /** Disk space to leave free. */
  keepBytes?: number;
}

export interface JobResult {
  /** The files written; empty ones are omitted. */
  files: { id: number; rows: number }[];
  /** Chunks read, and how many were damaged. */
  chunks: number;
  damaged: number;
  faulty?: number[];
  bytes: number;
}

export function placesOf(dataDir: string): Places {
  return { catalogue: `${dataDir}/catalogue.db`, chunks: `${dataDir}/chunks` };
}

export function chunkPath(places: Places, id: number): string {
  return `${places.chunks}/${String(id).padStart(12, '0')}.chunks`;
}

/** Undefined if the name is not a chunk file's. */
export function chunkFileId(name: string): number | undefined {
  return /^\d{12,}\.chunks$/.test(name) ? Number.parseInt(name, 10) : undefined;
}
