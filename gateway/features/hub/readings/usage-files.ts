import { join } from 'node:path';
import type { Logger } from 'pino';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { stateFile } from '../../../../core/base/files/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import { daysSchema, seriesSchema, type Usage } from './usage.ts';

/** Loads the saved usage, and returns a function that saves what has changed. Errors are logged. */
export async function openUsageFiles(usage: Usage, directory: string, log: Logger): Promise<() => Promise<void>> {
  const daysFile = stateFile(join(directory, 'hub-usage.json'), daysSchema, { log });
  const seriesFile = stateFile(join(directory, 'hub-series.json'), seriesSchema, { log });
  for (const [site, day] of (await daysFile.load()) ?? []) usage.days.set(site, day);
  for (const series of (await seriesFile.load()) ?? []) usage.add(...series);
  const current = () => ({ days: JSON.stringify([...usage.days]), series: usage.seriesCount });
  const inTurn = serial();
  let saved = current();
  const save = async (): Promise<void> => {
    const now = current();
    if (now.series !== saved.series) await seriesFile.save(usage.series());
    if (now.days !== saved.days) await daysFile.save(now.days);
    saved = now;
  };
  return () =>
    inTurn(save).catch((error: unknown) =>
      log.error({ reason: messageOf(error) }, "failed to save the sites' quota usage"),
    );
}
