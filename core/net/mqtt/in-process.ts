import type { Duplex } from 'node:stream';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { connect, type IClientOptions, MqttClient } from 'mqtt';
import { ownKey } from '../../base/command/io.ts';
import type { FeedRequest, FeedResult } from '../../protocol/index.ts';
import { pipeOver, pipePair } from './pipe.ts';

/*
 * Connections to a broker in the same process, modelled on nats-server's InProcessConn. They carry ordinary MQTT, so logins, ACLs
 * and sessions work as on a socket. Clients keep using the broker's URL, so failover to other brokers is unchanged.
 */

/** Reads an in-process broker's journal (the feed) by direct calls, with the permissions of the client's connection. */
export interface LocalFeed {
  readonly brokerId: string;
  /** Rejects with TOPIC_FORBIDDEN or UNREACHABLE. */
  request(request: FeedRequest): Promise<FeedResult>;
  /**
   * Whether anyone at this broker, other than gateways' shard subscriptions, subscribes to the topic. Always true for non-gateway
   * clients.
   */
  hasSubscribers(topic: string): boolean;
  /** Whether the topic has a retained message. Always true for non-gateway clients. */
  hasRetained(topic: string): boolean;
  /** Set by the client. Called when the reachable brokers or this broker's clock eras change. */
  onChange: () => void;
}

/** Passes one end of a connection to the broker. Returns undefined while the broker is not running. */
export type AcceptInProcess = (stream: Duplex) => LocalFeed | undefined;

/** What a worker thread needs to reach the broker of the main thread. Transfer `port`. */
export interface BrokerChannel {
  address: string;
  port: MessagePort;
}

/** The functions that open an in-process connection, by the broker's host:port. */
const dialers = new Map<string, () => Duplex>();
const feeds = new WeakMap<object, LocalFeed>();

/** From now on, this thread's connections to host:port use no socket. Returns a function that undoes it. */
export function routeInProcess(address: string, accept: AcceptInProcess): () => void {
  const key = ownKey(address);
  dialers.set(key, () => {
    const [own, other] = pipePair();
    const feed = accept(other);
    if (feed !== undefined) feeds.set(own, feed);
    else own.destroy(Object.assign(new Error(`connect ECONNREFUSED ${address}`), { code: 'ECONNREFUSED' }));
    return own;
  });
  return () => void dialers.delete(key);
}

/** In the main thread: the channel for one worker, which passes it to `routeOverChannel`. It closes when the worker exits. */
export function openBrokerChannel(address: string, accept: AcceptInProcess): BrokerChannel {
  const { port1, port2 } = new MessageChannel();
  port1.on('message', (port: MessagePort) => {
    const stream = pipeOver(port);
    if (accept(stream) === undefined) stream.destroy();
  });
  port1.unref();
  return { address, port: port2 };
}

export function routeOverChannel({ address, port }: BrokerChannel): void {
  dialers.set(ownKey(address), () => {
    const { port1, port2 } = new MessageChannel();
    port.postMessage(port2, [port2]);
    return pipeOver(port1);
  });
}

/** Like `connect` of MQTT.js. A connection inside the process has no TLS, and no keep-alive since it cannot break silently. */
export function connectBroker(url: string, options: IClientOptions): MqttClient {
  const dial = dialers.get(ownKey(url.slice(url.indexOf('://') + 3)));
  if (dial === undefined) return connect(url, { ...options, writeCache: false });
  return new MqttClient(dial, { ...options, keepalive: 0, writeCache: false }).on('error', () => {});
}

/** Undefined unless the client is connected to a broker in this thread. */
export function localFeedOf(client: MqttClient): LocalFeed | undefined {
  return client.connected ? feeds.get(client.stream) : undefined;
}
