import { join } from 'node:path';
import type { Logger } from 'pino';
import { Authenticator } from '../../core/auth/index.ts';
import { useEncryption } from '../../core/base/encryption/index.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { type Clock, HlcClock, type TimeTrust } from '../../core/base/time/index.ts';
import { checkLogFormat, type DurableLog, type LogOptions, openLog } from '../../core/base/wal/index.ts';
import { BRIDGE_SESSION_PREFIX } from '../bridge/index.ts';
import { type BrokerConfig, PACKET_BYTES_MAX } from '../config/config.ts';
import { WRITE_DELAYS_MS } from '../config/ingest.ts';
import type { FederationOptions, LinkFederation } from '../federation/index.ts';
import { DrainMark } from '../load-balancing/index.ts';
import { followRetainedAccounts, type RetainedAccounts, restrictStoredSessions } from '../mqtt/auth/index.ts';
import { BrokerStore, checkCheckpointFormat, openIncarnation, readIncarnation } from '../persistence/journal/index.ts';
import { clientIdOf, sessionKey, unknownRecordFormat } from '../persistence/state/index.ts';
import { AccountCopy } from './account-copy.ts';
import type { Replicate } from './replication.ts';

export interface BrokerDeps {
  clock: Clock;
  random: Random;
  log: Logger;
  /** For a node of `lattice serve`: the brokers of the nodes that are running, and whether this node joined an existing site. */
  sitePeers?: { online: readonly string[]; hasJoined: boolean } | undefined;
  /**
   * The error bound of `clock`'s wall time. Infinity while unknown, as after booting without an RTC; timestamps are then neither
   * rejected nor moved back. Default: 0.
   */
  clockUncertaintyMs?: () => number;
  /** Reports unreliable wall time and clock steps. Undefined unless the broker follows mesh time. */
  timeTrust?: TimeTrust | undefined;
  /** Default: the segmented log on disk. */
  openJournal?: (options: LogOptions) => Promise<DurableLog>;
  /** Default: createFederation. */
  federate?: (options: FederationOptions) => LinkFederation;
}

export interface BrokerData {
  store: BrokerStore;
  /** Follows the account records in the store. */
  authenticator: Authenticator;
  accounts: RetainedAccounts;
  incarnation: string;
  /** The journal's id (incarnation) as found on disk, before this start could replace it. Undefined for a new journal. */
  foundIncarnation: string | undefined;
  drainMark: DrainMark;
  wasDraining: boolean;
  /** Only with `ack: replicated`, so that its code is not loaded otherwise. */
  replicate: Replicate | undefined;
}

/** Room for a record's JSON header, where escaping can multiply a topic's length. */
const RECORD_BYTES_EXTRA = 512 * 1_024;

/** Throws DATA_LOCKED, DATA_DAMAGED, FORMAT_UNSUPPORTED or DISK_FAILED. */
export async function openBrokerData(config: BrokerConfig, deps: BrokerDeps): Promise<BrokerData> {
  const { clock, random, log } = deps;
  const { limits, journal } = config;
  const openJournal = deps.openJournal ?? ((options: LogOptions) => openLog(options, { clock }));
  const directory = join(config.dataDir, 'journal');
  await useEncryption(config);
  await checkCheckpointFormat(config.dataDir);
  await checkLogFormat(directory);
  const accountCopy = new AccountCopy({ ...config, clock, log });
  const logOptions: Omit<LogOptions, 'directory'> = {
    checkRecord: unknownRecordFormat,
    bytesMax: journal.bytesMax,
    segmentBytes: Math.min(journal.segmentBytes, Math.floor(journal.bytesMax / 8)),
    // Enable bit error correction, because the journal is the only copy of a reading until a gateway has fetched it.
    correctsBits: true,
    atBound: 'drop-oldest',
    recordBytesMax: RECORD_BYTES_EXTRA + 2 * PACKET_BYTES_MAX,
  };
  const durableLog = await openJournal({ ...logOptions, directory });
  const { aheadMsMax } = config.clock;
  const hlc = new HlcClock({ clock, aheadMsMax, uncertaintyMs: deps.clockUncertaintyMs });
  hlc.onRefused = ({ peer, aheadMs }) =>
    log.warn(
      { code: 'HLC_STAMP_FUTURE', peer, aheadMs, aheadMsMax },
      `clock of "${peer}" is ahead of the local clock (either may be wrong); rejecting its timestamps`,
    );
  const authenticator = new Authenticator({ ...config, clock });
  let accounts!: RetainedAccounts;
  const bounds = {
    queueMessagesMax: limits.sessionQueueMessagesMax,
    queueBytesMax: limits.sessionQueueBytesMax,
    messagesMax: limits.retainedMessagesMax,
    bytesMax: limits.retainedBytesMax,
    tombstonesMax: limits.tombstonesMax,
    ofSessions: new Map(
      config.bridges.map(({ id, queueMessagesMax, queueBytesMax }) => {
        return [`${BRIDGE_SESSION_PREFIX}${id}`, { messagesMax: queueMessagesMax, bytesMax: queueBytesMax }];
      }),
    ),
  };
  const store = await BrokerStore.open({
    beforeReplay: (state) => {
      const scope = { ...config, directory: authenticator.directory, log };
      accounts = followRetainedAccounts(state.retained, scope);
      restrictStoredSessions(state, scope);
    },
    afterReplay: (state, hasLostState) => accountCopy.start(state.retained, hasLostState),
    onClose: () => accountCopy.stop(),
    brokerId: config.id,
    directory: config.dataDir,
    log: durableLog,
    bounds,
    journalBytesMax: journal.bytesMax,
    clock,
    hlc,
    ackDelayMs: WRITE_DELAYS_MS[config.wear].ack,
    logger: log,
  }).catch(async (error: unknown) => {
    await durableLog.close();
    throw error;
  });
  // Re-encrypt outdated account records. A failure such as a full disk is only logged; the next start tries again.
  await Promise.all(accounts.upgrade().map((record) => store.commit(record))).catch((error: unknown) =>
    log.error({ reason: messageOf(error) }, 'could not re-encrypt the account records'),
  );
  // Migrates sessions that were stored under a bare client id. A bridge's session is its own account.
  await store.rekeySessions(({ clientId, username }) =>
    username === undefined || username.startsWith(BRIDGE_SESSION_PREFIX)
      ? clientId
      : sessionKey(username, clientIdOf(clientId)),
  );
  const foundIncarnation = store.isJournalNew
    ? undefined
    : await readIncarnation(config.dataDir).catch(() => undefined);
  const incarnation = await openIncarnation(config.dataDir, random, store.isJournalNew || durableLog.isTailCut);
  const drainMark = new DrainMark(config.dataDir);
  const replicate =
    config.ack === 'replicated'
      ? await (await import('./replication.ts')).openReplication(config, { ...deps, store, logOptions, bounds })
      : undefined;
  const wasDraining = await drainMark.isSet();
  return { store, authenticator, accounts, incarnation, foundIncarnation, drainMark, wasDraining, replicate };
}
