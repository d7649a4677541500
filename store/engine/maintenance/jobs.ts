import type { CatalogueChange } from '../catalogue/index.ts';
import type { EraTime } from '../era.ts';
import type { HeadRows } from '../head/index.ts';
import type { Deletion } from '../read/index.ts';

/** Work beside the requests. Everything in a job can be sent to another thread. */
export type Job = SealJob | CompactJob | CheckJob | BackupJob;

/** Where the store keeps its files. */
export interface Places {
  catalogue: string;
  chunks: string;
}

/** Writes a file of chunks for each policy, and makes them and the changes part of the store in one step. */
export interface SealJob {
  type: 'seal';
  places: Places;
  files: {
    id: number;
    policy: number;
    generation: number;
    /** Points before it are beyond retention. */
    oldest: EraTime | undefined;
    measurements: { id: number; fields: number; deletions: readonly Deletion[]; tables: HeadRows[] }[];
  }[];
  changes: CatalogueChange[];
}

/** Writes what several files hold into one; it counts once the catalogue names it. */
export interface CompactJob {
  type: 'compact';
  places: Places;
  id: number;
  /** In the order of their generations. */
  inputs: { id: number; generation: number }[];
  /** The damage of a single input that may be left out. Any other makes the job write nothing. */
  expendable?: FileDamage | undefined;
  oldest: EraTime | undefined;
  /** Series that are not here are gone, and so are their points. */
  measurements: { id: number; fields: number; series: Uint32Array; deletions: readonly Deletion[] }[];
}

export interface FileDamage {
  /** The unreadable entries. */
  entries: readonly number[];
  isComplete: boolean;
}

/** Reads every chunk. */
export interface CheckJob {
  type: 'check';
  places: Places;
  files: number[];
}

/** Copies the catalogue and the files that it names into a new folder. */
export interface BackupJob {
  type: 'backup';
  places: Places;
  directory: string;
}

export interface JobResult {
  /** Files that were written, with their points; one without any is not there. */
  files: { id: number; rows: number }[];
  /** Chunks that were read, and those of them that are damaged. */
  chunks: number;
  damaged: number;
  /** Ids of the files in which the job met faults. */
  faulty?: number[];
  bytes: number;
}

export function placesOf(dataDir: string): Places {
  return { catalogue: `${dataDir}/catalogue.db`, chunks: `${dataDir}/chunks` };
}

export function chunkPath(places: Places, id: number): string {
  return `${places.chunks}/${String(id).padStart(12, '0')}.chunks`;
}

/** The file's id from its name; undefined when it is no chunk file. */
export function chunkFileId(name: string): number | undefined {
  return /^\d{12,}\.chunks$/.test(name) ? Number.parseInt(name, 10) : undefined;
}
