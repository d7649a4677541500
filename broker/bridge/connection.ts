import { type Duplex, Transform } from 'node:stream';
import mqtt, { type IClientOptions, type IConnackPacket, type IPublishPacket, type MqttClient } from 'mqtt';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { BridgeConfig } from '../config/bridge.ts';
import { PacketScanner } from '../mqtt/validation/index.ts';
import type { StoredSubscription } from '../persistence/state/index.ts';
import { acknowledgeWhenDurable } from './durable-acks.ts';
import { connectFault } from './faults.ts';
import type { InMessage } from './inbox.ts';
import type { EchoMemory } from './loop-guard.ts';
import type { Channel, OutMessage } from './outbox.ts';
import { formatPath, parsePath } from './path.ts';
import type { BridgeSecrets } from './secrets.ts';

export interface ConnectionOptions {
  config: BridgeConfig;
  secrets: BridgeSecrets;
  clientId: string;
  /** Whether an MQTT 3.1.1 CONNECT sets the bridge bit. */
  setsBridgeBit: boolean;
  /** Sent messages that may be echoed. Outlives the connection, because the remote broker may queue echoes while the bridge is down. */
  echoes: EchoMemory;
  packetBytesMax: number;
  subscriptions: readonly StoredSubscription[];
  /** Whether the remote persistent session, if any, is known to hold the subscriptions. */
  isSubscribed: boolean;
  take: (message: InMessage, echoes: EchoMemory | undefined) => Promise<void>;
  /** Called once connected. The handler must call `subscribe` once. */
  onUp: (channel: Channel, subscribe: () => void) => void;
  onSubscribed: () => void;
  /** Called before a SUBSCRIBE that makes the remote broker send its retained messages. */
  onReplay: (isSessionResumed: boolean) => void;
  /** Retained messages are about to arrive: after SUBACK, or before it. A resumed session's backlog is not mistaken for them. */
  onBurst: () => void;
  /** The remote broker refused some subscriptions; the rest work. */
  onWithheld: (error: LatticeError) => void;
  /** The socket may be writable again. */
  onRoom: () => void;
  /** The last callback, called once, also after a failed connection attempt. */
  onEnd: (error: LatticeError) => void;
}

const CONNECT_TIMEOUT_MS = 10_000;
/** Limit on received messages awaiting fsync. Reading pauses at the limit. */
const INBOUND_MAX = 1_000;
const NO_EXPIRY_S = 0xff_ff_ff_ff;
/** Allowance for a packet's fixed header, topic length, packet id, and the properties that a bridge adds. */
const PACKET_BYTES_EXTRA = 1_024;

/** One connection to the remote broker. The bridge, not MQTT.js, reconnects and resends. */
export class BridgeConnection {
  readonly #options: ConnectionOptions;
  readonly #client: MqttClient;
  /** True once SUBSCRIBE was sent or is unnecessary. */
  #hasAsked = false;
  #hasEnded = false;

  /** Throws if MQTT.js rejects the options, such as an invalid certificate. */
  constructor(options: ConnectionOptions) {
    this.#options = options;
    const { config, setsBridgeBit, echoes, take } = options;
    const client = mqtt.connect(config.url, this.#clientOptions());
    this.#client = client;
    acknowledgeWhenDurable(client, {
      take: (packet) => take(inMessageOf(packet), config.protocolVersion === 4 ? echoes : undefined),
      onFault: (error) =>
        this.#end(new LatticeError('BRIDGE_DOWN', `a message could not be stored: ${messageOf(error)}`)),
      inFlightMax: INBOUND_MAX,
    });
    client.on('packetsend', (packet) => {
      // Set the bridge bit on the outgoing CONNECT: mqtt-packet can encode it, but MQTT.js has no option for it.
      const isMarked = packet.cmd === 'connect' && config.protocolVersion === 4 && setsBridgeBit;
      if (isMarked) Object.assign(packet, { bridgeMode: true });
    });
    client.on('connect', (connack) => this.#connected(connack));
    client.on('error', (error) => this.#end(connectFault(error, config)));
    client.on('close', () => this.#end(new LatticeError('BRIDGE_DOWN', `${config.url} closed the connection.`)));
    // MQTT.js pipes the socket into its parser, which would buffer a packet of any size.
    const open = client['streamBuilder'];
    client['streamBuilder'] = () => withStubs(open(client), options.packetBytesMax, config.protocolVersion === 5);
    client.connect();
  }

  async disconnect(): Promise<void> {
    if (this.#client.connected) await this.#client.endAsync();
  }

  cut(): void {
    this.#end(new LatticeError('BRIDGE_DOWN', 'stopped.'));
  }

  #end(error: LatticeError): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#client.end(true);
    this.#options.onEnd(error);
  }

  #connected(connack: IConnackPacket): void {
    const { isSubscribed, subscriptions, config, onUp, onRoom, onReplay, onBurst } = this.#options;
    this.#hasAsked = (connack.sessionPresent && isSubscribed) || subscriptions.length === 0;
    this.#client.stream.on('drain', onRoom);
    onUp(this.#channelOf(connack), () => {
      if (this.#hasAsked) return;
      // With MQTT 5, a resumed session gets no retained messages again (Retain Handling 1), so expect them only in other cases.
      if (config.protocolVersion === 4 || !connack.sessionPresent) onReplay(connack.sessionPresent);
      if (!connack.sessionPresent) onBurst();
      this.#subscribe();
    });
  }

  #subscribe(): void {
    const { subscriptions, config, onSubscribed, onWithheld } = this.#options;
    this.#hasAsked = true;
    const options = config.protocolVersion === 5 ? ({ nl: true, rap: true, rh: 1 } as const) : {};
    const wanted = Object.fromEntries(subscriptions.map(({ topic, qos }) => [topic, { qos, ...options }]));
    this.#client.subscribe(wanted, (error, _granted, packet) => {
      if (this.#hasEnded) return;
      this.#options.onBurst();
      if (!error) {
        onSubscribed();
        return;
      }
      const granted = packet?.cmd === 'suback' ? packet.granted : [];
      const refused = subscriptions.filter((_, at) => typeof granted[at] !== 'number' || granted[at] >= 0x80);
      const filters = refused.map(({ topic }) => topic).join(', ');
      onWithheld(new LatticeError('BRIDGE_REFUSED', `${config.url} rejected the bridge's subscription to ${filters}.`));
    });
  }

  #channelOf({ properties, sessionPresent }: IConnackPacket): Channel {
    const { config, setsBridgeBit, echoes } = this.#options;
    const client = this.#client;
    const isV5 = config.protocolVersion === 5;
    const mayRetain = properties?.retainAvailable !== false;
    return {
      inflightMax: Math.min(config.inflightMessagesMax, properties?.receiveMaximum ?? config.inflightMessagesMax),
      bytesMax: (properties?.maximumPacketSize ?? Number.POSITIVE_INFINITY) - PACKET_BYTES_EXTRA,
      carriesPath: isV5,
      echoesOf: (retain) => {
        // Track echoes only for MQTT 3.1.1, as MQTT 5 detects loops by path. With the bridge bit, only retained messages echo, on
        // SUBSCRIBE.
        const comesBack = !setsBridgeBit && (this.#hasAsked || sessionPresent);
        return !isV5 && (comesBack || (retain && !this.#hasAsked)) ? echoes : undefined;
      },
      isFull: () => client.stream.writableNeedDrain,
      publish: ({ topic, payload, qos, retain, dup, path, properties: own }: OutMessage, done) => {
        const properties = isV5
          ? { properties: { ...own, userProperties: { ...own.userProperties, ...formatPath(path) } } }
          : {};
        client.publish(topic, payload, { qos, retain: retain && mayRetain, dup, ...properties }, (error) => {
          if (!this.#hasEnded) done(error ?? undefined);
        });
      },
    };
  }

  #clientOptions(): IClientOptions {
    const { config, secrets, clientId } = this.#options;
    const { username, keepaliveS, cleanStart, protocolVersion } = config;
    const sessionExpiryInterval = cleanStart ? 0 : NO_EXPIRY_S;
    // No Maximum Packet Size: the remote broker would drop larger messages, and nobody here would know.
    const properties = { sessionExpiryInterval, receiveMaximum: INBOUND_MAX };
    return {
      ...secrets,
      clientId,
      protocolVersion,
      clean: cleanStart,
      keepalive: keepaliveS,
      connectTimeout: CONNECT_TIMEOUT_MS,
      reconnectPeriod: 0,
      manualConnect: true,
      resubscribe: false,
      queueQoSZero: false,
      // Disable MQTT.js's write cache, which preallocates a buffer for each of the 65,536 packet ids: 10 MB.
      writeCache: false,
      ...(username === undefined ? {} : { username }),
      ...(protocolVersion === 5 ? { properties } : {}),
    };
  }
}

/** Makes the socket pipe a stub in place of each oversized message. */
function withStubs(socket: Duplex, packetBytesMax: number, isMqtt5: boolean): Duplex {
  const scanner = new PacketScanner({ packetBytesMax, connectPacketBytesMax: 0, isServer: true });
  const packets: Uint8Array[] = [];
  scanner.isMqtt5 = isMqtt5;
  scanner.interceptor = { take: (all, at, _, end) => packets.push(all.subarray(at, end)) > 0, chunkDone: () => true };
  const filter = new Transform({
    transform: (chunk, _, done) => done(scanner.feed(chunk).violation?.error, Buffer.concat(packets.splice(0))),
  });
  socket.pipe(filter).on('error', () => socket.destroy());
  return Object.assign(socket, { pipe: filter.pipe.bind(filter) });
}

function inMessageOf({ topic, payload, qos, retain, properties }: IPublishPacket): InMessage {
  const path = parsePath(properties?.userProperties as Record<string, string | string[]> | undefined);
  return { topic, payload: Buffer.from(payload as Buffer), qos, retain, path, properties };
}
