import type { StoreConfig } from '../../core/clients/store-client/index.ts';
import { type InputsConfig, withoutSource } from '../../core/inputs/index.ts';
import { hostPort } from '../../core/net/index.ts';
import { readCas, type TlsConfig } from '../../core/net/tls/index.ts';
import { brokerUrlFor } from '../../core/net/tls-urls.ts';
import {
  consoleOrigin,
  loadEndpoints,
  type SiteDescription,
  siteDescriptionSchema,
  storeEndpointOf,
} from '../../core/site/local-mesh/index.ts';
import type { AdminConfig } from './config.ts';

/** The part of a gateway's configuration that any reader may learn, apart from the store's credentials. */
interface Described {
  id: string;
  site: string;
  store: StoreConfig;
  inputs: InputsConfig;
  tls?: TlsConfig | undefined;
  timeZone?: string | undefined;
  trustedAccounts: string[];
}

/** The site's addresses, from mesh.json or a hand-written configuration. The schema strips mesh.json's credentials. */
export function describeSite(
  { id, site, store, inputs, tls, timeZone, trustedAccounts }: Described,
  admin: AdminConfig,
  hasLeader: boolean,
): SiteDescription {
  const isTls = ({ host, port }: AdminConfig['brokers'][number]): boolean =>
    brokerUrlFor(tls, `mqtt://${hostPort(host, port)}`).startsWith('mqtts:');
  const parts =
    admin.meshDir === undefined
      ? {
          site,
          brokers: admin.brokers.map((broker) => ({ ...broker, wsPort: 0, ...(isTls(broker) && { usesTls: true }) })),
          ...(tls?.caFile && { ca: readCas(tls), tlsRequired: tls.required }),
          gateways: admin.gateways,
          store: storeEndpointOf(store),
          stores: store.group?.members.map(({ name, url }) => ({ id: name, url })),
        }
      : loadEndpoints(admin.meshDir);
  return siteDescriptionSchema.parse({
    ...parts,
    consoleUrl: 'console' in parts ? consoleOrigin(parts) : undefined,
    settings: { inputs: { ...inputs, rules: inputs.rules.map(withoutSource) }, gateway: { timeZone, trustedAccounts } },
    gateway: id,
    hasLeader,
  });
}
