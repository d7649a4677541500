import { createInputRouter } from '../../core/inputs/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import { WRITE_DELAYS_MS } from '../config/ingest.ts';
import type { LinkFederation } from '../federation/index.ts';
import { FairIntake, FeedBacklog, FeedOrigin, FeedRecorder, FeedRelay, IntakeMonitor } from '../feed/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import type { BrokerDataDeps } from './broker-data.ts';

export interface FeedDeps extends BrokerDataDeps {
  store: BrokerStore;
  federation: LinkFederation;
  /** Called when the journal refuses QoS 0 messages. */
  onRefused: (error: unknown, messages: number) => void;
  inspect: ConstructorParameters<typeof FeedOrigin>[0]['inspect'];
}

export interface Feed {
  recorder: FeedRecorder;
  relay: FeedRelay;
  intake: FairIntake;
  monitor: IntakeMonitor;
  isClockSynced(): boolean;
  /** Appends all deferred records. Call it before the store closes. */
  stop(): void;
}

export function createFeed({ site, ingest, inputs, wear, links }: BrokerConfig, deps: FeedDeps): Feed {
  const { store, federation, clock, onRefused, inspect } = deps;
  const random = deps.random.fork('feed');
  const delaysMs = WRITE_DELAYS_MS[wear];
  const isClockSynced = (): boolean => Number.isFinite(deps.clockUncertaintyMs?.() ?? 0);
  const routeOf = createInputRouter(inputs);
  const backlog = new FeedBacklog({ site, feed: store.state.feed, clock });
  const intake = new FairIntake(backlog, clock);
  const monitor = new IntakeMonitor({ intake, routeOf, clock, log: deps.log });
  const recorder = new FeedRecorder({
    site,
    topics: ingest.topics,
    distinctTimes: ingest.distinctTimes,
    routeOf,
    store,
    clock,
    isClockSynced,
    delayMs: delaysMs.qos0,
    onRefused,
  });
  const origin = new FeedOrigin({ site, store, backlog, clock, random, commitDelayMs: delaysMs.commit, inspect });
  const relay = new FeedRelay({
    site,
    origin,
    federation,
    clock,
    firstToken: random.below(2 ** 31),
    compresses: links.compresses,
  });
  const stop = (): void => {
    intake.stop();
    relay.stop();
    recorder.stop();
    origin.stop();
  };
  return { recorder, relay, intake, monitor, isClockSynced, stop };
}
