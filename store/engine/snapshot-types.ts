export interface FileFacts {
  id: number;
  /** The file's modification time. Cached day summaries are valid only while it stays the same. */
  mtimeMs: number;
  /** False if chunks of unknown contents are lost. */
  isComplete: boolean;
  /** The field index. */
  fields?: string | undefined;
}

export interface ListedFile extends FileFacts {
  /** Pieces of one `version` have the same contents. */
  pieces: { version: string; from: number; to: number; bytes: number }[];
}

export interface Listing {
  /** `catalogue` and `days` are gzipped, in Base64. */
  catalogue: string;
  days?: string | undefined;
  files: ListedFile[];
  /** Why the newest points are not in the files. */
  unflushed?: string | undefined;
}

export interface SnapshotSource {
  /** Flushes all points to files, and lists those without reading them. */
  list(): Promise<Listing>;
  /** Undefined if the file has changed or gone since it was listed. */
  read(id: number, version: string): Promise<Buffer | undefined>;
}
