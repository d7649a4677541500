import type { Duplex } from 'node:stream';
import { repeat, repeatAligned, type Timer } from '../core/base/time/index.ts';
import type { LocalFeed } from '../core/net/mqtt/index.ts';
import { type BridgeState, HEALTH_INTERVAL_MS } from '../core/protocol/index.ts';
import { Bridges } from './bridge/index.ts';
import type { ClockEras } from './clock-eras/index.ts';
import type { BrokerConfig } from './config/config.ts';
import { Counters } from './counters.ts';
import { clientUrls } from './load-balancing/index.ts';
import { HEALTH_WINDOWS } from './monitoring/health.ts';
import { SocketTraffic } from './monitoring/socket-traffic.ts';
import { type Listeners, MessageRouter, openListeners } from './mqtt/server/index.ts';
import { clientIdOf } from './persistence/state/index.ts';
import { receiveTimeWriter } from './properties/index.ts';
import { BrokerBridgePort } from './wiring/bridge-port.ts';
import { type BrokerData, type BrokerDeps, openBrokerData } from './wiring/broker-data.ts';
import { createFeed } from './wiring/feed.ts';
import { lazyHttpInput } from './wiring/http-input.ts';
import { createJournal } from './wiring/journal.ts';
import { createLinks } from './wiring/links.ts';
import { createMonitoring } from './wiring/monitoring.ts';
import type { BrokerContext, BrokerPart } from './wiring/part.ts';
import { createPublishPaths } from './wiring/publishing.ts';
import { createSessions, type Sessions } from './wiring/sessions.ts';
import { afterSettings } from './wiring/settings-wait.ts';

export interface BrokerAddresses {
  id: string;
  host: string;
  port: number;
  wsPort: number | undefined;
  tlsPort?: number;
  linkPort: number | undefined;
  metricsPort: number | undefined;
}

export interface Broker {
  /** Valid once start() has resolved. */
  readonly addresses: BrokerAddresses;
  /** Ids of the other reachable brokers. */
  reachable(): readonly string[];
  /** Why devices should use another broker now; undefined if this one can acknowledge their messages. Cheap to call. */
  unavailableReason(): string | undefined;
  hasDiskFault(): boolean;
  /** Whether this broker's disk is failing and no other broker is reachable, while alerts and automations still get its readings. */
  isWatchingAlone(): boolean;
  /** The remote addresses of the clients that receive an automation's commands. */
  switchAddresses(): string[];
  /** Whether another broker is known to accept devices. */
  hasAlternative(): boolean;
  /**
   * Whether a broker will soon serve the address that a client connected to. If none will, stop() commands the client's switches (such as
   * relays) to their safe state, since automations cannot reach them afterwards. Assign this callback before calling stop().
   */
  willReconnect: (address: string, localAddress?: string) => boolean;
  /** Replaces `links.peers` without disconnecting clients. Messages that wait for a `removed` broker are discarded. */
  setPeers(peers: BrokerConfig['links']['peers'], removed: readonly string[]): void;
  /** Serves MQTT on a stream from this process, as on a socket. Undefined unless the broker is listening. */
  acceptInProcess(stream: Duplex): LocalFeed | undefined;
  /** In configuration order. */
  bridges(): BridgeState[];
  /** Throws PORT_TAKEN, DATA_LOCKED or DISK_FAILED. */
  start(): Promise<void>;
  /** Closes every connection, syncs and writes a checkpoint. Idempotent. */
  stop(): Promise<void>;
}

const SWEEP_INTERVAL_MS = 60_000;
/** Caps a packet at this fraction (1/n) of the journal's size, because an oversized record would evict the whole journal. */
const PACKETS_IN_JOURNAL_MIN = 4;

export async function createBroker(config: BrokerConfig, deps: BrokerDeps): Promise<Broker> {
  // Logs show the id that the client sent, not its session key.
  const serializers = { clientId: (key: unknown) => (typeof key === 'string' ? clientIdOf(key) : key) };
  const log = deps.log.child({}, { serializers });
  const fittingBytes = Math.floor(config.journal.bytesMax / PACKETS_IN_JOURNAL_MIN);
  const limits = { ...config.limits, packetBytesMax: Math.min(config.limits.packetBytesMax, fittingBytes) };
  return assemble({ ...config, limits }, { ...deps, log }, await openBrokerData(config, deps));
}

function assemble(config: BrokerConfig, deps: BrokerDeps, data: BrokerData): Broker {
  const { id, site, siteKey, listen, limits } = config;
  const stopped = new AbortController();
  const context: BrokerContext = {
    ...deps,
    ...data,
    config,
    brokerId: id,
    site,
    directory: data.authenticator.directory,
    counters: new Counters(HEALTH_WINDOWS, deps.clock),
    traffic: new SocketTraffic(),
    messageRouter: new MessageRouter(data.store),
    withReceiveTime: receiveTimeWriter(
      () => deps.clock.wallMs(),
      (): ClockEras | undefined => feed.eras,
    ),
    stopped: stopped.signal,
  };
  const { store, counters, traffic, clock } = context;
  const timers: Timer[] = [];
  let listeners: Listeners | undefined;
  let stopping: Promise<void> | undefined;

  // The parts depend on each other, so earlier ones get callbacks that refer to later ones. Constructors must not call them.
  const publishHealth = (): void => listeners && balancer.publishHealth();
  const journal = createJournal(context);
  const links = createLinks(context, {
    publishHealth,
    publishOwn: (topic, payload, options): void => ingress.publishOwn(topic, payload, options),
    evictClients: (reason) => server.evictAll(reason),
  });
  const { federation, replication } = links;
  const feed = createFeed(context, links, {
    publishHealth,
    isConnected: (account) => server.isConnected(account),
    onRefused: (error): void => ingress.noteRefusal(error),
  });
  const { ingress, hotPath } = createPublishPaths(context, links, feed, (identity, payload): void =>
    balancer.command(identity, payload),
  );
  // Deferred, since the store is still applying the record that caused the merge.
  data.accounts.onMerged = (topic, payload) =>
    queueMicrotask(() => stopped.signal.aborted || ingress.publishOwn(topic, payload, { qos: 1, retain: true }));
  const monitoring = createMonitoring(context, {
    ingress,
    reports: () => parts.flatMap((part) => part.health?.() ?? []),
    drainableClients: () => server.drainableClients(),
    moveSessions: () => sessions.moveSessions(),
    sessionsLeft: () => sessions.sessionsLeft(),
  });
  const { balancer } = monitoring;
  const sessions: Sessions = createSessions(context, {
    links,
    feed,
    ingress,
    hotPath,
    balancer,
    hasAlternative: () => broker.hasAlternative(),
    willReconnect: (address, localAddress) => broker.willReconnect(address, localAddress),
  });
  const { server } = sessions;
  const bridgePort = new BrokerBridgePort({
    ...context,
    siteKey,
    packetBytesMax: limits.packetBytesMax,
    ingress,
    intake: feed.intake,
  });
  const bridges = new Bridges({ ...context, configs: config.bridges, port: bridgePort });
  const httpServer = lazyHttpInput({
    ...context,
    ingress,
    intake: feed.intake,
    observer: feed.observer,
    onLogin: (identity) => server.noteLogin(identity),
    isDraining: () => balancer.isDraining,
    isStopping: () => stopped.signal.aborted,
  });
  const listening: BrokerPart = {
    start: afterSettings(context, federation, async () => {
      listeners = await openListeners({
        ...context,
        serve: (stream, address, certificate) => server.serve(stream, address, certificate),
        observer: feed.observer,
        httpServer,
        onSocket: (socket) => traffic.watch(socket),
        onRefused: () => counters.refused++,
      });
    }),
    health: () => ({
      urls: clientUrls({ ...broker.addresses, advertise: listen.advertise, isTls: config.tls?.required }),
    }),
    halt: () => listeners?.refuse(),
  };

  const clients: BrokerPart[] = [
    sessions,
    { start: () => bridges.start(), health: () => ({ bridges: bridges.states() }), stop: () => bridges.stop() },
  ];
  const parts: BrokerPart[] = [
    journal,
    feed,
    // Once the server has stopped, this closes the sockets that never sent CONNECT, which the server does not track.
    { stop: async () => listeners?.close() },
    ...clients,
    // Links start before clients can connect, so that the clients' messages are queued for the peers.
    links,
    // Parts stop in reverse order, so this disconnects the clients before the links close. Otherwise a replicating broker could acknowledge
    // a message that no peer has a copy of.
    { stop: async () => replication && stopInReverse(clients) },
    monitoring,
    listening,
  ];
  const stop = async (): Promise<void> => {
    for (const timer of timers) timer.cancel();
    for (const part of parts.toReversed()) part.halt?.();
    stopped.abort();
    await stopInReverse(parts);
  };

  const broker: Broker = {
    get addresses() {
      return {
        id,
        host: listen.host,
        port: listeners?.port ?? listen.port,
        wsPort: listeners?.wsPort,
        ...(listeners?.tlsPort && { tlsPort: listeners.tlsPort }),
        linkPort: federation.listening()?.port,
        metricsPort: monitoring.metrics?.port,
      };
    },
    willReconnect: () => false,
    reachable: () => federation.reachable(),
    bridges: () => bridges.states(),
    hasAlternative() {
      // A link can still appear to be up after a network failure, so skip the peers whose heartbeats have stopped.
      const silent = replication?.silentPeers() ?? [];
      return balancer.available(federation.reachable()).some((peer) => !silent.includes(peer));
    },
    hasDiskFault: () => store.fault !== undefined,
    isWatchingAlone: () => feed.held.isActive && !balancer.isDraining && federation.reachable().length === 0,
    switchAddresses: () => server.switchAddresses(),
    unavailableReason() {
      if (listeners === undefined) return "it is waiting for the site's settings";
      if (balancer.isDraining) return 'it is draining';
      const state = replication?.state();
      if (state?.canAcknowledge === false) return `it cannot make a second copy: ${state.reason}`;
      return store.fault && `it cannot write its journal (${store.fault})`;
    },
    setPeers(peers, removed) {
      federation.setPeers?.(peers, removed);
      replication?.setPeers(peers, removed);
      sessions.lostSessions.check(removed);
    },
    acceptInProcess(stream) {
      const connection = listeners?.acceptInProcess(stream);
      return connection && feed.localFeed(connection);
    },
    async start() {
      try {
        for (const part of parts) await part.start?.();
      } catch (error) {
        await broker.stop();
        throw error;
      }
      for (const part of parts) part.ready?.();
      timers.push(
        repeatAligned(clock, HEALTH_INTERVAL_MS, () => {
          for (const part of parts) part.tick?.();
        }),
        repeat(clock, SWEEP_INTERVAL_MS, async () => {
          for (const part of parts) await part.sweep?.();
        }),
      );
    },
    stop() {
      stopping ??= stop();
      return stopping;
    },
  };
  return broker;
}

async function stopInReverse(parts: readonly BrokerPart[]): Promise<void> {
  for (const part of parts.toReversed()) await part.stop?.();
}
