import { join } from 'node:path';
import type { Logger } from 'pino';
import type { z } from 'zod';
import { messageOf } from '../../../../core/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../../../core/files/index.ts';
import { daysSchema, seriesSchema, type Usage } from './usage.ts';

/** Loads the saved usage, and returns a function that saves what has changed. Errors are logged. */
export async function openUsageFiles(usage: Usage, directory: string, log: Logger): Promise<() => Promise<void>> {
  const [daysPath, seriesPath] = [join(directory, 'hub-usage.json'), join(directory, 'hub-series.json')];
  const report = (error: unknown): undefined =>
    void log.error({ reason: messageOf(error) }, "failed to access the sites' quota usage");
  const load = async <T>(path: string, schema: z.ZodType<T[]>): Promise<T[]> =>
    (await loadMirrored(path, (bytes) => schema.parse(JSON.parse(String(bytes))), { log }).catch(report)) ?? [];
  for (const [site, day] of await load(daysPath, daysSchema)) usage.days.set(site, day);
  for (const series of await load(seriesPath, seriesSchema)) usage.add(...series);
  const current = () => ({ days: JSON.stringify([...usage.days]), series: usage.seriesCount });
  let [saved, saving] = [current(), Promise.resolve()];
  const save = async (): Promise<void> => {
    const now = current();
    if (now.series !== saved.series) await writeMirrored(seriesPath, JSON.stringify(usage.series()));
    if (now.days !== saved.days) await writeMirrored(daysPath, now.days);
    saved = now;
  };
  return () => {
    saving = saving.then(save).catch(report);
    return saving;
  };
}
