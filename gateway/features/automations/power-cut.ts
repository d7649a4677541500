import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { uptime } from 'node:os';
import { machineBoot } from '../../../core/base/files/index.ts';
import { lastNtpSyncMs } from '../../../core/base/process/index.ts';
import { type Clock, MINUTE_MS } from '../../../core/base/time/index.ts';
import type { Saved } from './engine.ts';

/*
 * A machine without a real-time clock boots with the last time that it saved, and so is behind by the length of the power cut. That time
 * looks plausible. Its only sign is that the machine seems to have booted at the moment when it went down.
 */

/** Both the automations and the operating system save the time at least once a minute. */
const RESUMED_MS_MAX = 3 * MINUTE_MS;
/** Counts no more of the uptime, since the data may have moved to a machine that has long been running. */
const START_MS_MAX = 30 * MINUTE_MS;
/** NTP sets the clock within this time of a boot, even if the router has to boot too. */
const FIRST_SYNC_MS = 5 * MINUTE_MS;
/** A clock that is wrong by less than this is good enough for a schedule. */
export const SCHEDULE_ERROR_MS_MAX = MINUTE_MS;
const RTC_FILE = '/sys/class/rtc/rtc0/since_epoch';
const TIME_DAEMON_FOLDERS = ['/run/systemd/timesync', '/run/chrony'];

export interface Machine {
  boot: string;
  uptimeMs: number;
  wallMs: number;
  /** Whether Lattice can see if NTP has set the clock. In a container, it cannot. */
  hasTimeDaemon: boolean;
}

export async function thisMachine(clock: Clock): Promise<Machine> {
  const hasTimeDaemon = TIME_DAEMON_FOLDERS.some(existsSync);
  return { boot: await machineBoot(), uptimeMs: uptime() * 1_000, wallMs: clock.wallMs(), hasTimeDaemon };
}

/**
 * How long schedules wait at most for the time to be confirmed: 0 unless the clock may have stood still since the save. A clean stop is
 * usually a reboot, which must not end the schedules of a site without Internet. It may also be a UPS's shutdown, so NTP gets its chance.
 */
export function waitForTimeMs(saved: Saved | undefined, { boot, uptimeMs, wallMs, hasTimeDaemon }: Machine): number {
  if (saved?.isTimeDoubted) return Number.POSITIVE_INFINITY;
  if (!saved?.boot || saved.boot === boot) return 0;
  if (wallMs - Math.min(uptimeMs, START_MS_MAX) - saved.wallMs > RESUMED_MS_MAX) return 0;
  if (!saved.isStopped) return Number.POSITIVE_INFINITY;
  return hasTimeDaemon ? Math.max(0, FIRST_SYNC_MS - uptimeMs) : 0;
}

/** Whether NTP or a real-time clock confirms the mesh time. A real-time clock without a battery starts in 1970 or 2000. */
export async function isConfirmed(mesh: Clock, system: Clock): Promise<boolean> {
  const trueMs =
    (await lastNtpSyncMs()) === undefined
      ? (await readFile(RTC_FILE, 'latin1').then(Number, () => 0)) * 1_000
      : system.wallMs();
  return Math.abs(mesh.wallMs() - trueMs) < SCHEDULE_ERROR_MS_MAX;
}
