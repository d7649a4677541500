import type { IConnectPacket } from 'mqtt-packet';
import type { Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Peer } from '../../../core/net/http/plaintext.ts';
import type { IntakeShare, ReplayWindow } from '../../feed/index.ts';
import type { ClientCertificate, Permissions } from '../auth/index.ts';
import type { StrictStream } from '../validation/index.ts';
import type { AedesClient } from './aedes-types.ts';
import type { SessionSender } from './session-sender.ts';
import type { InboundAliases } from './topic-aliases.ts';

/**
 * Tracks a frequent publisher's credit: the time by which its PUBACKs may still be delayed, so that messages share an fsync. See SyncPacer.
 */
interface Pace {
  creditMs: number;
  /** Credit earned while idle during the interval numbered `payout`. It moves to `creditMs` once that interval is over. */
  earnedMs: number;
  payout: number;
  /** When the publisher's last message arrived, if its PUBACK was delayed. `wait.endMs` is when that delay ended. */
  delayedMs: number | undefined;
  wait: { endMs: number };
}

/** Per-client state kept outside Aedes. */
export interface Connection {
  readonly client: AedesClient;
  readonly stream: StrictStream;
  /** Unique within this process. */
  readonly number: number;
  readonly address: string;
  /** Undefined for a client in this process. */
  socket: Peer | undefined;
  readonly certificate: ClientCertificate | undefined;
  identity: Identity | undefined;
  permissions: Permissions | undefined;
  sender: SessionSender | undefined;
  /** The connection's backpressure credit, charged for each message that gateways will ingest. */
  share: IntakeShare | undefined;
  /** Publishes awaiting the journal. Later ones must not overtake them. */
  pendingPublishes: number;
  /** Monotonic time of its last PUBACK or PUBREC; undefined before the first. */
  ackedMs: number | undefined;
  pace: Pace | undefined;
  /** The properties of CONNECT; undefined for MQTT 3. */
  mqtt5: IConnectPacket['properties'];
  aliases: InboundAliases | undefined;
  /** The Session Expiry Interval in effect; undefined for MQTT 3. */
  expiryS: number | undefined;
  /** Whether CONNECT found a session, here or on another broker. */
  isResumed: boolean;
  refusal: LatticeError | undefined;
  /** Whether CONNECT had Mosquitto's bridge bit, for which the parser sets No Local and Retain As Published. */
  hasBridgeBit: boolean;
  /** Set for another broker's bridge, which sends its retained messages each time it connects. */
  replays?: ReplayWindow;
  isIdGenerated: boolean;
  hasStoredWill: boolean;
  /** Whether the client has connected with the same will topic before; see StoredWills. */
  isReturning: boolean;
  /** Whether the client's birth message, such as a retained `online`, is one of `pendingPublishes` and waits for another write. */
  hasDeferredBirth: boolean;
  /** The client still receives messages, but its own are neither stored nor acknowledged. See SwitchConnections and HeldConnections. */
  isCommandOnly: boolean;
  /** Whether the client may still resend messages that the journal could not write on an earlier connection. */
  mayResend: boolean;
  /**
   * Whether the broker sends copies of this client's messages directly to the gateway that runs the automations. Set for switched devices,
   * such as relays, while that gateway cannot ingest messages from the journal.
   */
  isReported: boolean;
  /** The timestamp of its claim on the client id; undefined on a broker without peers. */
  claimMs: number | undefined;
  /** The timestamp of its last retained message on its will's topic; 0 before the first. */
  birthMs: number;
  /** Other brokers that hold a session for the client. */
  holders: readonly string[];
  /** Resolves once the sessions at `holders` have migrated here; undefined if no migration is pending. */
  transfer: Promise<void> | undefined;
}

const NO_HOLDERS: readonly string[] = [];

export class Connections {
  #opened = 0;

  open(client: AedesClient, stream: StrictStream, address: string, certificate?: ClientCertificate): Connection {
    const connection: Connection = {
      client,
      stream,
      number: this.#opened++,
      address,
      socket: undefined,
      certificate,
      identity: undefined,
      permissions: undefined,
      sender: undefined,
      share: undefined,
      pendingPublishes: 0,
      ackedMs: undefined,
      pace: undefined,
      mqtt5: undefined,
      aliases: undefined,
      expiryS: undefined,
      isResumed: false,
      hasBridgeBit: false,
      refusal: undefined,
      isIdGenerated: false,
      hasStoredWill: false,
      isReturning: false,
      hasDeferredBirth: false,
      isCommandOnly: false,
      mayResend: false,
      isReported: false,
      claimMs: undefined,
      birthMs: 0,
      holders: NO_HOLDERS,
      transfer: undefined,
    };
    client.connection = connection;
    return connection;
  }

  of(client: object): Connection | undefined {
    return (client as { connection?: Connection }).connection;
  }

  /** Throws INTERNAL for an unknown client. */
  get(client: object): Connection {
    const connection = this.of(client);
    if (connection === undefined) throw new LatticeError('INTERNAL', 'The client has no connection.');
    return connection;
  }
}
