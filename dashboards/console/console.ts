import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import type { Logger } from 'pino';
import { Authenticator, ownLogin } from '../../core/auth/index.ts';
import { useEncryption } from '../../core/base/encryption/index.ts';
import { listenError, type Service } from '../../core/base/process/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { outputOf } from '../../core/clients/store-client/index.ts';
import { bracketed, hostPort, isWildcard } from '../../core/net/index.ts';
import { secureApp, trustConfigured } from '../../core/net/tls/index.ts';
import { followAccounts } from '../../core/site/accounts/index.ts';
import { runningTrial } from '../../core/site/trial/index.ts';
import type { ConsoleConfig } from './config.ts';
import { BoardFeed } from './feed/boards.ts';
import { BrokerFeed } from './feed/brokers.ts';
import { Demand } from './feed/demand.ts';
import { GatewayClient } from './feed/gateways.ts';
import { LiveReadings } from './feed/live-readings.ts';
import { Poller } from './feed/poller.ts';
import { SessionLists } from './feed/session-lists.ts';
import { SettingsFeed } from './feed/settings.ts';
import { SiteFeed } from './feed/sites.ts';
import { StoreReader } from './feed/store.ts';
import { Tiles } from './feed/tiles.ts';
import { TopicWatches } from './feed/topic-watches.ts';
import { Trends } from './feed/trends.ts';
import { Views } from './feed/views.ts';
import { boardRoutes } from './http/boards.ts';
import { connectRoutes } from './http/connect.ts';
import { type FaultControl, faultRoutes } from './http/faults.ts';
import { addTrialNotice } from './http/html.ts';
import { Login } from './http/login.ts';
import { applyScopes, SCOPE } from './http/scopes.ts';
import { consoleServer } from './http/server.ts';
import { Sessions } from './http/sessions.ts';
import { tileRoutes } from './http/tiles.ts';
import { topicRoutes } from './http/topics.ts';
import { type Instant, type MeshEvent, MeshModel } from './model/mesh-model.ts';

/** Resolves once the console listens, even if the mesh is still down. Rejects with PORT_TAKEN. */
export async function startConsole(
  config: ConsoleConfig,
  /** `startedMs`: when the node started, in monotonic time, if that was earlier. */
  ports: { clock: Clock; log: Logger; faults?: FaultControl; startedMs?: number },
): Promise<Service> {
  const { site, listen, tls } = config;
  trustConfigured(tls);
  const { clock, log, startedMs = clock.monotonicMs() } = ports;
  if (config.dataDir !== undefined) await useEncryption({ ...config, dataDir: config.dataDir });
  const { password } = ownLogin(config, 'console', 'console');
  const model = new MeshModel({
    site,
    brokers: config.brokers.map(({ id, host, port }) => ({ id, address: hostPort(host, port) })),
    gateways: config.gateways.map(({ id, http }) => ({ id, address: new URL(http).host })),
    nodes: config.nodes,
    storeAddress: new URL(config.store.url).host,
  });
  const now = (): Instant => ({ wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
  const apply = (event: MeshEvent): void => model.apply(event, now());

  const store = new StoreReader({
    // Sends the console's own password only to the embedded store; an external store must not see it.
    ...(outputOf(config.store).isEmbedded && { username: 'console', password }),
    ...config.store,
    urls: [config.store.url, ...config.store.others],
  });
  const live = new LiveReadings(site, clock);
  const feed = new BrokerFeed({
    site,
    brokers: config.brokers,
    tls,
    password,
    clock,
    events: {
      connection(id, up) {
        log.info({ broker: id, up }, 'broker connection');
        apply({ type: 'brokerConnection', id, up });
      },
      listeningTo: (id) => apply({ type: 'listeningTo', id }),
      message: (topic, payload) =>
        /\/(?:state|decoded)$/.test(topic) ? live.take(topic, payload) : apply({ type: 'message', topic, payload }),
      fault: (id, reason) => log.debug({ broker: id, reason }, 'broker error'),
    },
  });
  const poller = new Poller({
    clock,
    gateways: config.gateways,
    store,
    password,
    events: {
      gateway: (id, status) => apply({ type: 'gatewayStatus', id, status }),
      store: (up, roundTripMs) => apply({ type: 'storeProbe', up, roundTripMs }),
      storeDamage: (problems) => apply({ type: 'storeDamage', problems }),
    },
  });

  const authenticator = new Authenticator({ ...config, clock });
  const { directory } = authenticator;
  const brokers = config.brokers.map(({ host, port }) => `mqtt://${host.includes(':') ? `[${host}]` : host}:${port}`);
  const accounts = followAccounts({ ...config, dataDir: config.dataDir, directory, brokers, clock, log });
  const secret = config.credentials?.sessionKey ?? config.siteKey ?? config.accessToken;
  const gateways = new GatewayClient({ gateways: config.gateways, keys: config, password });
  const settings = new SettingsFeed(gateways, clock);
  const lists = new SessionLists({ gateways, dataDir: config.dataDir, clock, log });
  await lists.start();
  const sessions = new Sessions(lists, { secret, clock, users: directory.users, accessToken: config.accessToken });
  const login = new Login({ authenticator, sessions, accessToken: config.accessToken, clock, startedMs });
  const topics = new TopicWatches({ brokers, tls, password, gateways, clock });
  directory.onChange((username) => topics.endFor(username));
  const trends = new Trends({ site, store, clock });
  const tiles = new Tiles({ site, store, gateways, settings, clock });
  const status = new Demand(clock, () => ({ ready: poller.refresh(), stop: poller.follow().cancel }));
  const readings = new Demand(clock, () => ({
    ready: feed.followReadings(true),
    stop: () => void feed.followReadings(false),
  }));
  const views = new Views({ model, gateways, demands: { status, readings }, live, trends, clock });
  const sites = new SiteFeed({ site, store, gateways, clock });
  const boards = new BoardFeed(gateways, clock);
  const { app, streams } = consoleServer({
    site,
    names: namesOf(listen),
    hasTls: authenticator.hasTls,
    model,
    store,
    poller,
    demand: status,
    views,
    gateways,
    boards,
    sites,
    settings,
    login,
    sessions,
    clock,
    log,
  });
  if (runningTrial()) addTrialNotice(app);
  applyScopes(app, directory, site);
  app.get('/api/gateways', SCOPE.open, async () => config.gateways.map(({ http }) => http));
  void app.register(tileRoutes(tiles, views, sites));
  void app.register(connectRoutes(config, gateways));
  void app.register(topicRoutes(topics));
  void app.register(boardRoutes({ site, sites, boards, views, tiles, settings, clock }));
  if (ports.faults) faultRoutes(app, ports.faults);
  secureApp(app, tls, log);
  try {
    await app.listen({ host: listen.host, port: listen.port });
  } catch (error) {
    await lists.stop();
    throw listenError(error, listen.host, listen.port);
  }
  accounts.start();
  feed.start();
  const { port } = app.server.address() as AddressInfo;
  const url = `${tls?.required ? 'https' : 'http'}://${hostPort(listen.host, port)}`;
  log.info({ url }, 'console listening');
  return {
    detail: { url },
    async stop() {
      poller.stop();
      status.stop();
      readings.stop();
      topics.stop();
      streams.stop();
      await Promise.all([feed.stop(), accounts.stop(), lists.stop(), app.close()]);
    },
  };
}

/** A console on every interface also answers to the machine's name, plain and as mDNS announces it. */
function namesOf({ host, names }: ConsoleConfig['listen']): string[] {
  const machine = isWildcard(host) ? [hostname(), `${hostname().split('.')[0]}.local`] : [];
  return [...names, bracketed(host), ...machine];
}
