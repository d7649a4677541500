import { execFile } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { promisify } from 'node:util';

/** Touched at each synchronization; see systemd-timesyncd.service(8). */
const TIMESYNCD_FILE = '/run/systemd/timesync/synchronized';
const CHRONY_FOLDER = '/run/chrony';
/** Reference id of chrony's `local` directive, which serves the unsynchronized system clock. */
const CHRONY_LOCAL = '7F7F0101';
const CHRONY_TIMEOUT_MS = 2_000;

/** When timesyncd or chrony last confirmed the system clock; undefined if neither has. Never rejects. */
export async function lastNtpSyncMs(): Promise<number | undefined> {
  try {
    if (existsSync(TIMESYNCD_FILE)) return statSync(TIMESYNCD_FILE).mtimeMs;
    if (!existsSync(CHRONY_FOLDER)) return undefined;
    const { stdout } = await promisify(execFile)('chronyc', ['-n', '-c', 'tracking'], { timeout: CHRONY_TIMEOUT_MS });
    return chronySyncMs(stdout);
  } catch {
    return undefined;
  }
}

/** `chronyc -c tracking` has the reference id, address, stratum, reference time and remaining correction first, and the leap status last. */
export function chronySyncMs(tracking: string): number | undefined {
  const fields = tracking.trim().split(',');
  const [id, , , referenceS, correctionS] = fields;
  const isSynchronized = id !== CHRONY_LOCAL && fields.at(-1) !== 'Not synchronised';
  return isSynchronized && Math.abs(Number(correctionS)) < 1 ? Number(referenceS) * 1_000 : undefined;
}
