import { errnoOf } from '../../core/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../core/files/index.ts';
import { type SavedClock, savedClockSchema } from './core/index.ts';

const PLAIN = { isPlain: true };

/** Undefined if the file is missing or unreadable; the clock state is then relearned within a minute. */
export async function readSavedClock(path: string): Promise<SavedClock | undefined> {
  try {
    return await loadMirrored(
      path,
      (content) => savedClockSchema.safeParse(JSON.parse(content.toString())).data,
      PLAIN,
    );
  } catch (error) {
    if (error instanceof SyntaxError || errnoOf(error) !== undefined) return undefined;
    throw error;
  }
}

export async function writeSavedClock(path: string, saved: SavedClock): Promise<void> {
  await writeMirrored(path, `${JSON.stringify(saved)}\n`, PLAIN);
}
