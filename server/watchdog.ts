import { notifyServiceManager } from '../core/process/service-manager.ts';
import { systemClock as clock } from '../core/time/index.ts';
import type { Parts } from './parts.ts';

/** The longest that a migration may block the main thread. A start that does not block it has no limit. */
const STARTUP_MS = 3_600_000;

export interface Watchdog {
  /** Ends the startup allowance, and watches the store's thread too. */
  watch(parts: Parts): void;
  stop(): void;
}

/** Pings systemd's watchdog while the node's threads respond. It ignores the disk and the quorum, which no restart brings back. */
export function startWatchdog(warn: (text: string) => void): Watchdog {
  const { env, pid } = process;
  if (env['SYSTEMD_EXEC_PID'] === String(pid) && env['WATCHDOG_USEC'] === undefined)
    warn('This service has no watchdog to restart it if it hangs. Repeat `lattice service install` with --force.');
  const started = Promise.withResolvers<void>();
  let watched: Parts | undefined;
  const { stop } = notifyServiceManager({
    env,
    clock,
    startup: { timeoutMs: STARTUP_MS, done: started.promise },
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
