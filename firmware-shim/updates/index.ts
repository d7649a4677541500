import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { checkJsonVersion } from '../../core/base/files/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { type Clock, systemClock } from '../../core/base/time/index.ts';
import type { DeviceLogin, KnownNodes } from '../../core/device/link/index.ts';
import type { DeviceTls } from '../../core/device/tls/index.ts';
import { Updater, type UpdaterOptions } from '../../core/device/updates/index.ts';
import { hostOf, portOf } from '../../core/net/index.ts';
import type { ShimConfig } from '../config.ts';
import { effectiveState, followLauncher, isRelease, launchRelease } from './launch.ts';
import { ReleaseFolder } from './release-folder.ts';

export { STABLE_MS, startAgain, started } from './launch.ts';
export { ReleaseFolder } from './release-folder.ts';

type UpdatesConfig = Pick<ShimConfig, 'updates' | 'dataDir' | 'device' | 'brokers'>;

/**
 * Limits on how long a release may go without a heartbeat before it counts as hung. `max` leaves time to stop the release within the
 * service's start timeout of 90 s.
 */
const SILENT_MS = { min: 10_000, max: 70_000 };
const PROBE_TIMEOUT_MS = 3_000;

export interface ShimUpdatesDeps {
  account: DeviceLogin;
  nodes?: KnownNodes;
  tls?: DeviceTls | undefined;
  acknowledged: () => number;
  onChange: () => void;
  /** Exits so that the selected release can start. Without it, updates are off. */
  restart: (() => void) | undefined;
  clock: Clock;
  random: Random;
  log: Logger;
}

/** Undefined if updates are off. */
export async function openShimUpdates(config: UpdatesConfig, deps: ShimUpdatesDeps): Promise<Updater | undefined> {
  const { updates } = config;
  const { restart, log } = deps;
  if (updates === undefined || restart === undefined) return undefined;
  const folder = folderOf(config, log);
  return Updater.open({
    ...updaterOptions(config, deps),
    program: updates.program,
    gate: updates,
    restart,
    store: {
      load: async () => effectiveState(await folder.load()),
      save: (state) => folder.save(state),
      begin: (slot, chunks) => folder.begin(slot, chunks),
    },
  });
}

/** What the updaters of the shim and of the user's program have in common. */
export function updaterOptions(
  { device, brokers }: UpdatesConfig,
  { log, ...rest }: ShimUpdatesDeps,
): Omit<UpdaterOptions, 'program' | 'store' | 'restart'> {
  return {
    ...rest,
    device,
    trustedKeys: () => rest.account.releaseKeys,
    hasBroker: () => Promise.any(brokers.concat(rest.nodes?.last?.url ?? []).map(probe)).catch(() => false),
    onFault: (error) => log.warn({ code: codeOf(error), reason: messageOf(error) }, 'update delayed'),
  };
}

/** Starts the selected release. Resolves with its exit code, or undefined if this program should keep running. */
export async function launch(config: UpdatesConfig, args: readonly string[], log: Logger): Promise<number | undefined> {
  const { updates } = config;
  if (isRelease()) followLauncher();
  if (updates === undefined || isRelease()) return undefined;
  // Checks only this file: the release, which may be newer, checks the rest of the data folder.
  await checkJsonVersion(join(config.dataDir, 'releases', 'state.json'));
  return launchRelease({
    folder: folderOf(config, log),
    bufferDirectory: join(config.dataDir, 'readings'),
    args,
    clock: systemClock,
    // Stops a release that is still on trial after twice its deadline, in case it fails to roll itself back.
    trialMsMax: 2 * updates.withinMs,
    silentMsMax: Math.min(SILENT_MS.max, Math.max(SILENT_MS.min, 2 * updates.withinMs)),
    onFault: (error) => log.warn({ code: codeOf(error), reason: messageOf(error) }, 'release management failed'),
  });
}

/** Rejects unless the broker accepts a TCP connection. */
async function probe(broker: string): Promise<true> {
  const socket = connect(Number(portOf(broker)), hostOf(broker));
  await once(socket, 'connect', { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).finally(() => socket.destroy());
  return true;
}

function folderOf({ dataDir }: UpdatesConfig, log: Logger): ReleaseFolder {
  return new ReleaseFolder({
    directory: join(dataDir, 'releases'),
    onDamaged: (reason) => log.error({ reason }, 'could not determine which release to run'),
  });
}
