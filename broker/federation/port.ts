import type { DurableLog } from '../../core/base/wal/index.ts';
import type { LinkState, StreamState } from '../../core/protocol/index.ts';
import type { MessageProperties } from '../properties/index.ts';

/** The share group member chosen for a message. */
interface ShareTarget {
  /** `$share/{group}/{filter}`. */
  filter: string;
  broker: string;
  clientId?: string;
}

export interface FederatedMessage {
  topic: string;
  payload: Uint8Array;
  properties?: MessageProperties | undefined;
  qos: 0 | 1 | 2;
  retain: boolean;
  /** For a retained message: its last-writer-wins timestamp. An empty payload deletes. */
  stamp?: { ms: number; broker: string };
  /** The share group members chosen at publish time. */
  shares?: readonly ShareTarget[];
  /** Deliver only to the shared-subscription members in `shares`, not to ordinary subscribers. */
  isForShareOnly?: true;
  /** Set if gateways fetch the message from the origin broker's journal (its feed). */
  isFed?: true;
  /** The message's sequence at its origin, used to deduplicate it when a session migrates. */
  sequence?: number;
}

/** Last writer wins, by stampMs and then broker id. An empty payload is a tombstone. */
export interface RetainedEntry {
  topic: string;
  payload: Uint8Array;
  properties?: MessageProperties | undefined;
  qos: 0 | 1 | 2;
  stampMs: number;
  stampBroker: string;
}

export interface PreviewMessage {
  topic: string;
  payload: Buffer;
}

/** Where a batch came from. After accepting it, this broker has the origin's journal up to position `until`, exclusive. */
export interface BatchSource {
  origin: string;
  incarnation: string;
  until: number;
}

/** Federation's only interface to the broker. */
export interface FederationPort {
  readonly brokerId: string;
  /** Persistent id of the data folder. An empty folder gets a new one. */
  readonly incarnation: string;
  /** Assigns a new `incarnation`, durably. Call when a peer has received more records than this journal holds. */
  renewIncarnation(): Promise<void>;
  /** If the journal was restored from an old copy, that copy's end. The records below it must not be delivered again. */
  readonly rolledBackUntil?: number;
  /** The journal position at which this broker began to run without a link to any peer. Default: the journal's end at this start. */
  readonly unlinkedFrom?: number;
  /**
   * Set if this broker took a new incarnation at startup, as after a power cut. Holds the previous one, which peers last saw, and a
   * callback for when a peer's position in it shows that the journal was restored from an old copy.
   */
  readonly former?: { incarnation: string; onRollback: (peer: string) => void } | undefined;
  /**
   * Called when the peer `origin` asks where to resume its stream to this broker, just before the response is sent. A datagram that the
   * callback sends therefore reaches the peer before the peer starts streaming.
   */
  readonly onPositionQuery?: ((origin: string) => void) | undefined;

  /** Distinct filters of connected clients and persistent sessions, without `$SYS`. */
  localFilters(): Iterable<string>;
  /** Called when a filter gains its first local subscriber or loses its last. Returns an unsubscribe function. */
  onLocalFilter(callback: (filter: string, isWanted: boolean) => void): () => void;

  /** Every QoS 1, QoS 2 and retained message, in order of acceptance. */
  readonly journal: DurableLog;
  /** The locally published messages in a journal record; empty for any other record. `position` is given for this broker's own journal. */
  messagesOf(record: Uint8Array, position?: number): FederatedMessage[];
  /**
   * A range [from, until) of the journal that no other broker wanted at publish time (Cluster.isWanted), so it need not be read.
   * May be empty.
   */
  unwanted(): { from: number; until: number };
  /** The end of the last record that may hold a command to a device. */
  readonly commandsUntil?: number;
  /**
   * Present if records must be replicated before they are forwarded. Outgoing streams then read the journal only up to `unwanted().until`,
   * instead of to its last synced record. The port calls `onAdvanced` when that position advances.
   */
  gate?: { onAdvanced: () => void } | undefined;
  onVolatile(callback: (message: FederatedMessage) => void): () => void;

  /** Called for each journalled local QoS 0 message: retained ones, and later ones on the same topic. */
  onJournalledVolatile(callback: (topic: string, position: number) => void): () => void;

  /**
   * Atomically appends a batch and its source position to the journal. Resolves once synced, then routes the messages to local
   * clients only.
   *
   * Calls are pipelined in position order, which must be preserved. A rejection leaves acceptedUntil unchanged and also rejects
   * every later batch.
   */
  accept(messages: readonly FederatedMessage[], source: BatchSource): Promise<void>;
  acceptVolatile(messages: readonly FederatedMessage[], origin: string): void;
  /** Takes `$readings` messages that the peer is still syncing. They follow its batch at position `previous`. */
  acceptPreview?(
    messages: readonly PreviewMessage[],
    source: { peer: string; incarnation: string; previous: number },
  ): void;
  /** The position up to which this origin's journal was accepted; 0 at first. Durable. */
  acceptedUntil(origin: string, incarnation: string): number;

  /** Includes tombstones. */
  retained(): Iterable<RetainedEntry>;
  onRetained(callback: (removed: RetainedEntry | undefined, added: RetainedEntry | undefined) => void): () => void;
  /** Stores and delivers each entry whose timestamp is newer and plausible. Resolves with their number, once durable. */
  mergeRetained(entries: readonly RetainedEntry[]): Promise<number>;

  /** Records messages for another broker that were dropped permanently (see DROP_CAUSES). */
  noteGap(to: string, cause: string, count: number): void;

  /** The next hybrid logical clock value, above every one seen. */
  stampMs(): number;
  /** Advances the hybrid clock to a peer's, if that is plausible. */
  observeStampMs(stampMs: number, peer: string): void;
}

/** The rest of the mesh, as this broker's components see it. */
export interface Cluster {
  readonly brokerId: string;
  /** Excludes this broker. */
  reachable(): readonly string[];
  /** The other brokers that are configured or were linked, and cannot be reached now. */
  unreachable(): readonly string[];
  onReachableChanged(callback: (joined: readonly string[], left: readonly string[]) => void): () => void;
  /** Best effort, at most 256 KiB. False if the broker is unreachable. */
  send(to: string, kind: string, body: Uint8Array): boolean;
  onDatagram(kind: string, handler: (from: string, body: Buffer) => void): () => void;
  /** Resolves true once every reachable broker has applied this broker's current subscriptions, or false on timeout. */
  interestSettled(timeoutMs: number): Promise<boolean>;
  /** Keeps a filter announced for a while after its last subscriber leaves. Call it before that. */
  linger(filter: string): void;
  /** Resolves true once `node` has received everything published for it so far at reachable brokers, or false on timeout. */
  caughtUp(node: string, timeoutMs: number): Promise<boolean>;
  /** The remote `$share/{group}/{filter}` subscriptions that match a topic, each with the brokers that have members. */
  shareNodes(topic: string): ReadonlyMap<string, readonly string[]>;
  /** Whether a QoS 0 message must go through the journal, so that it does not overtake an earlier journalled one on its topic. */
  mustFollow(topic: string): boolean;
  /** Whether a remote client subscribes to the topic. Also true while some broker's filters are unknown. */
  isWanted(topic: string): boolean;
}

export interface Federation extends Cluster {
  start(): Promise<void>;
  stop(): Promise<void>;
  states(): LinkState[];
  /** One for each known broker. */
  streams(): StreamState[];
}
