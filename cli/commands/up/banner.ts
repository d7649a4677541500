import { pasteableCommand } from '../../../core/command/pasteable-command.ts';
import { deviceBrokerUrls, type Endpoints } from '../../../core/local-mesh/index.ts';
import { hostPort, isLoopback, withHost } from '../../../core/net/index.ts';

/** The text that `lattice up` prints when the mesh is ready, with the addresses that other machines use. */
export function banner(endpoints: Endpoints, command = pasteableCommand(endpoints.dataDir)): string {
  const { brokers, store, stores = [store], console, username, password, reader, site, dataDir } = endpoints;
  const host = endpoints.deviceHosts?.[0] ?? '127.0.0.1';
  return `
  Lattice is running.

  Console      ${withHost(console, host)}
  MQTT         ${deviceBrokerUrls(endpoints).join('   ')}
  WebSocket    ${brokers.map(({ wsPort }) => `ws://${hostPort(host, wsPort)}`).join('   ')}
  Store        ${stores.map(({ url }) => withHost(url, host)).join('   ')}   (InfluxDB 1.x API, database ${store.db})
  Username     ${username}
  Password     ${password}
  Read only    ${reader ? `${reader.username} / ${reader.password}` : 'lattice user add NAME'}   (for Grafana and other dashboards)
  Data         ${dataDir}   (logs are in logs/)
  Network      ${networkLines(endpoints, command).join('\n               ')}

  Add device:  ${command('device add NAME')}
  Subscribe:   ${command('sub')}
               mosquitto_sub -h ${host} -p ${brokers[0]?.port} -u ${username} -P ${password} -t 'mesh/v1/${site}/+/state'
  Check:       ${command('status')}     ${command('doctor')}
  Stop:        Ctrl-C
`;
}

function networkLines({ listen, deviceHosts = [] }: Endpoints, command: (args: string) => string): string[] {
  if (listen === undefined || isLoopback(listen)) {
    return [`This machine only. To accept devices on the LAN: ${command('up --listen 0.0.0.0')}`];
  }
  return [
    'Open to other machines. Traffic is unencrypted, passwords included: use a trusted network.',
    ...(deviceHosts.length > 1 ? [`Also reachable at ${deviceHosts.slice(1).join(', ')}`] : []),
    `To close it: ${command('up --listen localhost')}`,
  ];
}
