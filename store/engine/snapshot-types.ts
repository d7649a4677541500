export interface FileFacts {
  id: number;
  /** The file's modification time. Cached day summaries are valid only while it stays the same. */
  mtimeMs: number;
  /** False if the file is damaged so that chunks may be missing, with no record of what they held. */
  isComplete: boolean;
  /** The file's serialized `FieldIndex`, which lists the series that may have values for each field. */
  fields?: string | undefined;
}

export interface ListedFile extends FileFacts {
  /** The ranges of chunks in which the file is transferred. `version` is a hash; pieces with equal versions have the same contents. */
  pieces: { version: string; from: number; to: number; bytes: number }[];
}

export interface Listing {
  /** `catalogue` and `days` are gzipped, in Base64. */
  catalogue: string;
  days?: string | undefined;
  files: ListedFile[];
  /** Why the newest points are not in the files. */
  unflushed?: string | undefined;
  /** The time of the last `noteLoss`. */
  lossMs?: number | undefined;
}

/** What a lost chunk held, so that a snapshot can supply it. Ranges are inclusive. */
export interface Hole {
  database: string;
  policy: string;
  measurement: string;
  file: number;
  /** Identifies the chunk. Undefined if an unknown part of the file is lost. */
  chunk: string | undefined;
  rows: number;
  fromNs: bigint;
  toNs: bigint;
  /** `deleted` has the tombstones that are newer than the chunk. */
  series: { key: string; deleted: { fromNs: bigint; toNs: bigint }[] }[];
}

export interface SnapshotSource {
  /** Flushes all points to files, and lists those without reading them. */
  list(): Promise<Listing>;
  /** Records that lost points are given up, so that backups keep the last snapshot that has them. */
  noteLoss(): Promise<void>;
  /** Undefined if the file has changed or gone since it was listed. */
  read(id: number, version: string): Promise<Buffer | undefined>;
}
