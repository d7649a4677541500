import { statfs } from 'node:fs/promises';
import { BROKERS_TOPIC, parseMeshTopic } from '../../../core/protocol/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/time/index.ts';
import type { RefusedRecords } from '../../feed/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { Connection } from './connection.ts';
import { disconnectFor } from './replies.ts';
import { FIRST_IDS, Resends, type Sent } from './resends.ts';

const TICK_MS = 1_000;
/** A full disk still takes some small writes, so one success does not end the fault. */
const RECOVERY = { quietMs: 3_000, freeBytes: 1_024 * 1_024 };
/** A client that connects to publish once may wait for ever for its acknowledgement, and so never send the next reading. */
const ONE_SHOT_MS = 3_000;

export interface HeldConnectionsOptions {
  store: Pick<BrokerStore, 'fault' | 'refusal'>;
  refused: Pick<RefusedRecords, 'hasRules'>;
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
  readonly #options: HeldConnectionsOptions;
  /** `oneShotMs` is set while the client has sent only what looks like its first message. */
  readonly #held = new Map<Connection, { oneShotMs: number | undefined }>();
  readonly #timer: OnDemandTimer;
  #fault: { error: unknown; atMs: number } | undefined;
  #isStopped = false;

  constructor(options: HeldConnectionsOptions) {
    this.#options = options;
    this.resends = new Resends(options.clock);
    this.#timer = new OnDemandTimer(options.clock, TICK_MS, () => void this.#tick());
  }

  /** Whether the disk is failing, and rules depend on the refused readings. */
  get isActive(): boolean {
    return this.#fault !== undefined && this.#options.refused.hasRules === true && !this.#options.store.refusal;
  }

  noteFault(error: unknown): void {
    this.#fault = { error, atMs: this.#options.clock.monotonicMs() };
    if (!this.#isStopped) this.#timer.arm();
  }

  /** Call at login. A persistent session needs the journal, so the client gets one in memory. */
  admit(connection: Connection): void {
    connection.mayResend = this.resends.areExpected;
    if (this.#options.store.fault === undefined || connection.client.clean || !this.#isWanted(connection)) return;
    connection.isCommandOnly = true;
    this.#held.set(connection, { oneShotMs: undefined });
  }

  /** Call for a QoS 1 or 2 message that was not written. Unless the connection is command-only afterwards, the caller closes it. */
  noteRefused(connection: Connection, sent: Sent, isReading: boolean): void {
    const { store, refused, clock } = this.#options;
    if (store.refusal !== undefined) return;
    if (isReading) this.resends.noteRefused(connection, sent);
    // `lattice device remove` should fail instead of waiting.
    const isSource =
      (isReading && parseMeshTopic(sent.topic)?.kind !== 'removed') ||
      connection.permissions?.isDevice ||
      isGateway(connection);
    // `hasRules` may be outdated, but this message ends the gateways' long polls, so it is current by the next tick.
    if (!isSource || refused.hasRules === undefined || this.#fault === undefined) return;
    const isFirst = !connection.isCommandOnly && !sent.dup && (sent.messageId ?? 0) <= FIRST_IDS;
    const isOneShot = isFirst && connection.sender?.session.subscriptions.size === 0;
    this.#held.set(connection, { oneShotMs: isOneShot ? clock.monotonicMs() : undefined });
    connection.isCommandOnly = true;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.cancel();
  }

  #isWanted(connection: Connection): boolean {
    return isGateway(connection) ? this.#fault !== undefined && !this.#options.store.refusal : this.isActive;
  }

  async #tick(): Promise<void> {
    const { store, dataDir, clock } = this.#options;
    const disk = await statfs(dataDir).catch(() => undefined);
    if (this.#isStopped || this.#fault === undefined) return;
    const [{ error, atMs }, nowMs] = [this.#fault, clock.monotonicMs()];
    const hasRoom = disk === undefined || disk.bavail * disk.bsize >= RECOVERY.freeBytes;
    if (store.fault === undefined && hasRoom && nowMs - atMs >= RECOVERY.quietMs) this.#fault = undefined;
    else this.#timer.arm();
    const hasAlternative = this.hasAlternative();
    for (const [connection, { oneShotMs = nowMs }] of this.#held) {
      const { client, sender } = connection;
      const canMove = hasAlternative && !isGateway(connection) && sender?.session.subscriptions.has(BROKERS_TOPIC);
      if (!client.closed && this.#isWanted(connection) && !canMove && nowMs - oneShotMs < ONE_SHOT_MS) continue;
      this.#held.delete(connection);
      if (client.closed) continue;
      // Reconnecting restores the client's session and will, and makes it resend what was not acknowledged.
      this.discardWill(connection);
      disconnectFor(connection, error);
    }
  }
}

function isGateway({ identity }: Connection): boolean {
  return identity?.role === 'gateway';
}
