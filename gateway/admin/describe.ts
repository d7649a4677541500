import { loadEndpoints, type SiteDescription, siteDescriptionSchema } from '../../core/local-mesh/index.ts';
import type { StoreConfig } from '../../core/store-client/index.ts';
import type { AdminConfig } from './config.ts';

/** The part of a gateway's configuration that any reader may learn, apart from the store's credentials. */
interface Described {
  id: string;
  site: string;
  store: StoreConfig;
  inputs: unknown;
  timeZone?: string | undefined;
  trustedAccounts: string[];
}

/** The site's addresses, from mesh.json or a hand-written configuration. The schema strips mesh.json's credentials. */
export function describeSite(
  { id, site, store, inputs, timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone, trustedAccounts }: Described,
  admin: AdminConfig,
  hasLeader: boolean,
): SiteDescription {
  const parts =
    admin.meshDir === undefined
      ? {
          site,
          brokers: admin.brokers.map((broker) => ({ ...broker, wsPort: 0 })),
          gateways: admin.gateways,
          store: { url: Object.assign(new URL(store.url), { username: '', password: '' }).href, db: store.database },
          stores: store.group?.members.map(({ name, url }) => ({ id: name, url })),
        }
      : loadEndpoints(admin.meshDir);
  return siteDescriptionSchema.parse({
    ...parts,
    settings: { inputs, gateway: { timeZone, trustedAccounts } },
    gateway: id,
    hasLeader,
  });
}
