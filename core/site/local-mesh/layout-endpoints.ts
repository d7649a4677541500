import { remoteTlsUrl } from '../../net/index.ts';
import { readCas } from '../../net/tls/index.ts';
import { isTrialFolder } from '../trial/index.ts';
import { credentialsOf } from './built-in-users.ts';
import { coordinatorIn } from './coordinators.ts';
import type { Endpoints } from './endpoints.ts';
import { embeddedStores, httpUrlOf, type MeshLayout, type MeshPart, networkOf, usesTls } from './layout.ts';
import { LOOPBACK } from './network.ts';
import type { MeshSecrets } from './secrets.ts';
import { loginLink, siteDirOf } from './secrets.ts';
import { storeEndpointOf } from './store-endpoint.ts';

interface RunningMesh {
  secrets: MeshSecrets;
  dataDir: string;
  pidOf: (id: string) => number;
  /** Each process's bind address, after applying settings.yaml. */
  listenHosts?: ReadonlyMap<string, string | undefined>;
}

/** Builds the endpoints that `lattice up` and `lattice serve` print when ready. A process on another node has the pid 0. */
export function endpointsOf(layout: MeshLayout, { secrets, dataDir, pidOf, listenHosts }: RunningMesh): Endpoints {
  const { site, host, brokers, gateways, store, stores, engines } = layout;
  const coordinator = coordinatorIn(engines);
  const { bindAddress, advertise, deviceHosts } = networkOf(layout);
  const url = (part: Omit<MeshPart, 'id'>): string => httpUrlOf(layout, part);
  const pid = ({ id, remoteHost }: MeshPart): number => (remoteHost === undefined ? pidOf(id) : 0);
  return {
    ready: true,
    brokers: brokers.map((broker) => {
      const { id, port, tlsPort = port, wsPort, metricsPort, remoteHost } = broker;
      const ports = { port, wsPort, ...(layout.tls && { tlsPort }), ...(usesTls(layout, broker) && { usesTls: true }) };
      if (remoteHost !== undefined) return { id, host: remoteHost, isRemote: true, ...ports, pid: 0 };
      const listen = listenHosts?.get(id) ?? bindAddress;
      return { id, host, listen, ...ports, http: url({ remoteHost: LOOPBACK, port: metricsPort }), pid: pidOf(id) };
    }),
    gateways: gateways.map((part) => ({ id: part.id, http: url(part), pid: pid(part) })),
    store: engines?.store
      ? { ...storeEndpointOf(engines.store), pid: 0 }
      : { url: url(stores[0]), db: store.database, pid: pid(stores[0]) },
    ...(coordinator && { [coordinator.driver]: coordinator.entry.endpoints }),
    stores: embeddedStores(layout).map((part) => ({ id: part.id, url: url(part), pid: pid(part) })),
    console: loginLink(remoteTlsUrl(url(layout.console)), secrets),
    listen: bindAddress,
    ...(advertise === undefined ? {} : { advertise }),
    deviceHosts,
    ...(layout.tls && {
      ca: readCas({ ...layout.tls, siteDir: siteDirOf(dataDir) }),
      tlsRequired: layout.tls.required,
    }),
    ...credentialsOf(secrets),
    ...(isTrialFolder(dataDir) && { isTrial: true }),
    site,
    dataDir,
  };
}
