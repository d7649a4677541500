import { spawn } from 'node:child_process';
import { serial } from '../structures/index.ts';
import { type Clock, repeat } from '../time/index.ts';

export interface ServiceManagerOptions {
  /** systemd sets NOTIFY_SOCKET if it expects notifications, and WATCHDOG_USEC if the watchdog is on. */
  env: Readonly<Record<string, string | undefined>>;
  clock: Clock;
  /** Checked before each watchdog ping; without pings systemd restarts the service. */
  isWell: () => boolean;
  onFailed: (reason: string) => void;
  /** Until `done`, the watchdog allows `timeoutMs` between pings, since startup work may block the event loop. */
  startup?: { timeoutMs: number; done: Promise<void> };
  /** Default: runs systemd-notify, since Node has no Unix datagram sockets. */
  notify?: (state: string) => void;
}

/** Sends READY to systemd, then watchdog pings while healthy. See sd_notify(3), sd_watchdog_enabled(3). */
export function notifyServiceManager(options: ServiceManagerOptions): { stop(): void } {
  const { env, clock, isWell, onFailed, startup } = options;
  if (env['NOTIFY_SOCKET'] === undefined) return { stop() {} };
  const notify =
    options.notify ??
    ((state: string) => void systemdNotify(state, onFailed).catch((error) => onFailed(String(error))));
  notify('READY=1');
  const watchdogMs = Number(env['WATCHDOG_USEC']) / 1_000;
  if (!(watchdogMs > 0)) return { stop() {} };
  if (startup !== undefined) {
    notify(`WATCHDOG_USEC=${Math.max(startup.timeoutMs, watchdogMs) * 1_000}`);
    void startup.done.then(() => notify(`WATCHDOG_USEC=${env['WATCHDOG_USEC']}`));
  }
  // Three pings per timeout, so that one late ping is harmless.
  const timer = repeat(clock, watchdogMs / 3, () => {
    if (isWell()) notify('WATCHDOG=1');
  });
  return { stop: () => timer.cancel() };
}

/** Returns a function that sets the status text shown by `systemctl status`. firmware-shim/flash/card/status.sh reads that text too. */
export function statusReporter({
  env,
  onFailed,
}: Pick<ServiceManagerOptions, 'env' | 'onFailed'>): (text: string) => void {
  let latest = '';
  let sent = '';
  const sending = serial();
  return (text) => {
    if (env['NOTIFY_SOCKET'] === undefined) return;
    latest = text.replaceAll('\n', ' ');
    // One process at a time, so that an older status cannot overtake a newer one.
    void sending(async () => {
      if (sent === latest) return;
      sent = latest;
      await systemdNotify(`STATUS=${sent}`, onFailed);
    });
  };
}

/** Runs systemd-notify, and reports its failure to `onFailed`. Rejects instead if `spawn` throws, as it does when out of memory. */
async function systemdNotify(state: string, onFailed: (reason: string) => void): Promise<void> {
  const child = spawn('systemd-notify', [state], { stdio: 'ignore' });
  child.on('error', (error) => onFailed(error.message));
  child.on('exit', (code) => code && onFailed(`systemd-notify exited with ${code}.`));
  return new Promise((resolve) => child.on('close', () => resolve()));
}
