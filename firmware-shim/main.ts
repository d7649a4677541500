import pino from 'pino';
import { escapeControls } from '../core/base/command/terminal.ts';
import { loadConfig } from '../core/base/config/index.ts';
import { LatticeError } from '../core/base/errors/index.ts';
import { awaitStart, hostService } from '../core/base/process/index.ts';
import { notifyServiceManager, statusReporter } from '../core/base/process/service-manager.ts';
import { systemClock } from '../core/base/time/index.ts';
import { allowSlowLinks } from '../core/net/index.ts';
import { LogRing } from './commands/index.ts';
import { type ShimConfig, shimConfigSchema } from './config.ts';
import { withEnrolment } from './enrolment/index.ts';
import type { HeldLines } from './gpio/index.ts';
import { printOnce } from './once.ts';
import type { OpenPart } from './part.ts';
import { startShim } from './shim.ts';
import { launch, startAgain } from './updates/index.ts';

export interface RunShimOptions {
  /** YAML; see shimConfigSchema. Optional with `once`. */
  configFile?: string | undefined;
  sysfsRoot?: string | undefined;
  /** Prints one reading as JSON and exits, without storing or sending it. */
  once?: boolean | undefined;
  json?: boolean | undefined;
  /** The file of a program to run instead of a deployed one. */
  app?: string | undefined;
  /** Run as root: writes the sensors that this file requests to config.txt in the working folder, and exits. */
  writeSensors?: string | undefined;
}

/**
 * Runs the shim until a signal or the parent's exit. Resolves with exit code 0, or 1 if `once` found no sensor. Throws USAGE,
 * CONFIG_UNREADABLE, CONFIG_INVALID, DATA_LOCKED and others.
 */
export async function runShim(options: RunShimOptions = {}): Promise<number> {
  if (options.writeSensors !== undefined)
    return (await import('./setup/boot-config.ts')).writeSensors(options.writeSensors, 'config.txt');
  allowSlowLinks();
  const file = options.configFile === undefined ? undefined : loadConfig(options.configFile, shimConfigSchema);
  if (options.once) return printOnce(options.sysfsRoot ?? file?.sysfsRoot ?? '/', file);
  if (file === undefined) throw new LatticeError('USAGE', 'The shim needs --config FILE, or --once.');
  const { config, parts } = await withEnrolment({ ...file, sysfsRoot: options.sysfsRoot ?? file.sysfsRoot });
  const { device, site, socketPath } = config;
  const ring = new LogRing();
  const destinations = pino.multistream([{ stream: pino.destination(1) }, { stream: ring }]);
  const log = pino({ base: { part: 'shim', device, site }, hooks: { streamWrite: escapeControls } }, destinations);
  await awaitStart();
  const launched = await launch(
    config,
    [
      `--config=${options.configFile}`,
      ...(options.app === undefined ? [] : [`--app=${options.app}`]),
      ...(options.sysfsRoot === undefined ? [] : [`--sysfs-root=${options.sysfsRoot}`]),
    ],
    log,
  );
  if (launched !== undefined) return launched;
  // Ignores repeated signals during shutdown: a release on trial also gets one from its supervisor, which must not kill it.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => {});
  const restart = Promise.withResolvers<void>();
  let isToRestart = false;
  const onFailed = (reason: string): void => log.warn({ reason }, 'could not notify systemd');
  const exitCode = await hostService(async () => {
    const onStatus = statusReporter({ env: process.env, onFailed });
    const onRestart = (): void => {
      isToRestart = true;
      restart.resolve();
    };
    const start = (changed: ShimConfig, more: OpenPart[], heldLines?: HeldLines) =>
      startShim(changed, {
        log,
        parts: [...parts, ...more],
        heldLines,
        app: options.app,
        onStatus,
        recentLog: (linesMax) => ring.last(linesMax),
        restart: onRestart,
      });
    const setup = config.updates && (await import('./setup/index.ts'));
    const deps = { start, restart: onRestart, log, clock: systemClock };
    const shim = await (setup ? setup.startWithSetup(config, deps) : start(config, []));
    log.info({ sensors: shim.sensors, socketPath }, 'shim started');
    const manager = notifyServiceManager({
      env: process.env,
      clock: systemClock,
      isWell: () => shim.isWell(),
      onFailed,
    });
    return {
      detail: { device, sensors: shim.sensors, ...(socketPath === undefined ? {} : { socketPath }) },
      stop: async () => {
        manager.stop();
        await shim.stop();
        log.info(shim.counts(), 'shim exited');
      },
      ended: restart.promise,
    };
  });
  if (isToRestart) startAgain();
  return exitCode;
}
