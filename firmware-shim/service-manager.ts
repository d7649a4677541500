import { spawn } from 'node:child_process';
import { type Clock, repeat } from '../core/time/index.ts';

export interface ServiceManagerOptions {
  /** NOTIFY_SOCKET is there when systemd wants to be told, WATCHDOG_USEC when it kills a service that is silent for so long. */
  env: Readonly<Record<string, string | undefined>>;
  clock: Clock;
  /** Asked before each sign of life; without one the service is started again. */
  isWell: () => boolean;
  onFailed: (reason: string) => void;
  /** Default: the program systemd-notify, since Node has no Unix datagrams. */
  notify?: (state: string) => void;
}

/** Tells systemd that the service is ready, and then again and again that it is well. See sd_notify(3), sd_watchdog_enabled(3). */
export function tellServiceManager(options: ServiceManagerOptions): { stop(): void } {
  const { env, clock, isWell, onFailed } = options;
  if (env['NOTIFY_SOCKET'] === undefined) return { stop() {} };
  const notify = options.notify ?? ((state: string) => void systemdNotify(state, onFailed));
  notify('READY=1');
  const watchdogMs = Number(env['WATCHDOG_USEC']) / 1_000;
  if (!(watchdogMs > 0)) return { stop() {} };
  // Thrice in the time that is allowed, so that one that comes late costs nothing.
  const timer = repeat(clock, watchdogMs / 3, () => {
    if (isWell()) notify('WATCHDOG=1');
  });
  return { stop: () => timer.cancel() };
}

/** Returns a function that sets the text shown by `systemctl status`, which flash/card/status.sh also reads. */
export function statusReporter({
  env,
  onFailed,
}: Pick<ServiceManagerOptions, 'env' | 'onFailed'>): (text: string) => void {
  let latest = '';
  let sent = '';
  let sending = Promise.resolve();
  return (text) => {
    if (env['NOTIFY_SOCKET'] === undefined) return;
    latest = text.replaceAll('\n', ' ');
    // One process at a time, so that an older status cannot overtake a newer one.
    sending = sending.then(async () => {
      if (sent === latest) return;
      sent = latest;
      await systemdNotify(`STATUS=${sent}`, onFailed);
    });
  };
}

function systemdNotify(state: string, onFailed: (reason: string) => void): Promise<void> {
  const child = spawn('systemd-notify', [state], { stdio: 'ignore' });
  child.on('error', (error) => onFailed(error.message));
  child.on('exit', (code) => code && onFailed(`systemd-notify exited with ${code}.`));
  return new Promise((resolve) => child.on('close', () => resolve()));
}
