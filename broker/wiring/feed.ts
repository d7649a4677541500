import { uptime } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { LatticeError } from '../../core/errors/index.ts';
import type { LocalFeed } from '../../core/net/mqtt/index.ts';
import { isStreamFilter } from '../../core/protocol/index.ts';
import { randomDigits } from '../../core/random/index.ts';
import { delay } from '../../core/time/index.ts';
import { ClockEras, eraFile, lastNtpSyncMs } from '../clock-eras/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import { WRITE_DELAYS_MS } from '../config/ingest.ts';
import type { LinkFederation } from '../federation/index.ts';
import type { FederationPort } from '../federation/port.ts';
import {
  erasTopic,
  FairIntake,
  FeedBacklog,
  FeedOrigin,
  FeedRecorder,
  FeedRelay,
  type InputRules,
  IntakeMonitor,
  StandIn,
} from '../feed/index.ts';
import type { Connection } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import type { HeldCopies } from '../replication/index.ts';
import type { BrokerDataDeps } from './broker-data.ts';

export interface FeedDeps extends BrokerDataDeps {
  store: BrokerStore;
  inputs: InputRules;
  isAnnouncer: (account: string) => boolean;
  federation: LinkFederation;
  /** Undefined unless journals are replicated. */
  copies: HeldCopies | undefined;
  onRefused: (error: unknown, messages: number) => void;
  /** Whether a session or a share group has a subscription that matches the topic, outside the gateways' `$shard` space. */
  isSubscribed: (topic: string) => boolean;
  /** The filters of this broker's clients and sessions. */
  filters: Pick<FederationPort, 'localFilters' | 'onLocalFilter'>;
  inspect: ConstructorParameters<typeof FeedOrigin>[0]['inspect'];
}

export interface Feed {
  recorder: FeedRecorder;
  relay: FeedRelay;
  intake: FairIntake;
  monitor: IntakeMonitor;
  isClockSynced(): boolean;
  /** Gives a gateway in this process direct access to the feed, over its connection. */
  localFeed(connection: Connection): LocalFeed;
  /** Appends all deferred records. Call it before the store closes. */
  stop(): Promise<void>;
}

const ERAS_RETRY_MS = 1_000;

export function createFeed({ id, site, dataDir, ingest, wear, links }: BrokerConfig, deps: FeedDeps): Feed {
  const { store, inputs, federation, copies, clock, onRefused, inspect } = deps;
  const random = deps.random.fork('feed');
  const delaysMs = WRITE_DELAYS_MS[wear];
  const isClockSynced = (): boolean => Number.isFinite(deps.clockUncertaintyMs?.() ?? 0);
  const { routeOf } = inputs;
  const backlog = new FeedBacklog({ site, feed: store.state.feed, clock });
  const intake = new FairIntake(backlog, clock);
  const monitor = new IntakeMonitor({ intake, routeOf, clock, log: deps.log });
  const eras =
    deps.timeTrust &&
    new ClockEras({
      run: randomDigits(deps.random.fork('eras'), 2, 36),
      clock,
      trust: deps.timeTrust,
      uptimeMs: uptime() * 1_000,
      lastNtpSyncMs,
      file: eraFile(dataDir, deps.log),
    });
  const recorder = new FeedRecorder({
    site,
    topics: ingest.topics,
    distinctTimes: ingest.distinctTimes,
    routeOf,
    isAnnouncer: deps.isAnnouncer,
    store,
    clock,
    isClockSynced,
    eras,
    delayMs: delaysMs.qos0,
    onRefused,
  });
  const standIn = copies && new StandIn({ site, path: join(dataDir, 'stand-in.json'), copies, log: deps.log });
  const origin = new FeedOrigin({
    site,
    store,
    backlog,
    inputs,
    clock,
    random,
    eras,
    standIn,
    commitDelayMs: delaysMs.commit,
    onUrgent: (shards, waitMs) => recorder.hurry(shards, waitMs),
    inspect,
  });
  const streamFilters = new Set([...deps.filters.localFilters()].filter(isStreamFilter));
  deps.filters.onLocalFilter((filter, isWanted) => {
    if (isStreamFilter(filter)) streamFilters[isWanted ? 'add' : 'delete'](filter);
  });
  const relay = new FeedRelay({
    isStreamed: () => streamFilters.size > 0 || federation.wantsStream?.() === true,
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
  // The eras have a file of their own, which a copy of the journal lacks.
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
  const localFeed = (connection: Connection): LocalFeed => {
    const local: LocalFeed = {
      brokerId: federation.brokerId,
      onChange: () => {},
      hasSubscribers: (topic) =>
        connection.identity?.role !== 'gateway' || deps.isSubscribed(topic) || federation.isWanted(topic),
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
    intake.stop();
    relay.stop();
    recorder.stop();
    origin.stop();
    await eras?.stop();
    await standIn?.stop();
  };
  return { recorder, relay, intake, monitor, isClockSynced, localFeed, stop };
}
