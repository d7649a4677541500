import { tryParseJson } from '../../core/bytes/index.ts';
import { loadMirrored, writeMirrored } from '../../core/files/index.ts';
import { appendRuns, lineageSchema, type Runs } from '../../core/protocol/index.ts';
import { type Random, randomDigits } from '../../core/random/index.ts';

/** Stands for the records from before the first known run. */
const UNNAMED: Runs = [['0', 0]];

/**
 * Begins a run at the journal's end; see core/protocol/lineage.ts. A broker must start on a full disk too, so `save` repeats
 * the write if it has failed, and never rejects.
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
