import { join } from 'node:path';
import { messageOf } from '../errors/index.ts';
import { checkJsonVersion } from './format.ts';
import { loadMirrored, type MirrorOptions, writeMirrored } from './mirrored-file.ts';

/**
 * A JSON file with a second copy on disk to repair damage from. Use it for state that a process can start without. Calls on one path must
 * not overlap.
 */
export interface StateFile<T> {
  /** Undefined if the file is missing, or is unreadable or invalid, which is logged. */
  load(): Promise<T | undefined>;
  /** Takes the state, or its JSON. */
  save(state: T | string): Promise<void>;
}

export function stateFile<T>(
  path: string,
  /** `migrate` converts an old form before it is parsed, and returns its argument otherwise. The file is then rewritten at once. */
  schema: { parse(json: unknown): T; migrate?(json: unknown): unknown },
  options: MirrorOptions = {},
): StateFile<T> {
  const warn = (error: unknown): undefined =>
    void options.log?.warn({ file: path, reason: messageOf(error) }, 'ignoring an unreadable file');
  const save = (state: unknown): Promise<void> =>
    writeMirrored(path, typeof state === 'string' ? state : JSON.stringify(state), options);
  const parse = (bytes: Buffer): { state: T; migrated: unknown } => {
    const stored: unknown = JSON.parse(String(bytes));
    const current = schema.migrate ? schema.migrate(stored) : stored;
    return { state: schema.parse(current), migrated: current !== stored && JSON.stringify(current) };
  };
  return {
    save,
    async load() {
      const loaded = await loadMirrored(path, parse, options).catch(warn);
      // A failed write is harmless, since the next start migrates the file again.
      if (loaded?.migrated) await save(loaded.migrated).catch(() => {});
      return loaded?.state;
    },
  };
}

const versionsByName = new Map<string, readonly number[]>();

/** Registers a state file's known versions for `checkStateFiles`. Call it at the top level of a statically imported module. */
export function versioned(name: string, known: readonly number[] = [1]): string {
  versionsByName.set(name, known);
  return name;
}

/** Rejects with FORMAT_UNSUPPORTED if a registered state file has an unknown version. It changes no file. */
export async function checkStateFiles(directory: string): Promise<void> {
  for (const [name, known] of versionsByName) await checkJsonVersion(join(directory, name), known);
}
