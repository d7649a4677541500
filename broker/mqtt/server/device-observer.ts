import type { LatticeError } from '../../../core/base/errors/index.ts';
import type { Qos, Receipt } from '../../persistence/state/index.ts';
import type { Connection } from './connection.ts';

export interface ObservedMessage {
  topic: string;
  payload: Buffer;
  qos: Qos;
  retain: boolean;
}

export interface RefusedClient {
  address: string;
  /** Set once the client has authenticated. */
  account?: string | undefined;
  /** As the client sent them. Either may be a password that was typed into the wrong field. */
  username?: string | undefined;
  clientId?: string | undefined;
}

/** Observes clients and their messages, for rejections and traces. */
export interface DeviceObserver {
  /** Whether a trace matches the message, which must then leave the fast path. */
  follows(topic: string, publisher: Pick<Connection, 'identity'>): boolean;
  loggedIn(account: string, address: string): void;
  loginRefused(client: RefusedClient, error: LatticeError): void;
  /** Without a topic if the packet could not be parsed. */
  publishRefused(client: RefusedClient, error: LatticeError, topic?: string): void;
  journalRefused(publisher: Pick<Connection, 'identity' | 'address'>, error: unknown, topic?: string): void;
  /** `receipt` is undefined if gateways do not ingest the topic. */
  received(message: ObservedMessage, account: string, receipt: Receipt | undefined): void;
}
