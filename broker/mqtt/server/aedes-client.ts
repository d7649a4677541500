import { type Duplex, PassThrough } from 'node:stream';
import type { Packet } from 'mqtt-packet';
import type { AedesClient, AedesInternals, ClientWill } from './aedes-types.ts';
import type { Connection } from './connection.ts';
import { disconnect } from './replies.ts';

export type ClientStream = Duplex & { client: AedesClient };

const NOTHING = (): void => {};
/** Fields that Aedes's client methods read and this broker never changes. */
const SHARED_STATE = {
  subscriptions: Object.freeze({}),
  sessionExpiryInterval: 0,
  connackSent: true,
  _parser: { removeAllListeners: NOTHING },
  _eos: NOTHING,
  // These stay empty, since the broker tracks QoS 2 messages itself and sends CONNACK before anything else.
  _inboundInflight: new Map(),
  _unstoredQoS2: new Set(),
  _heldWrites: Object.freeze([]),
};

/** Aedes's entry point for a parsed packet. Set with the first client, as Aedes exports neither it nor its client class. */
let enqueue: ((this: { client: unknown }, packet: Packet) => void) | undefined;

/**
 * Uses the Aedes client's methods without its constructor, which allocates about 5 KB per connection for a parser, timer, emitter
 * and unused closures.
 */
class LeanClient {
  readonly broker: AedesInternals;
  readonly conn: Duplex;
  connection: Connection | undefined;
  id: string | null = null;
  version: number | null = null;
  clean = true;
  closed = false;
  connecting = false;
  connected = false;
  errored = false;
  will: ClientWill | null = null;
  _will: ClientWill | null = null;
  _wireVersion: number | null = null;
  _cleanStart = true;
  _registered = false;
  _disconnected = false;
  _parsingBatch = 0;
  _nextBatch = NOTHING;
  _pendingDrains = [];
  _serverKeepAlive: number | undefined;
  _keepaliveTimer: NodeJS.Timeout | null = null;
  _keepaliveInterval = -1;
  declare _onError: (error: unknown) => void;

  constructor(broker: AedesInternals, conn: Duplex) {
    this.broker = broker;
    this.conn = conn;
  }

  /** Passes a packet to Aedes, which calls `_nextBatch` when it has finished. */
  handle(packet: Packet): void {
    enqueue?.call({ client: this }, packet);
  }

  emit(event: string, error: unknown): void {
    if (event === 'error') this._onError(error);
  }

  /** Synchronous, unlike the original: a takeover must not wait for the old client to read. */
  disconnect({ reasonCode }: { reasonCode: number }, done: () => void): void {
    disconnect(this.connection as Connection, reasonCode);
    done();
  }
}

/** Replaces `aedes.handle`. The caller closes the client when the stream closes. */
export function createClient(aedes: AedesInternals, stream: Duplex): AedesClient {
  if (enqueue === undefined) {
    const model = aedes.handle(new PassThrough());
    enqueue = model._parser.listeners('packet')[0] as typeof enqueue;
    Object.setPrototypeOf(Object.assign(LeanClient.prototype, SHARED_STATE), Object.getPrototypeOf(model));
    model.close();
  }
  const client = new LeanClient(aedes, stream) as unknown as AedesClient;
  (stream as ClientStream).client = client;
  stream.on('error', onError).on('end', onEnd);
  return client;
}

function onError(this: ClientStream, error: Error): void {
  this.client.emit('error', error);
}

function onEnd(this: ClientStream): void {
  this.client.close();
}
