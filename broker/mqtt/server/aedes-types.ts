import type { Duplex } from 'node:stream';
import type { Aedes, Client, PublishPacket } from 'aedes';
import type { Packet, Parser } from 'mqtt-packet';
import type { Qos, WillPacket } from '../../persistence/state/index.ts';
import type { MessageProperties } from '../../properties/index.ts';

/** A PUBLISH or will, as passed by Aedes. */
export interface IncomingPacket {
  topic: string;
  payload: Buffer;
  qos: Qos;
  retain: boolean;
  messageId?: number | undefined;
  properties?: MessageProperties | undefined;
  /** The timestamp of a retained will that must not replace newer messages. */
  stampMs?: number | undefined;
}

/** Aedes rejects `properties` that it cannot read, so a PUBLISH passes through it with the encoded ones in `forwarded`. */
export type PassingPublish = IncomingPacket & { forwarded?: IncomingPacket['properties'] };

export type ClientWill = WillPacket & { payload: Buffer };

/** Aedes client internals missing from its published types. Valid for the pinned version. */
export interface AedesClient
  extends Omit<Client, 'disconnect' | 'clean' | 'connecting' | 'connected' | 'version' | 'id'> {
  /** The broker's own state of this client; see `Connections`. */
  connection: object | undefined;
  id: string;
  connecting: boolean;
  connected: boolean;
  version: number;
  _wireVersion: number;
  /** Whether the session is in memory only. */
  clean: boolean;
  /** The Clean Session or Clean Start flag. */
  _cleanStart: boolean;
  _serverKeepAlive: number | undefined;
  handle(packet: Packet): void;
  /** Called at takeover and shutdown. */
  disconnect(options: { reasonCode: number }, done: () => void): void;
  /** The will, once CONNECT was accepted. */
  will: ClientWill | null;
  /** The will in CONNECT, before it was accepted. */
  _will: ClientWill | null;
  conn: Duplex;
  /** Whether DISCONNECT was received. */
  _disconnected: boolean;
  /** Called after each packet is handled. */
  _nextBatch: (error?: Error) => void;
  _keepaliveTimer: NodeJS.Timeout | null;
  /** One and a half times the keep-alive, in ms; -1 without one. */
  _keepaliveInterval: number;
}

/** Aedes internals that the broker overrides to do its own routing and retention. */
export interface AedesInternals extends Omit<Aedes, 'publish' | 'handle'> {
  handle(stream: Duplex): Client & { _parser: Parser };
  maxTopicLevels: number;
  clients: Record<string, AedesClient | undefined>;
  publish: (packet: PublishPacket, ...rest: unknown[]) => void;
  registerClient(client: AedesClient): void;
  unregisterClient(client: AedesClient): void;
  publishWill(client: AedesClient, will: ClientWill): void;
  scheduleSessionExpiry(): void;
}
