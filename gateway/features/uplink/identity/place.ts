import { hash, randomUUID } from 'node:crypto';
import { readFile, readlink, realpath } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { machineBoot } from '../../../../core/base/files/index.ts';
import type { Claim, Identity } from '../../../../core/hub/claim.ts';
import type { Plan } from '../history/reconciler.ts';

/** Files that identify the machine. /etc/machine-id is not enough, since a cloned SD card has it too; a board's serial number differs. */
const MACHINE_FILES = [
  '/etc/machine-id',
  '/sys/firmware/devicetree/base/serial-number',
  '/sys/class/dmi/id/product_uuid',
];

/** Identifies where a gateway runs. `salt` keeps the hashes from identifying the machine to anyone else. */
export async function placeOf(dataDir: string, salt: string): Promise<Pick<Claim, 'place' | 'lock'>> {
  const folder = await realpath(dataDir);
  const digest = (parts: string[]): string => hash('sha256', JSON.stringify([salt, folder, parts])).slice(0, 16);
  const files = [...MACHINE_FILES, join(dataDir, 'restored')];
  // The PID namespace distinguishes containers, which share a boot id and may mount different folders at the same path.
  const container = await readlink('/proc/self/ns/pid').catch(() => '');
  return {
    place: digest(await Promise.all(files.map((file) => readFile(file, 'latin1').catch(() => '')))),
    lock: digest([(await machineBoot()) || randomUUID(), hostname(), container]),
  };
}

/**
 * Builds the identity of a site that has saved none. The installation id is that of its first enrolment. A backup without an identity has no
 * position from which the hub could detect its restore, so `gaps` reports the lost period: from the backup's last comparison with the
 * hub until the restore.
 */
export async function firstIdentityOf(dataDir: string, enrolment: string, plan: Plan | undefined): Promise<Identity> {
  const restoredMs = await readFile(join(dataDir, 'restored'), 'utf8').then(Number, () => 0);
  const isRestored = plan !== undefined && plan.comparedMs < restoredMs;
  return { installation: plan?.id ?? enrolment, gaps: isRestored ? [[plan.comparedMs, restoredMs]] : [] };
}
