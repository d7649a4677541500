import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { FastifyPluginAsync } from 'fastify';
import { LOGIN_LINK_USER } from '../../../core/auth/index.ts';
import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import { SITE } from '../../../core/operations/site.ts';
import { streamTopic } from '../../../core/protocol/index.ts';
import { apiUrls, deviceBrokerUrls, type SiteDescription, webSocketUrls } from '../../../core/site/local-mesh/index.ts';
import { INTERVAL_MIN, METRICSQL_PARAMETERS } from '../../grafana/data-source.ts';
import { dashboardsOf, importable, storeCaOf, storeUrlsOf } from '../../grafana/setup.ts';
import type { ConsoleConfig } from '../config.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import type { ConnectView, GrafanaView } from '../model/connect.ts';
import { SCOPE } from './scopes.ts';

export function connectRoutes(
  { dataDir, store }: ConsoleConfig,
  gateways: Pick<GatewayClient, 'read'>,
): FastifyPluginAsync {
  const { isEmbedded, language } = outputOf(store);
  const dashboards = () => (language ? dashboardsOf(isEmbedded ? 'embedded' : language) : []);
  return async (app) => {
    app.get('/api/connect', SCOPE.open, async ({ user }): Promise<ConnectView> => {
      const site = await gateways.read(SITE.describe);
      const brokers = brokerUrlsOf(site);
      // The other dashboards show the nodes' health, which a scope hides.
      const usable = dashboards().filter(({ uid }) => !user?.scope || /-(fleet|daily|device)$/.test(uid));
      return {
        brokers,
        webSocket: webSocketUrls(site)[0],
        api: apiUrls(site)[0],
        topic: streamTopic(site.site),
        ca: site.ca,
        isLoopback: brokers.every((url) => isLoopback(hostOf(url))),
        commands: user?.role === 'operator' ? commandsOf(dataDir, user.username === LOGIN_LINK_USER) : undefined,
        grafana: language && { ...dataSourceOf(site), dashboards: usable.map(({ uid, title }) => ({ uid, title })) },
      };
    });
    app.get<{ Params: { uid: string } }>('/api/connect/dashboards/:uid', SCOPE.open, async ({ params }, reply) => {
      const dashboard = dashboards().find(({ uid }) => uid === params.uid);
      return dashboard && language ? importable(dashboard, language) : reply.callNotFound();
    });
  };
}

function brokerUrlsOf(site: SiteDescription): string[] {
  const brokers = site.brokers.flatMap((each) => (each.tlsPort ? { ...each, port: each.tlsPort } : []));
  return [...new Set([...deviceBrokerUrls(site), ...deviceBrokerUrls({ ...site, brokers, tlsRequired: true })])];
}

function dataSourceOf(site: SiteDescription): Omit<GrafanaView, 'dashboards'> {
  const { isEmbedded, language, title } = outputOf(site.store);
  const [url = ''] = storeUrlsOf(site);
  const fields =
    language === 'influxql'
      ? { 'Query language': 'InfluxQL', Database: site.store.db, 'Min time interval': INTERVAL_MIN }
      : { 'Scrape interval': INTERVAL_MIN, 'Custom query parameters': METRICSQL_PARAMETERS };
  return {
    type: language === 'influxql' ? 'InfluxDB' : 'Prometheus',
    fields: { URL: url, ...fields, 'HTTP method': 'POST' },
    ca: url.startsWith('https:') ? storeCaOf(site) : undefined,
    isLoopback: isLoopback(hostOf(url)),
    external: isEmbedded ? undefined : title,
  };
}

/** The login link gets placeholders for the server's absolute paths. The demo's commands have none. */
function commandsOf(consoleDir: string | undefined, isLink: boolean): ConnectView['commands'] {
  const { env, argv, cwd } = process;
  const meshDir = consoleDir && dirname(consoleDir);
  const command = (args: string): string => {
    // A site with hand-written configurations has no data folder; its commands use a login context.
    if (!meshDir || !existsSync(join(meshDir, 'mesh.json'))) return `lattice ${args}`;
    if (meshDir === env['LATTICE_SERVICE_DATA']) return `sudo lattice ${args}`;
    const line = pasteableCommand(meshDir, { env, cwd, argv: ['', env['LATTICE_PROGRAM'] ?? argv[1] ?? ''] })(args);
    if (!isLink) return line;
    const at = line.indexOf(` ${args}`);
    const program = line.slice(0, at).replace(/^(node )?'?\/.*/s, 'lattice');
    return program + line.slice(at).replace(/--data '?\/.*/s, '--data DIR');
  };
  return {
    sim: command('sim --devices 5 --readings 50'),
    addUser: command('user add viewer --role reader'),
    push: command('grafana push --url http://localhost:3000 --token TOKEN'),
  };
}
