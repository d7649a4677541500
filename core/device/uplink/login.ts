import { join } from 'node:path';
import { derivedPassword } from '../../auth/index.ts';
import { errnoOf, messageOf } from '../../base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../base/files/index.ts';
import { siteArtifactKey } from '../artifacts/index.ts';
import { DeviceLogin, type SavedLogin, savedLoginSchema } from '../link/index.ts';
import type { UplinkConfig, UplinkLog } from './config.ts';

/** The configured login, or its replacement after a site key rotation. */
export async function openShimLogin(
  config: Pick<UplinkConfig, 'device' | 'username' | 'password' | 'siteKey' | 'updates' | 'dataDir'>,
  log: UplinkLog,
): Promise<DeviceLogin> {
  const { device, username, password, siteKey, updates } = config;
  const path = join(config.dataDir, 'login.json');
  let saved: SavedLogin | undefined;
  try {
    saved = savedLoginSchema.parse(JSON.parse(String(await readProtectedFile(path))));
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') log.error({ path }, 'could not read the saved password; using the configured one');
  }
  return new DeviceLogin({
    ...(siteKey === undefined
      ? { username, password }
      : { username: device, password: derivedPassword(siteKey, 'device', device) }),
    releaseKeys: [...(siteKey === undefined ? [] : [siteArtifactKey(siteKey).publicKey]), ...(updates?.keys ?? [])],
    saved,
    async save(login) {
      await writeProtectedFile(path, JSON.stringify({ version: 1, ...login })).catch((error: unknown) => {
        log.error({ path, reason: messageOf(error) }, 'could not save the new credentials; keeping the old ones');
        throw error;
      });
      log.info({}, 'the site key was rotated; saved the new credentials');
    },
  });
}
