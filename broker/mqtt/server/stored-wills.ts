import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { fnv1a } from '../../../core/protocol/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { BrokerRecord } from '../../persistence/state/index.ts';
import type { ClientWill } from './aedes-types.ts';
import type { Connection } from './connection.ts';

export interface StoredWillsOptions {
  config: BrokerConfig;
  store: BrokerStore;
  log: Logger;
}

/**
 * Journals the wills of connected clients, so that they are published after a crash.
 *
 * A client's first will is synced before CONNACK. A device that sleeps between readings would wait for that sync at every wake, with its
 * radio on. So a returning client's will, and its removal at DISCONNECT, are deferred to share the journal's next write.
 */
export class StoredWills {
  readonly #options: StoredWillsOptions;
  /** A hash of each account and will topic seen since the start. A collision only defers a first will. */
  readonly #seen = new Set<number>();

  constructor(options: StoredWillsOptions) {
    this.#options = options;
  }

  /** Resolves when the client may get its CONNACK. Never rejects. */
  async add(connection: Connection, { payload, topic, qos, retain, properties, delayS }: ClientWill): Promise<void> {
    const { config, store, log } = this.#options;
    const [clientId, brokerId] = [connection.client.id, config.id];
    const will = { topic, qos, retain, properties, delayS, claimMs: connection.claimMs };
    const record: BrokerRecord = { kind: 'will', clientId, brokerId, connection: connection.number, will, payload };
    // Only warn: the will still fires while this process runs, so a full disk need not block the login.
    const warn = (error: unknown): void =>
      log.warn({ code: codeOf(error), clientId, error: messageOf(error) }, 'failed to persist the will');
    // Hash no client id, which firmware often picks at random. The shift gives a small integer, which V8 stores without an allocation.
    const hash = fnv1a(`${connection.identity?.username}/${topic}`) >> 1;
    connection.hasStoredWill = true;
    // With replicated acknowledgements, session failover needs the stored will as soon as a connection ends.
    connection.isReturning = config.ack !== 'replicated' && this.#seen.has(hash);
    if (connection.isReturning) return store.defer(record, warn);
    if (this.#seen.size >= DEVICES_MAX) this.#seen.clear();
    // Add the hash only after the sync, or the client's next connection could overtake this one, and then be taken over by it.
    await store.commit(record).then(() => this.#seen.add(hash), warn);
  }

  /** Removes the connection's will, if it has one, without publishing it. */
  remove(connection: Connection): void {
    const { store } = this.#options;
    const { client, number, hasStoredWill, isReturning } = connection;
    if (!hasStoredWill) return;
    connection.hasStoredWill = false;
    const record: BrokerRecord = { kind: 'willGone', clientId: client.id, connection: number };
    if (isReturning && client._disconnected) store.defer(record, () => {});
    else store.commit(record).catch(() => {});
  }
}
