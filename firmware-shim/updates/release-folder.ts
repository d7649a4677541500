import { join } from 'node:path';
import { z } from 'zod';
import { CHUNK_BYTES, chunkHash } from '../../core/device/artifacts/index.ts';
import {
  NEW_DEVICE,
  type ReleaseStore,
  type Slot,
  type SlotWriter,
  type UpdateState,
} from '../../core/device/updates/index.ts';
import { messageOf } from '../../core/errors/index.ts';
import { nodeSlotFs, type SlotFs } from './slot-fs.ts';

/*
 * The releases of a device in a folder:
 *
 *   state.json           which slot is to run; replaced as a whole
 *   current -> a         the same as a link, for whoever starts programs by path
 *   a/program.mjs        a release that is whole
 *   a/chunks.json        what its chunks are known by, so that bytes which a card has lost are noticed
 *   b/program.part       one that is being fetched
 */

/** The program in a slot. */
export const PROGRAM = 'program.mjs';
const PART = 'program.part';
const CHUNKS = 'chunks.json';
const STATE = 'state.json';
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

export interface ReleaseFolderOptions {
  directory: string;
  fs?: SlotFs;
  /** The state cannot be read; the device goes on with what it came with. */
  onDamaged: (reason: string) => void;
}

/** Keeps releases in a folder, so that a power cut at any moment leaves one that can be started. */
export class ReleaseFolder implements ReleaseStore {
  readonly #directory: string;
  readonly #fs: SlotFs;
  readonly #onDamaged: (reason: string) => void;
  /** What a full disk did not take, and what it has instead. The former holds as long as nobody has changed the latter. */
  #refused: { state: UpdateState; text: string | undefined } | undefined;

  constructor({ directory, fs = nodeSlotFs, onDamaged }: ReleaseFolderOptions) {
    this.#directory = directory;
    this.#fs = fs;
    this.#onDamaged = onDamaged;
  }

  /** The program that is to run, when it is there, with the bytes that were fetched. */
  async programOf({ runs }: Pick<UpdateState, 'runs'>): Promise<string | undefined> {
    if (runs === undefined) return undefined;
    // Not by the link, which is of an earlier state where the disk has refused this one.
    const folder = join(this.#directory, runs);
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

  /** The link follows the state: where the power is cut between the two, the next start saves the state again. */
  async save(state: UpdateState): Promise<void> {
    try {
      await this.#save(state);
      this.#refused = undefined;
    } catch (error) {
      this.#refused = { state, text: await this.#text() };
      throw error;
    }
  }

  async #save(state: UpdateState): Promise<void> {
    const fs = this.#fs;
    await fs.makeDirectory(this.#directory);
    const path = join(this.#directory, STATE);
    await fs.write(`${path}.new`, Buffer.from(`${JSON.stringify(state)}\n`));
    await fs.sync(`${path}.new`);
    await fs.rename(`${path}.new`, path);
    await fs.syncDirectory(this.#directory);
    await this.#point(state.runs);
  }

  async begin(slot: Slot, chunks: readonly string[]): Promise<SlotWriter> {
    const fs = this.#fs;
    const folder = join(this.#directory, slot);
    await fs.makeDirectory(folder);
    const [program, part] = [join(folder, PROGRAM), join(folder, PART)];
    // What was there may be this one, when the power was cut before the state said so, or begin as it does.
    if (await this.#isThere(program)) await fs.rename(program, part);
    let written = await this.#countRight(part, chunks);
    // What comes behind is half written, or of another release.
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
    return (await this.#fs.read(join(this.#directory, STATE)))?.toString('utf8');
  }

  /** Undefined for a release that was fetched before they were kept, or where the card has lost them. */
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
      // What the card cannot read cannot be started either.
      return false;
    }
  }

  /** How many chunks of the file are right, from its beginning on. */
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
    const current = join(this.#directory, CURRENT);
    if (runs === undefined) await fs.remove(current);
    else {
      await fs.remove(`${current}.new`);
      await fs.link(runs, `${current}.new`);
      await fs.rename(`${current}.new`, current);
    }
    await fs.syncDirectory(this.#directory);
  }
}
