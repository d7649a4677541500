import { spawnSync } from 'node:child_process';
import { notifyServiceManager, type ServiceManagerOptions } from '../core/base/process/service-manager.ts';
import { systemClock as clock, HOUR_MS } from '../core/base/time/index.ts';
import type { Parts } from './parts.ts';

/**
 * The watchdog timeout during startup, when a data migration may block the main thread and so stop the pings. Startup may take longer as
 * long as pings continue.
 */
const STARTUP_MS = HOUR_MS;
/**
 * The oldest systemd with which the watchdog is enabled. An older systemd-notify may exit before systemd has attributed its ping to the
 * service, so the ping is lost. See systemd-notify(1).
 */
const SYSTEMD_VERSION_MIN = 246;

interface Systemd extends Pick<ServiceManagerOptions, 'env' | 'notify'> {
  version: () => string;
}

const SYSTEMD: Systemd = {
  env: process.env,
  version: () => String(spawnSync('systemd-notify', ['--version']).stdout),
};

export interface Watchdog {
  /** Call once the node has started. Replaces the long startup timeout with the normal one, and begins to check the store's thread too. */
  watch(parts: Pick<Parts, 'pingStore'>): void;
  stop(): void;
}

/** Pings systemd's watchdog while the node's threads respond. It ignores the disk and the quorum, which no restart brings back. */
export function startWatchdog(warn: (text: string) => void, systemd: Systemd = SYSTEMD): Watchdog {
  const { env, version } = systemd;
  if (env['SYSTEMD_EXEC_PID'] === String(process.pid) && env['WATCHDOG_USEC'] === undefined)
    warn('This service has no watchdog to restart it if it hangs. Repeat `lattice service install` with --force.');
  const isWanted = Number(env['WATCHDOG_USEC']) > 0;
  const isArmed = isWanted && Number(/\d+/.exec(version())?.[0]) >= SYSTEMD_VERSION_MIN;
  if (isWanted && !isArmed) warn(`Restarting a hung node needs systemd ${SYSTEMD_VERSION_MIN} or newer.`);
  const started = Promise.withResolvers<void>();
  let watched: Pick<Parts, 'pingStore'> | undefined;
  const { stop } = notifyServiceManager({
    ...systemd,
    clock,
    // `startup` sends systemd a timeout (WATCHDOG_USEC), which enables the watchdog until the service stops.
    ...(isArmed && { startup: { timeoutMs: STARTUP_MS, done: started.promise } }),
    isWell: () => watched?.pingStore() ?? true,
    onFailed: (reason) => warn(`Cannot notify systemd's watchdog: ${reason}`),
  });
  return {
    watch(parts) {
      watched = parts;
      started.resolve();
    },
    stop,
  };
}
