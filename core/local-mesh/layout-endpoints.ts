import { credentialsOf } from './built-in-users.ts';
import type { Endpoints } from './endpoints.ts';
import { addressOf, type MeshLayout, type MeshPart, networkOf } from './layout.ts';
import { LOOPBACK } from './network.ts';
import type { MeshSecrets } from './secrets.ts';

interface RunningMesh {
  secrets: MeshSecrets;
  dataDir: string;
  pidOf: (id: string) => number;
  /** The address that each part is bound to, after settings.yaml. */
  listenHosts?: ReadonlyMap<string, string | undefined>;
}

/** The ready line of `up` and `serve`. A part on another node has the pid 0. */
export function endpointsOf(layout: MeshLayout, { secrets, dataDir, pidOf, listenHosts }: RunningMesh): Endpoints {
  const { site, host, brokers, gateways, store, stores } = layout;
  const { bindAddress, advertise, deviceHosts } = networkOf(layout);
  const url = (part: Omit<MeshPart, 'id'>): string => `http://${addressOf(layout, part)}`;
  const pid = ({ id, remoteHost }: MeshPart): number => (remoteHost === undefined ? pidOf(id) : 0);
  return {
    ready: true,
    brokers: brokers.map(({ id, port, wsPort, metricsPort, remoteHost }) => {
      if (remoteHost !== undefined) return { id, host: remoteHost, isRemote: true, port, wsPort, pid: 0 };
      const listen = listenHosts?.get(id) ?? bindAddress;
      return { id, host, listen, port, wsPort, http: `http://${LOOPBACK}:${metricsPort}`, pid: pidOf(id) };
    }),
    gateways: gateways.map((part) => ({ id: part.id, http: url(part), pid: pid(part) })),
    store: { url: url(stores[0]), db: store.database, pid: pid(stores[0]) },
    stores: stores.map((part) => ({ id: part.id, url: url(part), pid: pid(part) })),
    console: `${url(layout.console)}/?token=${secrets.consoleToken}`,
    listen: bindAddress,
    ...(advertise === undefined ? {} : { advertise }),
    deviceHosts,
    ...credentialsOf(secrets),
    site,
    dataDir,
  };
}
