import { join } from 'node:path';
import type { Logger } from 'pino';
import type { DeviceLogin } from '../../core/device/link/index.ts';
import type { DeviceTls } from '../../core/device/tls/index.ts';
import { Updater } from '../../core/device/updates/index.ts';
import { codeOf, messageOf } from '../../core/errors/index.ts';
import { checkJsonVersion } from '../../core/files/index.ts';
import type { Random } from '../../core/random/index.ts';
import { type Clock, systemClock } from '../../core/time/index.ts';
import type { ShimConfig } from '../config.ts';
import { asItRuns, isRelease, launchRelease } from './launch.ts';
import { ReleaseFolder } from './release-folder.ts';

export { startAgain } from './launch.ts';

type UpdatesConfig = Pick<ShimConfig, 'updates' | 'dataDir' | 'device'>;

export interface ShimUpdatesDeps {
  account: DeviceLogin;
  tls?: DeviceTls | undefined;
  acknowledged: () => number;
  onChange: () => void;
  /** Ends the shim, so that the release that is to run begins. Left out: nobody would begin it, and there are no updates. */
  restart: (() => void) | undefined;
  clock: Clock;
  random: Random;
  log: Logger;
}

/** The updates of a shim; undefined when it is configured to have none. */
export async function openShimUpdates(config: UpdatesConfig, deps: ShimUpdatesDeps): Promise<Updater | undefined> {
  const { updates, device } = config;
  const { restart, log, ...rest } = deps;
  if (updates === undefined || restart === undefined) return undefined;
  const folder = folderOf(config, log);
  return Updater.open({
    ...rest,
    program: updates.program,
    trustedKeys: () => deps.account.releaseKeys,
    gate: updates,
    restart,
    device,
    store: {
      load: async () => asItRuns(await folder.load()),
      save: (state) => folder.save(state),
      begin: (slot, chunks) => folder.begin(slot, chunks),
    },
    onFault: (error) => log.warn({ code: codeOf(error), reason: messageOf(error) }, 'update delayed'),
  });
}

/** Starts the release that is to run. Resolves with undefined when this program is to run itself, else with an exit code. */
export async function launch(config: UpdatesConfig, args: readonly string[], log: Logger): Promise<number | undefined> {
  const { updates } = config;
  if (updates === undefined || isRelease()) return undefined;
  // Only this file: the rest of the data folder is for the release to check, which may be newer than this program.
  await checkJsonVersion(join(config.dataDir, 'releases', 'state.json'));
  return launchRelease({
    folder: folderOf(config, log),
    args,
    clock: systemClock,
    // What is on trial gives up by itself; this is for one that cannot.
    trialMsMax: 2 * updates.withinMs,
    onFault: (error) => log.warn({ code: codeOf(error), reason: messageOf(error) }, 'release management failed'),
  });
}

function folderOf({ dataDir }: UpdatesConfig, log: Logger): ReleaseFolder {
  return new ReleaseFolder({
    directory: join(dataDir, 'releases'),
    onDamaged: (reason) => log.error({ reason }, 'could not determine which release to run'),
  });
}
