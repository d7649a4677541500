import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { findKeyNote } from '../../../core/base/files/folder-key.ts';
import { serviceFolder } from '../../../core/base/files/service-folder.ts';
import { setAside } from './set-aside.ts';
import { hasSystemd, systemctl } from './systemctl.ts';

const tell = (text: string): void => void io().stderr.write(`${text}\n`);

/**
 * Runs `fill`, which restores or joins a site in `dataDir`. If the Debian package's service runs an empty site there, that one is
 * stopped and set aside first, and runs again unless `fill` leaves a new site.
 */
export async function replacingEmptySite<T>(dataDir: string, fill: () => Promise<T>): Promise<T> {
  const hasSite = (): boolean => existsSync(join(dataDir, 'secrets.json'));
  if (dataDir !== serviceFolder() || !hasSystemd() || !hasSite()) return fill();
  // The new site might not be encrypted.
  const obstacle = findKeyNote(dataDir)
    ? 'it is encrypted'
    : await (await import('./empty-site.ts')).whyNotEmpty(dataDir);
  if (obstacle !== undefined) {
    tell(`The site in ${dataDir} is kept, since ${obstacle}. Only a running, empty site is replaced.`);
    return fill();
  }
  systemctl('stop');
  const { folder, putBack } = await setAside(dataDir).catch((error: unknown) => {
    systemctl('start');
    throw error;
  });
  try {
    return await fill();
  } finally {
    if (hasSite()) tell(`Moved the empty site that was here to ${folder}.`);
    else await putBack().then(() => systemctl('start'));
  }
}
