import { join } from 'node:path';
import type { Logger } from 'pino';
import { type Clock, HOUR_MS } from '../../../core/base/time/index.ts';
import { BACKUP_DEFAULTS } from '../../../core/operations/settings.text.ts';
import { AUTOMATIC_FOLDER, evictAutomatic, isAutomatic } from './automatic.ts';
import type { BackupRecords } from './records.ts';
import type { Setting } from './setting.ts';

/** The automatic snapshots begin this long after a site's first start, and their space is then checked at this interval. */
export const TEND_MS = { first: 15 * 60_000, every: 60_000 };

export interface Here {
  gateway: string;
  host: string;
  timeZone: () => string;
  meshDir: string;
  clock: Clock;
  log: Logger;
}

export function defaultSetting({ gateway, host, timeZone, meshDir, clock }: Here, dueInMs: number): Setting {
  const [folder, dueMs] = [join(meshDir, AUTOMATIC_FOLDER), Math.floor(clock.wallMs()) + dueInMs];
  const here = { gateway, host, timeZone: timeZone(), folder, isMounted: false };
  return { id: '0', ...BACKUP_DEFAULTS, ...here, dueMs, failures: 0, snapshots: { folder } };
}

/** Frees the space of the automatic snapshots if need be. Starts them, or takes them over from a folder or node that is gone. */
export async function tendAutomatic(current: Setting | undefined, records: BackupRecords, here: Here): Promise<void> {
  const { meshDir, gateway, clock, log } = here;
  const own = join(meshDir, AUTOMATIC_FOLDER);
  const isOn = (setting?: Setting): boolean => !setting || (isAutomatic(setting.folder) && setting.schedule !== 'off');
  const isOrphaned = (setting?: Setting): boolean =>
    !setting ||
    (isOn(setting) &&
      (setting.gateway === gateway ? setting.folder !== own : clock.wallMs() - setting.dueMs > 3 * HOUR_MS));
  const isInUse = isOn(current) && (current?.gateway ?? gateway) === gateway;
  const reason = await evictAutomatic(meshDir, isInUse, clock.wallMs());
  if (reason) {
    log.warn({ reason }, 'deleted the automatic snapshots');
    await records.updateInventory((all) => all.filter(({ place }) => !isAutomatic(place)));
  }
  if (!isOrphaned(current) && !(reason && isInUse)) return;
  await records.update((old) => {
    if (old && !isOrphaned(old) && !(reason && isOn(old))) return old;
    const next = defaultSetting(here, 0);
    const kept = old && { id: old.id, schedule: old.schedule, keep: old.keep };
    return { ...next, ...kept, snapshots: { ...old?.snapshots, ...next.snapshots } };
  });
}
