import { tryParseJson } from '../../core/base/bytes/index.ts';
import { loadMirrored, writeMirrored } from '../../core/base/files/index.ts';
import { type Random, randomDigits } from '../../core/base/random/index.ts';
import { appendRuns, lineageSchema, type Runs } from '../../core/protocol/index.ts';

/** The default when no runs (broker starts) are saved: a placeholder run with id '0' that covers the journal from position 0. */
const UNNAMED: Runs = [['0', 0]];

/**
 * Records that a new run (one start of the broker) writes the journal from position `end`; see core/protocol/feed/lineage.ts. A failed write is
 * not fatal, as a broker must start on a full disk. The returned `save` retries the write, and never rejects.
 */
export async function beginRun(
  path: string,
  end: number,
  random: Random,
): Promise<{ runs: Runs; save: () => Promise<void> }> {
  const saved = await loadMirrored(path, (bytes) => tryParseJson(bytes, lineageSchema.shape.runs), { isPlain: true });
  const runs = appendRuns(saved ?? UNNAMED, [[randomDigits(random, 2, 36), end]]);
  let saving: Promise<void> | undefined;
  const save = (): Promise<void> => {
    saving ??= writeMirrored(path, JSON.stringify(runs), { isPlain: true }).catch(() => {
      saving = undefined;
    });
    return saving;
  };
  await save();
  return { runs, save };
}
