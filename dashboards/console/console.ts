import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import type { Logger } from 'pino';
import { followAccounts } from '../../core/accounts/index.ts';
import { Authenticator, ownLogin } from '../../core/auth/index.ts';
import { useEncryption } from '../../core/encryption/index.ts';
import { bracketed, hostPort, isWildcard } from '../../core/net/index.ts';
import { listenError, type Service } from '../../core/process/index.ts';
import { outputOf } from '../../core/store-client/index.ts';
import { type Clock, waitAtMost } from '../../core/time/index.ts';
import { secureApp, trustConfigured } from '../../core/tls/index.ts';
import { runningTrial } from '../../core/trial/index.ts';
import type { ConsoleConfig } from './config.ts';
import { BoardFeed } from './feed/boards.ts';
import { BrokerFeed } from './feed/brokers.ts';
import { Conflator } from './feed/conflator.ts';
import { Demand, READY_TIMEOUT_MS } from './feed/demand.ts';
import { GatewayClient } from './feed/gateways.ts';
import { followImported } from './feed/imported.ts';
import { followLastReadings, followLimits } from './feed/last-readings.ts';
import { Poller } from './feed/poller.ts';
import { DeviceRoster } from './feed/roster.ts';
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
import type { Instant } from './model/devices.ts';
import { type MeshEvent, MeshModel } from './model/mesh-model.ts';

/** Extends the first page's timeout for loading data by this much per device, so that a large fleet does not show partial totals. */
const LOAD_MS_PER_DEVICE = 0.1;
const IMPORTED_WAIT_MS = 1_000;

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
  const conflator = new Conflator(clock, (topic, payload, count) => apply({ type: 'message', topic, payload, count }));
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
      message: (topic, payload) => conflator.add(topic, payload),
      fault: (id, reason) => log.debug({ broker: id, reason }, 'broker error'),
    },
  });
  let fleetSize = 0;
  const poller = new Poller({
    clock,
    gateways: config.gateways,
    store,
    password,
    events: {
      gateway(id, status) {
        fleetSize = Math.max(fleetSize, (status?.devices ?? 0) * config.gateways.length);
        apply({ type: 'gatewayStatus', id, status });
      },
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
  const roster = new DeviceRoster({ directory, gateways, devices: model.devices, clock });
  const topics = new TopicWatches({ brokers, tls, password, gateways, clock });
  directory.onChange((username) => topics.endFor(username));
  const trends = new Trends({ site, store, devices: model.devices, clock });
  const tiles = new Tiles({ site, store, gateways, settings, devices: model.devices, clock });
  const extraMs = (): number => Math.floor(fleetSize * LOAD_MS_PER_DEVICE);
  const status = new Demand(clock, () => ({ ready: poller.refresh(), stop: poller.follow().cancel }));
  const demand = new Demand(clock, () => {
    model.resume(now());
    trends.reset();
    const subscribed = feed.followReadings(true);
    const lastReadings = followLastReadings({ site, directory, gateways, devices: model.devices, clock });
    const imported = followImported(
      { site, directory, gateways, store, devices: model.devices, clock },
      lastReadings.ready,
    );
    const limits = followLimits(site, gateways, model.devices, clock);
    const timers = [roster.follow(), lastReadings, imported, limits];
    return {
      ready: Promise.all([
        subscribed,
        poller.refresh(),
        lastReadings.ready.then(() => Promise.all([roster.poll(), roster.pollAlerts()])),
        waitAtMost(clock, IMPORTED_WAIT_MS, imported.ready),
      ]),
      extraMs,
      stop() {
        for (const timer of timers) timer.cancel();
        void feed.followReadings(false);
        model.pause();
      },
    };
  });
  // The console knows the accounts and the retained descriptions even while it is idle.
  const totalsWaitMs = (): number => READY_TIMEOUT_MS + Math.max(extraMs(), model.devices.size * LOAD_MS_PER_DEVICE);
  const views = new Views({ model, gateways, demands: { status, devices: demand }, trends, totalsWaitMs, clock });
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
    trends,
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
  applyScopes(app, directory, model.devices, site);
  app.get('/api/gateways', SCOPE.open, async () => config.gateways.map(({ http }) => http));
  void app.register(tileRoutes(tiles, demand, sites));
  void app.register(connectRoutes(config, gateways));
  void app.register(topicRoutes(topics));
  void app.register(
    boardRoutes({ site, sites, boards, devices: model.devices, tiles, demand, trends, settings, clock }),
  );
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
  roster.start();
  const { port } = app.server.address() as AddressInfo;
  const url = `${tls?.required ? 'https' : 'http'}://${hostPort(listen.host, port)}`;
  log.info({ url }, 'console listening');
  return {
    detail: { url },
    async stop() {
      poller.stop();
      status.stop();
      demand.stop();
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
