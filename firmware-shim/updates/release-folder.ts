import { join } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { CHUNK_BYTES, chunkHash } from '../../core/device/artifacts/index.ts';
import {
  NEW_DEVICE,
  type ReleaseStore,
  type Slot,
  type SlotWriter,
  type UpdateState,
} from '../../core/device/updates/index.ts';
import { nodeSlotFs, type SlotFs } from './slot-fs.ts';

/*
 * A device's release folder:
 *
 *   state.json           the selected slot; replaced atomically
 *   launcher.json        the launcher's record of the selected release's runs
 *   current -> a         a link to that slot, for starting it by path
 *   a/program.mjs        a complete release
 *   a/chunks.json        its chunk hashes, to detect card corruption
 *   b/program.part       a partial download
 */

const PROGRAM = 'program.mjs';
const PART = 'program.part';
const CHUNKS = 'chunks.json';
const STATE = 'state.json';
const LAUNCHER = 'launcher.json';
const CURRENT = 'current';

const slotSchema = z.enum(['a', 'b']);
const savedSchema = z.object({
  runs: slotSchema.optional(),
  slots: z.object({ a: z.int().exactOptional(), b: z.int().exactOptional() }),
  trial: z.object({ starts: z.int(), attempt: z.int(), before: slotSchema.optional() }).optional(),
  provenVersion: z.int(),
  failed: z
    .object({
      version: z.int(),
      attempt: z.int(),
      isReturned: z.boolean(),
      code: z.string(),
      reason: z.string(),
    })
    .optional(),
});

const launchedSchema = z.object({
  version: z.int(),
  attempt: z.int(),
  failures: z.int(),
  /**
   * "BOOT_ID VERSION" as of the last time that the launcher replaced its own process with a release (execve). If the launcher starts again
   * with the same boot and version, it supervises the release as a child instead.
   */
  replaced: z.string().optional(),
  /** The supervised process. Its boot id and start time guard against a reused pid. */
  child: z.object({ pid: z.int().min(2), boot: z.string(), start: z.number() }).optional(),
});
export type Launched = z.infer<typeof launchedSchema>;

export interface ReleaseFolderOptions {
  directory: string;
  fs?: SlotFs;
  /** Called if state.json is unreadable; the device then falls back to the program installed at flash time. */
  onDamaged: (reason: string) => void;
}

/** Stores releases so that a power cut at any moment leaves one that can start. */
export class ReleaseFolder implements ReleaseStore {
  readonly directory: string;
  readonly #fs: SlotFs;
  readonly #onDamaged: (reason: string) => void;
  /** A state that could not be saved, and the file's text at the time. It applies until the file changes. */
  #refused: { state: UpdateState; text: string | undefined } | undefined;

  constructor({ directory, fs = nodeSlotFs, onDamaged }: ReleaseFolderOptions) {
    this.directory = directory;
    this.#fs = fs;
    this.#onDamaged = onDamaged;
  }

  /** The selected program's path, if it is present and intact. */
  async programOf({ runs }: Pick<UpdateState, 'runs'>): Promise<string | undefined> {
    if (runs === undefined) return undefined;
    // Uses the slot's folder rather than the `current` link, which is stale if the state could not be saved.
    const folder = join(this.directory, runs);
    const program = join(folder, PROGRAM);
    return (await this.#isWhole(program, await this.#chunksIn(folder))) ? program : undefined;
  }

  async load(): Promise<UpdateState> {
    const text = await this.#text();
    if (this.#refused !== undefined && this.#refused.text === text) return this.#refused.state;
    if (text === undefined) return NEW_DEVICE;
    try {
      const { runs, slots, trial, provenVersion, failed } = savedSchema.parse(JSON.parse(text));
      return { runs, slots, trial: trial && { before: undefined, ...trial }, provenVersion, failed };
    } catch (error) {
      this.#onDamaged(messageOf(error));
      return NEW_DEVICE;
    }
  }

  /** Writes the state, then the link. After a power cut in between, the next start saves both again. */
  async save(state: UpdateState): Promise<void> {
    try {
      await this.#replace(STATE, state);
      await this.#point(state.runs);
      this.#refused = undefined;
    } catch (error) {
      this.#refused = { state, text: await this.#text() };
      throw error;
    }
  }

  /** Reads the launcher's record. Undefined if the file is missing or damaged; the release's failure count then restarts from 0. */
  async loadLaunched(): Promise<Launched | undefined> {
    const bytes = await this.#fs.read(join(this.directory, LAUNCHER)).catch(() => undefined);
    return launchedSchema.safeParse(bytes && tryParseJson(bytes)).data;
  }

  saveLaunched(launched: Launched): Promise<void> {
    return this.#replace(LAUNCHER, launched);
  }

  async #replace(name: string, value: object): Promise<void> {
    const fs = this.#fs;
    await fs.makeDirectory(this.directory);
    const path = join(this.directory, name);
    await fs.write(`${path}.new`, Buffer.from(`${JSON.stringify(value)}\n`));
    await fs.sync(`${path}.new`);
    await fs.rename(`${path}.new`, path);
    await fs.syncDirectory(this.directory);
  }

  async begin(slot: Slot, chunks: readonly string[]): Promise<SlotWriter> {
    const fs = this.#fs;
    const folder = join(this.directory, slot);
    await fs.makeDirectory(folder);
    const [program, part] = [join(folder, PROGRAM), join(folder, PART)];
    // The slot's program may be this release (after a power cut) or share its start, so reuse the matching chunks.
    if (await this.#isThere(program)) await fs.rename(program, part);
    let written = await this.#countRight(part, chunks);
    // Truncates after the matching chunks; the rest is half-written or from another release.
    if ((await fs.readAt(part, written * CHUNK_BYTES, 1)).length > 0) await fs.truncate(part, written * CHUNK_BYTES);
    return {
      get written() {
        return written;
      },
      async write(bytes) {
        await fs.append(part, bytes);
        written++;
      },
      async finish() {
        await fs.sync(part);
        await fs.write(join(folder, CHUNKS), Buffer.from(JSON.stringify(chunks)));
        await fs.sync(join(folder, CHUNKS));
        await fs.rename(part, program);
        await fs.syncDirectory(folder);
      },
    };
  }

  async #text(): Promise<string | undefined> {
    return (await this.#fs.read(join(this.directory, STATE)))?.toString('utf8');
  }

  /** Undefined if the hashes are lost, or the release predates them. */
  async #chunksIn(folder: string): Promise<readonly string[] | undefined> {
    try {
      const text = await this.#fs.read(join(folder, CHUNKS));
      return text && z.array(z.string()).parse(JSON.parse(text.toString('utf8')));
    } catch {
      return undefined;
    }
  }

  async #isWhole(path: string, chunks: readonly string[] | undefined): Promise<boolean> {
    try {
      if (chunks === undefined) return await this.#isThere(path);
      return chunks.length > 0 && (await this.#countRight(path, chunks)) === chunks.length;
    } catch {
      // An unreadable program cannot be started either.
      return false;
    }
  }

  /** The number of leading chunks that match their hashes. */
  async #countRight(path: string, chunks: readonly string[]): Promise<number> {
    for (const [nth, chunk] of chunks.entries()) {
      const bytes = await this.#fs.readAt(path, nth * CHUNK_BYTES, CHUNK_BYTES);
      if (bytes.length === 0 || chunkHash(bytes) !== chunk) return nth;
    }
    return chunks.length;
  }

  async #isThere(path: string): Promise<boolean> {
    return (await this.#fs.readAt(path, 0, 1)).length > 0;
  }

  async #point(runs: Slot | undefined): Promise<void> {
    const fs = this.#fs;
    const current = join(this.directory, CURRENT);
    if (runs === undefined) await fs.remove(current);
    else {
      await fs.remove(`${current}.new`);
      await fs.link(runs, `${current}.new`);
      await fs.rename(`${current}.new`, current);
    }
    await fs.syncDirectory(this.directory);
  }
}
