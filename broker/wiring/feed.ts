import { uptime } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { LatticeError } from '../../core/base/errors/index.ts';
import { lastNtpSyncMs } from '../../core/base/process/index.ts';
import { randomDigits } from '../../core/base/random/index.ts';
import { delay } from '../../core/base/time/index.ts';
import { discoveryFilters } from '../../core/inputs/index.ts';
import type { LocalFeed } from '../../core/net/mqtt/index.ts';
import { isStreamFilter } from '../../core/protocol/index.ts';
import { ClockEras, eraFile } from '../clock-eras/index.ts';
import { WRITE_DELAYS_MS } from '../config/ingest.ts';
import {
  erasTopic,
  FairIntake,
  FeedBacklog,
  FeedOrigin,
  FeedRecorder,
  FeedRelay,
  InputRules,
  IntakeMonitor,
  PromptSync,
  RefusedRecords,
  StandIn,
} from '../feed/index.ts';
import { listClients } from '../monitoring/client-list.ts';
import { DeviceWatch } from '../monitoring/tracing/device-watch.ts';
import { announcerTest, permissionsOf } from '../mqtt/auth/index.ts';
import { type Connection, HeldConnections } from '../mqtt/server/index.ts';
import type { Links } from './links.ts';
import type { BrokerContext, BrokerPart } from './part.ts';

interface FeedHooks {
  isConnected: (account: string) => boolean;
  onRefused: (error: unknown) => void;
  publishHealth: () => void;
}

/** Records readings in the journal and serves them to the gateways. stop() appends the records that are still batched in memory. */
export interface Feed extends BrokerPart {
  inputs: InputRules;
  observer: DeviceWatch;
  recorder: FeedRecorder;
  promptSync: PromptSync;
  relay: FeedRelay;
  held: HeldConnections;
  intake: FairIntake;
  eras: ClockEras | undefined;
  isClockSynced(): boolean;
  /** Gives a gateway in this process direct access to the feed, over its connection. */
  localFeed(connection: Connection): LocalFeed;
}

const ERAS_RETRY_MS = 1_000;

export function createFeed(
  context: BrokerContext,
  { port, federation, replication, shares }: Links,
  hooks: FeedHooks,
): Feed {
  const { config, store, directory, messageRouter, counters, clock, log } = context;
  const { id, site, dataDir, ingest, wear, links } = config;
  const copies = replication?.copies;
  const policy = { ...config, directory };
  const inputs = new InputRules({ config, store, clock, permissionsOf: (user) => permissionsOf(policy, user) });
  const random = context.random.fork('feed');
  const delaysMs = WRITE_DELAYS_MS[wear];
  const isClockSynced = (): boolean => Number.isFinite(context.clockUncertaintyMs?.() ?? 0);
  const { routeOf } = inputs;
  const observer = new DeviceWatch({ config, directory, clock, isConnected: hooks.isConnected, routeOf });
  const backlog = new FeedBacklog({ site, feed: store.state.feed, journalBytesMax: config.journal.bytesMax, clock });
  const intake = new FairIntake(backlog, clock);
  const monitor = new IntakeMonitor({ intake, routeOf, clock, log });
  const eras =
    context.timeTrust &&
    new ClockEras({
      run: randomDigits(context.random.fork('eras'), 2, 36),
      clock,
      trust: context.timeTrust,
      uptimeMs: uptime() * 1_000,
      lastNtpSyncMs,
      nextPosition: () => {
        // Appends the messages that are still being batched, so that they get earlier positions.
        store.appendWaiting();
        return store.log.nextPosition;
      },
      file: eraFile(dataDir, log),
    });
  const refused = new RefusedRecords(clock, (count) => (counters.unwritten.unwatched += count));
  const reachesPeer = (): boolean => federation.reachable().length > 0;
  const held = new HeldConnections({ store, refused, counters, reachesPeer, dataDir, clock });
  const writeWaiting = (): void => {
    store.appendWaiting();
    store.flushDeferred();
  };
  const sparesDisks = (): boolean => wear === 'low' || federation.hasLowWearPeer?.() === true;
  const promptSync = new PromptSync(clock, writeWaiting, sparesDisks);
  const recorder = new FeedRecorder({
    promptSync,
    refused,
    site,
    topics: ingest.topics,
    distinctTimes: ingest.distinctTimes,
    routeOf,
    isAnnouncer: announcerTest(policy, discoveryFilters(config.inputs)),
    store,
    clock,
    isClockSynced,
    eras,
    delayMs: delaysMs.qos0,
    onRefused: (error, messages) => {
      counters.dropped += messages;
      hooks.onRefused(error);
    },
  });
  const standIn = copies && new StandIn({ site, path: join(dataDir, 'stand-in.json'), copies, log });
  const origin = new FeedOrigin({
    site,
    store,
    backlog,
    refused,
    inputs,
    clock,
    random,
    eras,
    standIn,
    runs: replication?.runs,
    commitDelayMs: delaysMs.commit,
    onBusy: (report) => intake.noteBusy(report),
    onAwaited: ({ urgent, awaited = urgent, waitMs }) => {
      const shards = sparesDisks() ? urgent : awaited;
      if (shards !== undefined) recorder.markAwaited(shards, waitMs);
    },
    inspect: (inquiry, topics, passesLinks) => observer.inspect(inquiry, topics, passesLinks),
    listClients: (query) => listClients(policy, held.connections(), query),
  });
  const streamFilters = new Set([...port.localFilters()].filter(isStreamFilter));
  port.onLocalFilter((filter, isWanted) => {
    if (!isStreamFilter(filter)) return;
    streamFilters[isWanted ? 'add' : 'delete'](filter);
    // An idle gateway learns of the subscription from the response to its long poll.
    if (isWanted) origin.endPolls();
  });
  const relay = new FeedRelay({
    isStreamed: () => streamFilters.size > 0 || federation.wantsStream?.() === true,
    streamFilters: () => (sparesDisks() ? [] : [...streamFilters, ...(federation.streamFilters?.() ?? [])]),
    site,
    origin,
    federation,
    clock,
    firstToken: random.below(2 ** 31),
    compresses: links.compresses,
  });
  const flushRecorder = store.flushDeferred;
  store.flushDeferred = () => {
    flushRecorder();
    origin.joinWrite();
  };
  const locals = new Set<LocalFeed>();
  const notifyLocals = (): void => {
    for (const local of locals) queueMicrotask(() => local.onChange());
  };
  federation.onReachableChanged(notifyLocals);
  const stopped = new AbortController();
  // The history of this broker's clock steps (`eras`) has its own file. Write it to the journal too, so that it is replicated to peers.
  const journalEras = (): void => {
    if (eras === undefined || copies === undefined || stopped.signal.aborted) return;
    const [topic, payload] = [erasTopic(site, id), Buffer.from(JSON.stringify(eras.all))];
    const record = { topic, payload, qos: 1, retain: true, stampMs: store.hlc.now(), origin: id } as const;
    store
      .commit({ kind: 'publish', ...record })
      .catch(() => delay(clock, ERAS_RETRY_MS, stopped.signal).then(journalEras));
  };
  journalEras();
  if (eras) {
    eras.onChange = () => {
      notifyLocals();
      journalEras();
    };
  }
  /** Whether a session or a share group has a subscription that matches the topic, outside the gateways' `$shard` space. */
  const isSubscribed = (topic: string): boolean =>
    messageRouter.clean.match(topic).length + store.state.index.match(topic).length > 0 || shares.isShared(topic);
  const localFeed = (connection: Connection): LocalFeed => {
    const local: LocalFeed = {
      brokerId: federation.brokerId,
      onChange: () => {},
      hasSubscribers: (topic) =>
        connection.identity?.role !== 'gateway' || isSubscribed(topic) || federation.isWanted(topic),
      hasRetained: (topic) => connection.identity?.role !== 'gateway' || store.state.retained.has(topic),
      async request(request) {
        const { identity, stream } = connection;
        if (identity === undefined || !stream.isAccepted || stream.destroyed)
          throw new LatticeError('UNREACHABLE', 'The client is not connected.');
        const result = await relay.call(identity, request);
        // Yield between batches, so that the broker can send PUBACKs and read its sockets.
        await setImmediate();
        return result;
      },
    };
    locals.add(local);
    connection.stream.once('close', () => locals.delete(local));
    return local;
  };
  const stop = async (): Promise<void> => {
    stopped.abort();
    inputs.stop();
    held.stop();
    intake.stop();
    relay.stop();
    recorder.stop();
    origin.stop();
    await eras?.stop();
    await standIn?.stop();
    observer.stop();
  };
  const part: BrokerPart = {
    start: async () => eras?.start(),
    ready: () => monitor.start(hooks.publishHealth),
    health: () => ({ intake: monitor.state(), problems: monitor.problems() }),
    halt: () => monitor.stop(),
    stop,
  };
  return { ...part, inputs, observer, recorder, promptSync, relay, held, intake, eras, isClockSynced, localFeed };
}
