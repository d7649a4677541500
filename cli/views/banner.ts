import { X509Certificate } from 'node:crypto';
import { LOGIN_LINK_LIMIT } from '../../core/auth/index.ts';
import { io } from '../../core/base/command/io.ts';
import { pasteableCommand } from '../../core/base/command/pasteable-command.ts';
import { shellQuote } from '../../core/base/command/shell-quote.ts';
import { readMirrored } from '../../core/base/files/index.ts';
import { serviceFolder } from '../../core/base/files/service-folder.ts';
import { outputOf } from '../../core/clients/store-client/index.ts';
import { hostOf, hostPort, isLoopback, remoteTlsUrl, withHost } from '../../core/net/index.ts';
import { serverFile } from '../../core/net/tls/index.ts';
import {
  consoleOrigin,
  coordinatorIn,
  deviceBrokerUrls,
  type Endpoints,
  readSettings,
  siteDirOf,
  storeTitle,
} from '../../core/site/local-mesh/index.ts';
import { TRIAL_NOTICE } from '../../core/site/trial/index.ts';

const INDENT = `\n${' '.repeat(15)}`;

/** Whether standard output may end up in a log. That of a container's main process does, even if it is a terminal. */
export const isOutputLogged = (): boolean => !io().stdout.isTTY || process.ppid <= 1;

/** The text that `serve` and `up --no-demo` print when the mesh is ready, with the addresses that other machines use. */
export function banner(all: Endpoints, { isService = false, hasSecrets = !isOutputLogged() } = {}): string {
  const command = pasteableCommand(all.dataDir);
  const endpoints = atFloatingAddress(all);
  const { brokers, store, stores = [store], username, password, site, dataDir, nodes } = endpoints;
  const isTls = endpoints.tlsRequired === true;
  const host = endpoints.deviceHosts?.[0] ?? '127.0.0.1';
  const ca = isTls || !isLoopback(host) ? ' --cafile ca.pem' : '';
  // Substitutes the public host in this machine's URLs. Components on other nodes already have their public address.
  const shown = (url: string): string => {
    const own = hostOf(url);
    return remoteTlsUrl(nodes === undefined || isLoopback(own) || own === endpoints.listen ? withHost(url, host) : url);
  };
  const { isEmbedded } = outputOf(store);
  const coordinator = coordinatorIn(endpoints);
  const storeLine = isEmbedded
    ? `${stores.map(({ url }) => shown(url)).join('   ')}   (InfluxDB 1.x API, database ${store.db})`
    : `${storeTitle(store)}   (database ${store.db}${store.queryUrl ? `, queried at ${store.queryUrl}` : ''})`;
  return `
  Lattice is running${nodes ? ` as ${nodes[0]?.name}` : ''}.${all.isTrial ? `\n  ${TRIAL_NOTICE}` : ''}

${loginText(all, hasSecrets)}
  MQTT         ${deviceBrokerUrls(endpoints).join('   ')}
  WebSocket    ${brokers.map((each) => `${isTls ? 'wss' : 'ws'}://${hostPort(each.isRemote ? each.host : host, each.wsPort)}`).join('   ')}
  Store        ${storeLine}${coordinator ? `\n  ${coordinator.title.padEnd(13)}${coordinator.entry.join('   ')}` : ''}
  TLS          ${tlsLines(endpoints, host, command).join(INDENT)}
  Data         ${dataDir}   (${isService ? 'log: sudo journalctl -u lattice' : `logs ${nodes ? 'go to standard error' : 'are in logs/'}`})
  Network      ${networkLines(all, command).join(INDENT)}

  Add device:  ${command('device add NAME')}${nodes ? `\n  Add node:    ${command('token create')}` : ''}
  Subscribe:   ${command('sub')}
               mosquitto_sub -h ${host} -p ${brokers[0]?.port}${ca} -u ${shellQuote(username)} -P ${hasSecrets ? shellQuote(password) : 'PASSWORD'} -t '$readings/${site}/+' -v
  Check:       ${command('status')}     ${command('doctor')}
  Stop:        ${isService ? 'sudo systemctl stop lattice' : 'Ctrl-C'}
`;
}

/** The banner's lines about the console and the built-in users. */
export function loginText(endpoints: Endpoints, hasSecrets = true): string {
  const { username, password, reader, store, dataDir } = endpoints;
  const command = pasteableCommand(dataDir);
  const lines = [
    hasSecrets
      ? `The link ${LOGIN_LINK_LIMIT}. For a new one: ${command('credentials')}`
      : `For a login link and the passwords, run on this machine or in its container: ${command('credentials')}`,
    ...certificateLines(endpoints),
  ];
  const head = `  Console      ${[consoleAddress(endpoints, hasSecrets), ...lines].join(INDENT)}`;
  if (!hasSecrets) return head;
  return `${head}
  Username     ${username}
  Password     ${password}
  Read only    ${reader ? `${reader.username} / ${reader.password}` : command('user add NAME')}   (for ${outputOf(store).isEmbedded ? 'Grafana and other dashboards' : 'the console and MQTT'})`;
}

export const consoleAddress = (endpoints: Endpoints, hasSecrets: boolean): string =>
  `${consoleOrigin(endpoints)}/${hasSecrets ? new URL(endpoints.console).search : ''}`;

/** Explains a browser's warning. It shows the node's certificate first, and `lattice login` shows the CA's. */
function certificateLines(endpoints: Endpoints): string[] {
  const { ca } = endpoints;
  if (ca === undefined || !consoleOrigin(endpoints)?.startsWith('https:')) return [];
  const server = serverFingerprint(endpoints);
  return [
    "A browser warns until it trusts this site's own CA. Go on if it shows one of these SHA-256 fingerprints:",
    ...(server ? [`Certificate  ${server}`] : []),
    `CA           ${new X509Certificate(ca).fingerprint256}`,
  ];
}

/** Undefined if a browser may get the user's own certificate instead, or if the file is unreadable. */
export function serverFingerprint({ dataDir }: Endpoints): string | undefined {
  try {
    if (readSettings(dataDir).tls?.certFile) return undefined;
    return new X509Certificate(readMirrored(serverFile(siteDirOf(dataDir)))).fingerprint256;
  } catch {
    return undefined;
  }
}

/** With a floating address, the banner shows the site as one machine at that address. */
function atFloatingAddress({ floatingAddress, ...all }: Endpoints): Endpoints {
  if (floatingAddress === undefined) return all;
  return {
    ...all,
    deviceHosts: [floatingAddress],
    brokers: all.brokers.slice(0, 1).map((broker) => ({ ...broker, isRemote: false })),
    stores: all.stores?.slice(0, 1).map((store) => ({ ...store, url: withHost(store.url, floatingAddress) })),
  };
}

function tlsLines({ brokers, tlsRequired }: Endpoints, host: string, command: (args: string) => string): string[] {
  const urls = brokers.map(
    (each) => `mqtts://${hostPort(each.isRemote ? each.host : host, each.tlsPort ?? each.port)}`,
  );
  return [
    `${urls.join('   ')}   (https:// and wss:// on the ports above)`,
    tlsRequired
      ? 'Required: unencrypted connections are refused.'
      : 'From another machine, operators and staff need it. Devices and readers may use the unencrypted mqtt://, ws:// and http://.',
    `CA for clients: ${command('ca export')} > ca.pem`,
  ];
}

function networkLines(
  { listen, deviceHosts = [], floatingAddress, nodes, dataDir }: Endpoints,
  command: (args: string) => string,
): string[] {
  const start = nodes ? 'serve' : 'up';
  if (listen === undefined || isLoopback(listen)) {
    const purpose = nodes ? 'To accept devices on the LAN' : 'For real devices, stop the demo and make it a site';
    return [`This machine only. ${purpose}: ${command('serve --listen 0.0.0.0')}`];
  }
  if (floatingAddress !== undefined) {
    return [
      `${floatingAddress} is the site's floating address. This node's own is ${deviceHosts.join(', ')}.`,
      `It works once keepalived runs; on each node: ${dataDir === serviceFolder() ? '' : 'sudo '}${command('service install')}`,
    ];
  }
  return [
    'Open to other machines.',
    ...(deviceHosts.length > 1 ? [`Also reachable at ${deviceHosts.slice(1).join(', ')}`] : []),
    ...(nodes?.[1] ? [] : [`To close it: ${command(`${start} --listen localhost`)}`]),
  ];
}
