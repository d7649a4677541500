import { pasteableCommand, pasteableProgram } from '../../../core/base/command/pasteable-command.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { isLoopback, remoteTlsUrl, withHost } from '../../../core/net/index.ts';
import { deviceBrokerUrls, type Endpoints, LOOPBACK, storeTitle } from '../../../core/site/local-mesh/index.ts';
import { consoleAddress, isOutputLogged, serverFingerprint } from '../../views/banner.ts';

/** A terminal of 80 by 24, less one row for the live counts. */
const SCREEN = { columns: 80, rows: 23 };

type Line = [text: string, isOptional?: true];

/** The text that the demo prints when it is ready. If long paths make its commands wrap, optional lines go, the last one first. */
export function demoBanner(endpoints: Endpoints, portBase?: number, hasSecrets = !isOutputLogged()): string {
  const { store, reader, dataDir, listen = LOOPBACK, deviceHosts: [host = LOOPBACK] = [] } = endpoints;
  const command = pasteableCommand(dataDir);
  const ports = portBase === undefined ? '' : ` --port-base ${portBase}`;
  const encryption = endpoints.tlsRequired ? 'TLS is required' : 'mqtt:// is unencrypted';
  const [network, change] = isLoopback(listen)
    ? ['This machine only. To make it a real site for good, stop it, then:', 'serve --listen 0.0.0.0']
    : [`Open to other machines; ${encryption}. Undo:`, 'up --listen localhost'];
  const address = consoleAddress(endpoints, hasSecrets);
  const fingerprint = address.startsWith('https:') && serverFingerprint(endpoints);
  const secrets: Line[] = [
    [`  Username    ${endpoints.username}   Password ${endpoints.password}`],
    [`  Read only   ${reader ? `${reader.username} / ${reader.password}` : command('user add NAME')}`, true],
  ];
  const lines: Line[] = [
    ['Lattice is running. Ctrl-C stops it.'],
    ['', true],
    [`  Console     ${address}`],
    ...(fingerprint
      ? [[`  Your browser warns of this certificate. Go on if its SHA-256 is ${fingerprint}`] as Line]
      : []),
    [`  MQTT        ${deviceBrokerUrls(endpoints).slice(0, 2).join('   ')}`],
    [
      `  Store       ${outputOf(store).isEmbedded ? remoteTlsUrl(withHost(store.url, host)) : storeTitle(store)}   (database ${store.db})`,
    ],
    ...(hasSecrets ? secrets : [[`  Log in      ${command('credentials')}`] as Line]),
    [`  Data        ${dataDir}   (logs are in logs/)`, true],
    [`  Network     ${network}`],
    [`              ${command(change + ports)}`],
    ['', true],
    ['In another terminal:'],
    [`  Simulate    ${command('sim --devices 50 --duration-s 10 --clean-up')}`],
    [`  Flash a Pi  ${command('flash raspios.img.xz pi.img --name pi')}`],
    [`  Grafana     ${command('grafana export grafana')}`],
    [`  Subscribe   ${command('sub --count 10')}`],
    [`  Failover    ${pasteableProgram()} chaos --show election`],
    [`  Check       ${command('status')}`, true],
    [`  Add device  ${command('device add NAME')}`, true],
    ['', true],
    ['In the console, System has fault buttons, and Connect has lines for clients.', true],
    ['', true],
  ];
  const rows = (): number => lines.reduce((sum, [text]) => sum + (Math.ceil(text.length / SCREEN.columns) || 1), 0);
  for (let at = lines.length - 1; at >= 0 && rows() > SCREEN.rows; at--) if (lines[at]?.[1]) lines.splice(at, 1);
  return lines.map(([text]) => text).join('\n');
}
