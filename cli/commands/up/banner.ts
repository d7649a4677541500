import { pasteableCommand } from '../../../core/command/pasteable-command.ts';
import { shellQuote } from '../../../core/command/shell-quote.ts';
import { serviceFolder } from '../../../core/files/service-folder.ts';
import { coordinatorIn, deviceBrokerUrls, type Endpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { hostOf, hostPort, isLoopback, withHost } from '../../../core/net/index.ts';
import { outputOf } from '../../../core/store-client/index.ts';
import { TRIAL_NOTICE } from '../../../core/trial/index.ts';

/** The text that `serve` and `up --no-demo` print when the mesh is ready, with the addresses that other machines use. */
export function banner(all: Endpoints, command = pasteableCommand(all.dataDir), isService = false): string {
  const endpoints = atFloatingAddress(all);
  const { brokers, store, stores = [store], console, username, password, reader, site, dataDir, nodes } = endpoints;
  const isTls = endpoints.tlsRequired === true;
  const host = endpoints.deviceHosts?.[0] ?? '127.0.0.1';
  // Substitutes the public host in this machine's URLs. Components on other nodes already have their public address.
  const shown = (url: string): string => {
    const own = hostOf(url);
    return nodes === undefined || isLoopback(own) || own === endpoints.listen ? withHost(url, host) : url;
  };
  const { isEmbedded } = outputOf(store);
  const coordinator = coordinatorIn(endpoints);
  const storeLine = isEmbedded
    ? `${stores.map(({ url }) => shown(url)).join('   ')}   (InfluxDB 1.x API, database ${store.db})`
    : `${storeTitle(store)}   (database ${store.db}${store.queryUrl ? `, queried at ${store.queryUrl}` : ''})`;
  return `
  Lattice is running${nodes ? ` as ${nodes[0]?.name}` : ''}.${all.isTrial ? `\n  ${TRIAL_NOTICE}` : ''}

  Console      ${shown(console)}
  MQTT         ${deviceBrokerUrls(endpoints).join('   ')}
  WebSocket    ${brokers.map((each) => `${isTls ? 'wss' : 'ws'}://${hostPort(each.isRemote ? each.host : host, each.wsPort)}`).join('   ')}
  Store        ${storeLine}${coordinator ? `\n  ${coordinator.title.padEnd(13)}${coordinator.entry.join('   ')}` : ''}
  TLS          ${tlsLines(endpoints, host, command).join('\n               ')}
  Username     ${username}
  Password     ${password}
  Read only    ${reader ? `${reader.username} / ${reader.password}` : command('user add NAME')}   (for ${isEmbedded ? 'Grafana and other dashboards' : 'the console and MQTT'})
  Data         ${dataDir}   (${isService ? 'log: sudo journalctl -u lattice' : `logs ${nodes ? 'go to standard error' : 'are in logs/'}`})
  Network      ${networkLines(all, command).join('\n               ')}

  Add device:  ${command('device add NAME')}${nodes ? `\n  Add node:    ${command('token create')}` : ''}
  Subscribe:   ${command('sub')}
               mosquitto_sub -h ${host} -p ${brokers[0]?.port}${isTls ? ' --cafile ca.pem' : ''} -u ${shellQuote(username)} -P ${shellQuote(password)} -t '$readings/${site}/+' -v
  Check:       ${command('status')}     ${command('doctor')}
  Stop:        ${isService ? 'sudo systemctl stop lattice' : 'Ctrl-C'}
`;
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
      : 'mqtt://, ws:// and http:// are unencrypted, passwords included; `tls: { required: true }` in settings.yaml turns them off.',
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
