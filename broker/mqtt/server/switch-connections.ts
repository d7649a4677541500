import { ADMIN_USERNAME } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import {
  type ListedSwitch,
  listedSwitchSchema,
  RECEIVERS_TOPIC,
  type Receivers,
  SWITCHES_TOPIC,
} from '../../../core/protocol/automations/switch-list.ts';
import { filterMatches, MESH_ROOT } from '../../../core/protocol/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { type Session, volatileMessage } from '../../persistence/state/index.ts';
import { REASON } from '../validation/index.ts';
import type { IncomingPacket } from './aedes-types.ts';
import type { Connection } from './connection.ts';
import type { HeldConnections } from './held-connections.ts';
import type { MessageRouter } from './message-router.ts';
import { disconnect } from './replies.ts';

export interface SwitchConnectionsOptions {
  store: BrokerStore;
  messageRouter: Pick<MessageRouter, 'clean' | 'isConnected'>;
  clock: Clock;
  held: Pick<HeldConnections, 'isActive'>;
  isDraining: () => boolean;
  /** Whether another broker is known to accept devices. */
  hasAlternative: () => boolean;
  serverReference: () => string;
  connections: () => Connection[];
  discardWill: (connection: Connection) => void;
}

const TICK_MS = 1_000;
/** A client that was let in has this long to subscribe to a switch's commands. */
const SUBSCRIBE_MS = 10_000;
/** A broker that is cut off from its peers disconnects a switch after this long, so that the switch tries them: they may still be up. */
const CUT_OFF_MS = 30_000;
/**
 * A client that reconnects within `withinMs` of being redirected is assumed to have no other broker, and may stay. Once `clientsMax`
 * redirected clients are remembered, all are forgotten.
 */
const RETURN = { withinMs: 300_000, clientsMax: 10_000 };
/** The journal counts as unwritable for this long after a failed write, since a full disk still accepts some small writes. */
const FAULT_MS = 3_000;

/**
 * Keeps switches (devices that automations control, such as relays) connected while this broker is draining or cannot write its journal, so
 * that they can still be turned off. If the journal cannot be written, their connections become command-only: they receive commands, but
 * their own messages are neither stored nor acknowledged. See docs/design/replication.md.
 */
export class SwitchConnections {
  readonly #options: SwitchConnectionsOptions;
  /**
   * The switches that the automations last registered. One SUBSCRIBE packet lists them all, which limits their number. The list is kept
   * when the automations disconnect.
   */
  #switches: ListedSwitch[] = [];
  #automations: Connection[] = [];
  readonly #kept = new Map<Connection, { sinceMs: number; hasReturned: boolean }>();
  readonly #sentAwayMs = new Map<string, number>();
  readonly #wantingReports = new Set<Connection>();
  #isReporting = false;
  #faultMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(options: SwitchConnectionsOptions) {
    this.#options = options;
  }

  /**
   * Records the devices that automations switch, which a gateway lists in the user properties of its subscription to SWITCHES_TOPIC. The
   * `reports` property asks for copies of those devices' messages.
   */
  register(connection: Connection, { switch: list = [], reports }: Record<string, string | string[]> = {}): void {
    if (connection.identity?.username !== ADMIN_USERNAME) return;
    this.#switches = [list].flat().flatMap((each) => tryParseJson(each, listedSwitchSchema) ?? []);
    this.#automations = [...this.#automations.filter((each) => each !== connection && !each.client.closed), connection];
    if (reports === undefined) this.#wantingReports.delete(connection);
    else this.#wantingReports.add(connection);
    this.#timer ??= repeat(this.#options.clock, TICK_MS, () => this.#tick());
  }

  /** Responds to the automations' query on RECEIVERS_TOPIC. A user who subscribes to `#` is only watching. */
  sendReceivers(connection: Connection, { id, topic }: Record<string, string | string[]> = {}): void {
    if (connection.identity?.username !== ADMIN_USERNAME || typeof id !== 'string' || typeof topic !== 'string') return;
    const { store, messageRouter } = this.#options;
    const receives = ({ subscriber }: { subscriber: Session }): boolean => {
      const { isGateway, permissions, subscriptions } = subscriber;
      const isMachine = permissions?.isDevice || permissions?.isBridge;
      const isNamed = [...subscriptions.keys()].some((filter) => filter !== '#' && filterMatches(filter, topic));
      return !isGateway && (isMachine || isNamed) && subscriber.mayRead(topic);
    };
    const persistent = store.state.index.match(topic).filter(receives);
    const all = [...messageRouter.clean.match(topic).filter(receives), ...persistent];
    const isShared = store.state.shares.match(topic).length > 0;
    const response: Receivers = {
      id,
      isConnected: isShared || all.some(({ subscriber }) => messageRouter.isConnected(subscriber)),
      canQueue: (isShared || persistent.length > 0) && !this.#cannotWrite(),
    };
    send(connection, RECEIVERS_TOPIC, Buffer.from(JSON.stringify(response)));
  }

  /** Whether to let in a client, because it may be a switch, although this broker is unavailable. */
  admits(connection: Connection): boolean {
    const { clock, isDraining, hasAlternative } = this.#options;
    const { identity, permissions, client } = connection;
    connection.isReported =
      this.#isReporting && this.#switches.some(({ topic }) => permissions?.isDevice && permissions.mayRead(topic));
    if (this.#switches.length === 0 || !(this.#cannotWrite() || isDraining())) return false;
    // Without another broker, let a gateway in too, since it must read the switches' confirmations.
    if (identity?.role === 'gateway') return !hasAlternative();
    const mayBeSwitch =
      permissions?.isDevice || identity?.role === 'client' || (identity?.role === 'operator' && !client.clean);
    if (!mayBeSwitch || !this.#switches.some(({ topic }) => permissions?.mayRead(topic))) return false;
    const sinceMs = clock.monotonicMs();
    const hasReturned =
      sinceMs - (this.#sentAwayMs.get(keyOf(connection)) ?? Number.NEGATIVE_INFINITY) < RETURN.withinMs;
    if (!hasReturned && hasAlternative()) {
      this.#noteSentAway(connection);
      return false;
    }
    this.#kept.set(connection, { sinceMs, hasReturned });
    connection.isCommandOnly = this.#cannotWrite();
    return true;
  }

  /** Whether a topic or a filter matches a switch's commands. */
  isCommand(filter: string): boolean {
    return this.#switches.some(({ topic }) => filterMatches(filter, topic));
  }

  addresses(): string[] {
    return this.#options
      .connections()
      .flatMap((each) => (each.socket && this.#switchesOf(each).length > 0 ? each.address : []));
  }

  staysWhileDraining(connection: Connection): boolean {
    if (this.#switches.length === 0) return false;
    if (this.#kept.has(connection)) return true;
    const isNeeded = connection.identity?.role === 'gateway' || this.#switchesOf(connection).length > 0;
    return isNeeded && !this.#options.hasAlternative();
  }

  /**
   * Makes the connections of switches command-only. Call it before the callbacks of failed or unreplicated writes run, since these would
   * otherwise disconnect the switches or acknowledge their messages.
   */
  restrict(): void {
    const { clock, connections, discardWill } = this.#options;
    if (this.#switches.length === 0) return;
    const sinceMs = clock.monotonicMs();
    const found = connections().filter((each) => !each.isCommandOnly && this.#switchesOf(each).length > 0);
    for (const connection of found) {
      connection.isCommandOnly = true;
      if (!this.#kept.has(connection)) this.#kept.set(connection, { sinceMs, hasReturned: false });
    }
    for (const connection of found) discardWill(connection);
  }

  /** Whether the connection can stay open while the journal refuses writes. The automations' can, as they publish only at QoS 0. */
  needsNoJournal(connection: Connection): boolean {
    return connection.isCommandOnly || (this.#automations.includes(connection) && connection.pendingPublishes === 0);
  }

  noteFault(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const isNew = nowMs - this.#faultMs >= FAULT_MS;
    this.#faultMs = nowMs;
    if (isNew) this.restrict();
  }

  /**
   * Sends a switch's message directly to the gateways that run automations. Used when the usual route through the journal fails, because
   * this broker cannot write the journal or a gateway cannot ingest from it.
   */
  report({ topic, payload }: Pick<IncomingPacket, 'topic' | 'payload'>): void {
    for (const connection of this.#automations) send(connection, topic, Buffer.from(payload));
  }

  /**
   * Sends the safe state to the switches that this broker's shutdown makes unreachable. Switches on Lattice's own topics can fail over, but
   * most other firmware knows only one broker. Call it just before the connections close, so that no `on` command can follow.
   */
  stop(willReconnect: (address: string, localAddress?: string) => boolean): void {
    this.#timer?.cancel();
    for (const connection of this.#switches.length === 0 ? [] : this.#options.connections()) {
      for (const { topic, safe } of this.#switchesOf(connection)) {
        const canMove =
          willReconnect(connection.address, connection.socket?.localAddress) || topic.startsWith(`${MESH_ROOT}/`);
        if (safe !== undefined && (!canMove || this.#kept.get(connection)?.hasReturned))
          send(connection, topic, Buffer.from(safe));
      }
    }
  }

  #cannotWrite(): boolean {
    const { store, clock, held } = this.#options;
    if (held.isActive) return true;
    return (store.refusal ?? store.fault) !== undefined || clock.monotonicMs() - this.#faultMs < FAULT_MS;
  }

  /** The switches whose commands a client receives. A user who subscribes to `#` is only watching. */
  #switchesOf({ sender, permissions, identity }: Connection): ListedSwitch[] {
    if (sender === undefined || ['gateway', 'console', 'staff', 'reader'].includes(identity?.role ?? '')) return [];
    const filters = [...sender.session.subscriptions.keys()].filter(
      (filter) => permissions?.isDevice || filter !== '#',
    );
    return this.#switches.filter(
      ({ topic }) => filters.some((filter) => filterMatches(filter, topic)) && permissions?.mayRead(topic),
    );
  }

  #tick(): void {
    const { store, clock, isDraining, hasAlternative, serverReference, held } = this.#options;
    const cannotWrite = this.#cannotWrite();
    this.#updateReporting();
    if (cannotWrite) {
      this.restrict();
      this.report({ topic: SWITCHES_TOPIC, payload: Buffer.alloc(0) });
    }
    for (const [connection, { sinceMs, hasReturned }] of this.#kept) {
      const ageMs = clock.monotonicMs() - sinceMs;
      const close = (reason: string): void =>
        disconnect(connection, REASON.useAnotherServer, reason, serverReference());
      if (connection.client.closed) this.#kept.delete(connection);
      // Reconnecting restores the client's session and will, and makes it resend what was not acknowledged.
      else if (!cannotWrite && connection.isCommandOnly)
        disconnect(connection, REASON.unspecifiedError, 'Reconnect: the broker has recovered.');
      else if (!cannotWrite && !isDraining()) this.#kept.delete(connection);
      else if (held.isActive && !isDraining() && this.#switchesOf(connection).length === 0) continue;
      else if (ageMs >= SUBSCRIBE_MS && this.#switchesOf(connection).length === 0)
        close('The broker serves only switches.');
      else if (!hasReturned && (hasAlternative() || (store.refusal !== undefined && ageMs >= CUT_OFF_MS))) {
        this.#noteSentAway(connection);
        close('The broker is unavailable.');
      }
    }
    if (!cannotWrite && !isDraining()) this.#sentAwayMs.clear();
  }

  #updateReporting(): void {
    for (const each of this.#wantingReports) if (each.client.closed) this.#wantingReports.delete(each);
    if (!this.#isReporting && this.#wantingReports.size === 0) return;
    this.#isReporting = this.#wantingReports.size > 0;
    for (const each of this.#options.connections())
      each.isReported = this.#isReporting && this.#switchesOf(each).length > 0;
  }

  #noteSentAway(connection: Connection): void {
    if (this.#sentAwayMs.size >= RETURN.clientsMax) this.#sentAwayMs.clear();
    this.#sentAwayMs.set(keyOf(connection), this.#options.clock.monotonicMs());
  }
}

/** Identifies a client by address and login, since some clients choose a new client id for each connection. */
function keyOf({ identity, address }: Connection): string {
  return `${address} ${identity?.username}`;
}

function send({ sender }: Connection, topic: string, payload: Buffer): void {
  sender?.offer(volatileMessage(topic, payload), topic, 0, false);
}
