import { statfs } from 'node:fs/promises';
import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import { BROKERS_TOPIC, parseMeshTopic } from '../../../core/protocol/index.ts';
import type { Counters } from '../../counters.ts';
import type { RefusedRecords } from '../../feed/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { Connection } from './connection.ts';
import { disconnectFor } from './replies.ts';
import { FIRST_IDS, Resends, type Sent } from './resends.ts';

const TICK_MS = 1_000;
/**
 * A disk fault ends after `quietMs` without a failed write, if `freeBytes` are free. One successful write is not enough, since a full disk
 * still accepts some small ones.
 */
const RECOVERY = { quietMs: 3_000, freeBytes: 1_024 * 1_024 };
/** During a disk fault, a client that connected only to publish once is disconnected after this long, since its PUBACK will never come. */
const ONE_SHOT_MS = 3_000;
/**
 * Thresholds for guessing that a client has stopped publishing to wait for PUBACKs. It must have one unacknowledged message, or at least
 * `windowMin` (a full in-flight window), and be silent for `intervals` times its longest reporting interval.
 */
const STALL = { intervals: 3, windowMin: 10, msMin: 10_000, unknownIntervalMs: 60_000 };
/** Limit on the clients remembered as redirected to another broker. At the limit all are forgotten, and may be redirected again. */
const SENT_AWAY_MAX = 100_000;

interface Held {
  /**
   * Whether the client seems to have connected only to publish once: it has no subscriptions, and sent one message with a low packet id.
   */
  isOneShot?: boolean;
  count?: number;
  refusedMs?: number;
  intervalMs?: number | undefined;
}

export interface HeldConnectionsOptions {
  store: Pick<BrokerStore, 'fault' | 'refusal'>;
  refused: Pick<RefusedRecords, 'hasRules'>;
  counters: Counters;
  reachesPeer: () => boolean;
  dataDir: string;
  clock: Clock;
}

/**
 * Keeps sensors and gateways connected while the disk fails, without acknowledging anything. A client that is disconnected instead
 * may resend its oldest message for ever, and alerts would never see a newer one. See docs/design/damaged-files.md.
 */
export class HeldConnections {
  readonly resends: Resends;
  /** Whether another broker is known to accept devices. */
  hasAlternative: () => boolean = () => false;
  discardWill: (connection: Connection) => void = () => {};
  connections: () => Connection[] = () => [];
  readonly #options: HeldConnectionsOptions;
  readonly #held = new Map<Connection, Held>();
  /**
   * The clients that were turned away during this disk fault so that they try another broker, by session key or by address and login. One
   * that comes back presumably knows no other broker, and may stay.
   */
  readonly #sentAway = new Set<string>();
  /** Whether another broker was available. Kept for the whole fault, since a broker that cannot write stops learning peers' health. */
  #hadAlternative = false;
  readonly #timer: OnDemandTimer;
  #fault: { error: unknown; atMs: number } | undefined;
  #isStopped = false;

  constructor(options: HeldConnectionsOptions) {
    this.#options = options;
    this.resends = new Resends(options.clock, (count) => (options.counters.unwritten.undated += count));
    this.#timer = new OnDemandTimer(options.clock, TICK_MS, () => void this.#tick());
  }

  /** Whether sensors are kept connected: the disk is failing, and the site has alerts or automations that need their unwritten readings. */
  get isActive(): boolean {
    return this.#fault !== undefined && this.#options.refused.hasRules === true && !this.#options.store.refusal;
  }

  noteFault(error: unknown): void {
    this.#fault = { error, atMs: this.#options.clock.monotonicMs() };
    if (!this.#isStopped) this.#timer.arm();
  }

  /** Call at login. While the disk fails, a client that asks for a persistent session gets one in memory instead. */
  admit(connection: Connection): void {
    connection.mayResend = this.resends.areExpected;
    if (this.#options.store.fault === undefined || connection.client.clean || !this.#isWanted(connection)) return;
    // Recognize a returning client by its address and login too, since some devices choose a new client id at each boot.
    const { client, address, identity } = connection;
    if (!this.#sentAway.has(client.id) && this.#takeMove(connection, `${address} ${identity?.username}`)) return;
    connection.isCommandOnly = true;
    this.#held.set(connection, {});
  }

  /**
   * Handles a QoS 1 or 2 message that the journal could not write. Pass `receivedMs` only for a reading. If the client may stay connected
   * without acknowledgements, this sets `connection.isCommandOnly`; otherwise the caller must close the connection.
   */
  noteRefused(connection: Connection, sent: Sent, receivedMs: number | undefined): void {
    const { store, refused, clock } = this.#options;
    if (store.refusal !== undefined) return;
    const isReading = receivedMs !== undefined;
    if (isReading) this.resends.noteUnacknowledged(connection, sent, receivedMs);
    // Keep only gateways, devices and other senders of readings connected. A `removed` message does not count as a reading: its sender,
    // `lattice device remove`, should fail instead of waiting for a PUBACK.
    const isSource =
      (isReading && parseMeshTopic(sent.topic)?.kind !== 'removed') ||
      connection.permissions?.isDevice ||
      isGateway(connection);
    // Keep the client even if `hasRules` (the site has alerts or automations) is false, as that may be outdated. This message makes the
    // gateways fetch again, which updates the flag before `#tick` decides whether to disconnect the client.
    if (!isSource || refused.hasRules === undefined || this.#fault === undefined) return;
    const isFirst = !connection.isCommandOnly && !sent.dup && (sent.messageId ?? 0) <= FIRST_IDS;
    const isOneShot = isFirst && connection.sender?.session.subscriptions.size === 0;
    const [before, refusedMs] = [this.#held.get(connection), clock.monotonicMs()];
    // Some clients repeat unacknowledged messages while they wait. A repeat must not count as a sign that they are still reporting.
    if (sent.dup && before?.refusedMs !== undefined && !before.isOneShot) return;
    const lastMs = before?.refusedMs ?? connection.ackedMs;
    const intervalMs = lastMs === undefined ? undefined : Math.max(before?.intervalMs ?? 0, refusedMs - lastMs);
    this.#held.set(connection, { isOneShot, count: (before?.count ?? 0) + 1, refusedMs, intervalMs });
    connection.isCommandOnly = true;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.cancel();
  }

  #isWanted(connection: Connection): boolean {
    return isGateway(connection) ? this.#fault !== undefined && !this.#options.store.refusal : this.isActive;
  }

  /**
   * Decides whether to send the client to another broker, and if so adds it to `#sentAway`. True at most once per client and disk fault.
   */
  #takeMove(connection: Connection, key = connection.client.id): boolean {
    if (!(this.#hadAlternative ? this.#options.reachesPeer() : this.hasAlternative())) return false;
    if (isGateway(connection) || connection.socket === undefined || this.#sentAway.has(key)) return false;
    if (this.#sentAway.size >= SENT_AWAY_MAX) this.#sentAway.clear();
    this.#sentAway.add(key).add(connection.client.id);
    return true;
  }

  /**
   * Disconnects idle publishers so that they try another broker before any of their messages is refused. MQTT.js stops publishing if it
   * comes back here with an unacknowledged message.
   */
  #moveIdle(error: unknown): void {
    for (const each of this.connections()) {
      const isIdle = each.ackedMs !== undefined && !each.isCommandOnly && each.pendingPublishes === 0;
      if (isIdle && this.#takeMove(each)) this.#release(each, error);
    }
  }

  /** Disconnects a client. When it reconnects, it gets its session and will back, and resends its unacknowledged messages. */
  #release(connection: Connection, error: unknown): void {
    this.#held.delete(connection);
    if (connection.client.closed) return;
    this.discardWill(connection);
    disconnectFor(connection, error);
  }

  async #tick(): Promise<void> {
    const { store, dataDir, clock } = this.#options;
    const disk = await statfs(dataDir).catch(() => undefined);
    if (this.#isStopped || this.#fault === undefined) return;
    const [{ error, atMs }, nowMs] = [this.#fault, clock.monotonicMs()];
    const hasRoom = disk === undefined || disk.bavail * disk.bsize >= RECOVERY.freeBytes;
    if (store.fault === undefined && hasRoom && nowMs - atMs >= RECOVERY.quietMs) this.#fault = undefined;
    else this.#timer.arm();
    this.resends.keep();
    const hasAlternative = this.isActive && this.hasAlternative();
    if (hasAlternative && !this.#hadAlternative) this.#moveIdle(error);
    if (this.#fault === undefined) this.#sentAway.clear();
    this.#hadAlternative = this.isActive && (this.#hadAlternative || hasAlternative);
    for (const [connection, held] of this.#held) {
      const { isOneShot, count = 0, refusedMs = nowMs, intervalMs = STALL.unknownIntervalMs } = held;
      const { client, sender } = connection;
      const quietMs = nowMs - refusedMs;
      const isOver = client.closed || !this.#isWanted(connection) || (isOneShot && quietMs >= ONE_SHOT_MS);
      const knowsOthers = !isGateway(connection) && sender?.session.subscriptions.has(BROKERS_TOPIC);
      const mayWait = count === 1 || count >= STALL.windowMin;
      const isStalled = mayWait && quietMs >= Math.max(STALL.msMin, STALL.intervals * intervalMs);
      if (isOver || (hasAlternative && knowsOthers) || ((knowsOthers || isStalled) && this.#takeMove(connection)))
        this.#release(connection, error);
    }
  }
}

function isGateway({ identity }: Connection): boolean {
  return identity?.role === 'gateway';
}
