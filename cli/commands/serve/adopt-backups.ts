import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { configFile } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../clients/eventually.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { POLL_MS, STALL_MS } from './drained.ts';

/** Moves the scheduled backups to this node's gateway, after `lattice serve` has converted a data folder that `lattice up` created. */
export async function adoptBackups(data: string): Promise<void> {
  const { backups, isPaused } = await eventually(() => callSite({ data }, BACKUPS.get), STALL_MS, POLL_MS);
  if (backups === undefined || isPaused) return;
  // Point a default backup folder at this data folder. Otherwise a copied data folder would rotate the original's backups.
  const isDefault =
    basename(backups.folder) === 'backups' && existsSync(configFile(dirname(backups.folder), 'gateway-1'));
  const folder = isDefault ? join(data, 'backups') : backups.folder;
  if (backups.gateway === 'gateway-1' && folder === backups.folder) return;
  await callSite({ data }, BACKUPS.set, { body: { folder } });
}
