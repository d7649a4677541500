import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { APP_TRACK } from '../../core/device/updates/index.ts';
import type { ShimConfig } from '../config.ts';
import type { ShimPart } from '../part.ts';
import type { AppDeps } from './deps.ts';
import type { Supervisor } from './supervisor.ts';

export interface AppPart extends ShimPart {
  /** Takes a reading, if the program can. Never rejects. */
  read(): Promise<void>;
  heardSecrets(payload: Uint8Array): void;
}

/** The user's program. Its code is loaded only once the device has one. */
export async function openApp(config: ShimConfig, deps: AppDeps): Promise<AppPart> {
  let part: Supervisor | undefined;
  let isStopped = false;
  const open = async (): Promise<Supervisor> => (await import('./supervisor.ts')).Supervisor.open(config, deps);
  deps.meta.runsApps = deps.file === undefined;
  if (deps.file !== undefined || existsSync(join(config.dataDir, 'app'))) part = await open();
  return {
    get settings() {
      return [APP_TRACK.wanted, ...(part?.program.settingNames ?? [])];
    },
    async apply(desired) {
      if (part === undefined && APP_TRACK.wanted in desired) {
        part = await open();
        if (!isStopped) part.start();
      }
      return isStopped ? [] : (part?.apply(desired) ?? []);
    },
    reported: () => part?.reported() ?? {},
    saved: () => part?.program.saved ?? {},
    linkUp() {
      part?.updater?.linkUp();
      part?.secrets.ask();
    },
    heardSecrets: (payload) => part?.secrets.heard(payload),
    linkDown: () => part?.updater?.linkDown(),
    start: () => part?.start(),
    read: async () => part?.program.read(),
    async stop() {
      isStopped = true;
      await part?.stop();
    },
  };
}
