import { z } from 'zod';
import { outputOf } from '../../clients/store-client/index.ts';
import { bracketed, hostOf, isLoopback, isWildcard, tlsUrl } from '../../net/index.ts';
import { anyJson } from '../../protocol/index.ts';
import { type Endpoints, endpointsSchema, hasCertificates } from './endpoints.ts';

const { brokers, gateways, store, stores } = endpointsSchema.shape;

/** The addresses of a site, without its secrets. A loopback host stands for the machine that sent the description. */
export const siteDescriptionSchema = endpointsSchema
  .pick({
    site: true,
    deviceHosts: true,
    floatingAddress: true,
    dhcp: true,
    advertise: true,
    nodes: true,
    ca: true,
    tlsRequired: true,
    etcd: true,
    zookeeper: true,
  })
  .extend({
    brokers: z.array(brokers.element.omit({ pid: true, http: true })),
    gateways: z.array(gateways.element.omit({ pid: true })),
    store: store.omit({ pid: true }),
    stores: z.array(stores.unwrap().element.omit({ pid: true })).optional(),
    /** The sections of settings.yaml that commands need to decode readings as the site does. */
    settings: z.object({
      inputs: z.record(z.string(), anyJson).optional().describe('As in settings.yaml.'),
      gateway: z
        .object({ timeZone: z.string().optional(), trustedAccounts: z.array(z.string()).optional() })
        .optional(),
    }),
    gateway: z.string(),
    /** The console's address for a browser on another machine. A hand-written site has none. */
    consoleUrl: z.string().optional(),
    /** Without a leader, the node list may be stale. */
    hasLeader: z.boolean(),
  });
export type SiteDescription = z.infer<typeof siteDescriptionSchema>;

/** The endpoints for a client that fetched the description from `url`. That machine's servers come first, since it is online. */
export function remoteEndpoints(
  description: SiteDescription,
  url: string,
  local: Pick<Endpoints, 'username' | 'password' | 'dataDir'>,
): Endpoints {
  const peer = hostOf(url);
  const hostFor = (host: string): string => (isLoopback(host) || isWildcard(host) ? peer : host);
  // The URLs of a hand-written site are used unchanged.
  const isTls = url.startsWith('https:') && hasCertificates(description);
  const urlFor = (text: string, isOwn = true): string => {
    const { href } = Object.assign(new URL(text), { hostname: bracketed(hostFor(hostOf(text))) });
    return (isTls && isOwn ? tlsUrl(href) : href).replace(/\/$/, '');
  };
  const located = (part: { url: string }) => ({ ...part, url: urlFor(part.url), pid: 0 });
  const { store } = description;
  const others = description.gateways.filter(({ id }) => id !== description.gateway);
  return endpointsSchema.parse({
    ...description,
    ...local,
    ready: true,
    console: '',
    brokers: description.brokers
      .map((broker) => ({ ...broker, host: hostFor(broker.host), ...(isTls && { usesTls: true }), pid: 0 }))
      .toSorted((a, b) => Number(b.host === peer) - Number(a.host === peer)),
    gateways: [
      { id: description.gateway, http: url, pid: 0 },
      ...others.map(({ id, http }) => ({ id, http: urlFor(http), pid: 0 })),
    ],
    store: {
      ...store,
      url: urlFor(store.url, outputOf(store).isEmbedded === true),
      ...(store.queryUrl !== undefined && { queryUrl: urlFor(store.queryUrl, false) }),
      pid: 0,
    },
    stores: description.stores?.map(located),
    nodes: description.nodes?.map(located),
  });
}
