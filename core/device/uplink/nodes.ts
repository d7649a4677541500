import { join } from 'node:path';
import { messageOf } from '../../base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../base/files/index.ts';
import type { Clock } from '../../base/time/index.ts';
import { KnownNodes } from '../link/index.ts';
import type { DeviceTls } from '../tls/index.ts';
import type { UplinkConfig, UplinkLog } from './config.ts';

export async function openKnownNodes(
  { site, brokers, dataDir }: UplinkConfig,
  deps: { tls: DeviceTls | undefined; clock: Clock; log: UplinkLog; isDiscoveryOn?: () => boolean },
): Promise<KnownNodes> {
  const { tls, clock, log, isDiscoveryOn = () => false } = deps;
  const path = join(dataDir, 'nodes.json');
  return new KnownNodes({
    site,
    brokers,
    tls,
    isDiscoveryOn,
    async search(cas, signal) {
      const { searchSite } = await import('../../net/site-discovery/index.ts');
      const found = await searchSite(cas, clock, signal);
      log.info({ found }, 'searched for the site by mDNS');
      return found;
    },
    saved: await readProtectedFile(path).then(String, () => ''),
    save: (text) =>
      writeProtectedFile(path, text).catch((error: unknown) => {
        log.warn({ path, reason: messageOf(error) }, "could not save the site's addresses");
        throw error;
      }),
  });
}
