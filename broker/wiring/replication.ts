import { join } from 'node:path';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { LogOptions } from '../../core/base/wal/index.ts';
import type { BrokerHealth, Runs } from '../../core/protocol/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import type { FederationPort, LinkFederation, LinkPeer } from '../federation/index.ts';
import { type BrokerStore, encodeChunks } from '../persistence/journal/index.ts';
import type { StateLimits } from '../persistence/state/index.ts';
import {
  beginRun,
  type CopyFolderOptions,
  type HeldCopies,
  openCopyFolder,
  Replication,
} from '../replication/index.ts';
import type { FailoverParts, Rejoin } from '../session-failover/index.ts';
import { SessionFailover } from '../session-failover/session-failover.ts';

interface ReplicationDeps extends Omit<CopyFolderOptions, 'directory' | 'journal'> {
  random: Random;
  store: BrokerStore;
  logOptions: Omit<LogOptions, 'directory'>;
  bounds: StateLimits;
}

export interface ReplicationHooks {
  evictClients: (reason: string) => void;
  publishHealth: () => void;
}

export interface BrokerReplication extends Pick<Replication, 'start' | 'stop'> {
  copies: HeldCopies;
  runs: Runs;
  silentPeers(): string[];
  /** Enables the failover of sessions and wills. Call it before start(). */
  keepSessions(parts: Omit<FailoverParts, 'federation' | 'copies' | 'peers'>, rejoin: Rejoin): void;
  state(): NonNullable<BrokerHealth['replication']>;
  setPeers(peers: readonly LinkPeer[], removed: readonly string[]): void;
}

export type Replicate = (
  federation: LinkFederation,
  port: FederationPort,
  hooks: ReplicationHooks,
) => BrokerReplication;

/** A peer behind link filters is not meant to see every message, so it holds no copy. */
const holdersAmong = (peers: readonly LinkPeer[]): string[] =>
  peers.flatMap(({ id, exports, imports }) => (exports === undefined && imports === undefined ? id : []));

/** Opens the copies on disk. The result connects them to the rest of the broker. */
export async function openReplication(config: BrokerConfig, deps: ReplicationDeps): Promise<Replicate> {
  const { store, clock, log } = deps;
  const { state, log: journal } = store;
  const disk = await openCopyFolder({
    ...deps,
    directory: join(config.dataDir, 'copies'),
    // A copy is trimmed when its source journal is. If it fills up anyway, it refuses new records instead of dropping needed ones.
    journal: { ...deps.logOptions, bytesMax: 2 * config.journal.bytesMax, atBound: 'reject' },
  });
  const { runs, save } = await beginRun(join(config.dataDir, 'runs.json'), journal.durablePosition, deps.random);
  const neededFrom = async (): Promise<number> => {
    const cursors = await Promise.all(journal.cursorNames().map((name) => journal.cursor(name)));
    return Math.min(state.feed.neededFrom(state.position + 1), ...cursors.map(({ position }) => position));
  };
  return (federation, port, { evictClients, publishHealth }) => {
    const replication: Replication = new Replication({
      brokerId: config.id,
      site: config.site,
      peers: holdersAmong(config.links.peers),
      source: {
        log: journal,
        runs,
        incarnation: () => port.incarnation,
        onRollback: (holder) => federation.onRollback?.(holder),
        neededFrom,
        replayFrom: () => store.replayFrom,
        applied: () => state.position + 1,
        checkpoint: () => encodeChunks(state),
      },
      disk,
      network: federation,
      release: (until) => {
        store.queue.release(until);
        port.gate?.onAdvanced();
      },
      onState: (mode) => {
        const { reason } = replication.state();
        const refusal = new LatticeError('BROKER_CUT_OFF', `"${config.id}" cannot make a second copy: ${reason}.`);
        store.refusal = undefined;
        if (mode === 'stopped') evictClients(refusal.message);
        publishHealth();
        if (mode === 'stopped') store.refusal = refusal;
        // While a link seems to be up, its stream skips the records that the peer's last known subscriptions do not match.
        if (mode === 'single')
          for (const peer of replication.silentPeers) federation.reconnect?.(peer, 'No heartbeat.');
        if (mode === 'replicated') log.info('messages are acknowledged with two copies');
        else log.warn({ reason }, mode === 'single' ? 'acknowledging with one copy' : 'cut off; refusing devices');
      },
      clock,
      random: deps.random.fork('replication'),
      log,
    });
    store.queue.onSynced = () => {
      void save();
      replication.onSynced();
      port.gate?.onAdvanced();
    };
    return {
      copies: replication.holder,
      runs,
      silentPeers: () => replication.silentPeers,
      keepSessions: (parts, rejoin) =>
        new SessionFailover({ ...parts, federation, copies: replication.holder, peers: replication.peers }, rejoin),
      state: () => replication.state(),
      setPeers: (peers, removed) => replication.setPeers(holdersAmong(peers), removed),
      start: () => replication.start(),
      stop: () => replication.stop(),
    };
  };
}
